package scheduler

import (
	"fmt"
	"runtime/debug"

	"github.com/weirflow/weir/flow"
)

// guard runs connector code and converts a panic to a failure, so that a connector cannot crash the process.
func guard(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			cause, _ := p.(error)
			err = &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("panic: %v", p), Stack: string(debug.Stack()), Cause: cause}
		}
	}()
	return f()
}

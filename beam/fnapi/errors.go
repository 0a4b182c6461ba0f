package fnapi

import (
	"errors"
	"fmt"
	"strings"
)

var (
	// ErrClosed is the cause when a worker or bundle was closed by its owner.
	ErrClosed = errors.New("fnapi: closed")
	// ErrStalled is the cause when a bundle failed because its output was not consumed.
	ErrStalled = errors.New("fnapi: the output is not being consumed")
)

// Error describes the failure of a bundle or a worker.
type Error struct {
	Job         string
	Environment string
	Worker      string
	Instruction string // "" if the worker as a whole has failed
	Stage       string // the descriptor's name; "" if no bundle is concerned
	// Lost says that the worker is gone, so a retry needs another one. Otherwise the user's code failed, and the worker
	// is still usable.
	Lost bool
	// Log is the tail of the worker's log, which may be empty.
	Log   string
	Cause error
}

// Error returns one line, followed by the tail of the log if the worker is lost.
func (e *Error) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "fnapi: job %q, environment %q, worker %q", e.Job, e.Environment, e.Worker)
	if e.Instruction != "" {
		fmt.Fprintf(&b, ", instruction %s", e.Instruction)
	}
	if e.Stage != "" {
		fmt.Fprintf(&b, " of %q", e.Stage)
	}
	fmt.Fprintf(&b, ": %v", e.Cause)
	if e.Lost && e.Log != "" {
		fmt.Fprintf(&b, "; the worker's last log output:\n%s", e.Log)
	}
	return b.String()
}

// Unwrap lets errors.Is and errors.As reach the cause.
func (e *Error) Unwrap() error { return e.Cause }

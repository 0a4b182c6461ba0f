package fnapi

import (
	"errors"
	"fmt"
	"strings"
)

var (
	// ErrClosed is why a worker or a bundle ended that was closed by its owner.
	ErrClosed = errors.New("fnapi: closed")
	// ErrStalled is why a bundle ended whose output nobody took.
	ErrStalled = errors.New("fnapi: the output is not being consumed")
)

// Error is why a bundle or a worker failed.
type Error struct {
	Job         string
	Environment string
	Worker      string
	Instruction string // "" if the worker as a whole has failed
	Stage       string // what the descriptor calls itself, "" if no bundle is concerned
	// Lost says that the worker is gone, so another has to be tried. If it is false the
	// user's code has failed, and the worker can do other work.
	Lost bool
	// Log is the last that the worker said, "" if it was silent.
	Log   string
	Cause error
}

// Error is one line, and the worker's last words below it if it is lost.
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

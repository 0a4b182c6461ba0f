package registry

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/api"
)

// Reasons for rejecting a command. Test the errors of [Encode], [Result.Err] and [Registry.Restore] with errors.Is.
var (
	// ErrConflict: a record has changed since the decision. Read the state and decide again.
	ErrConflict = errors.New("registry: decided on an older state")
	// ErrNotFound: there is no such node, job, artifact or savepoint.
	ErrNotFound = errors.New("registry: not found")
	// ErrRefused: the command is invalid, or not allowed in the current state.
	ErrRefused = errors.New("registry: refused")
	// ErrLimit: a limit of the registry would be exceeded.
	ErrLimit = errors.New("registry: above a limit")
	// ErrForm: the entry or snapshot is malformed.
	ErrForm = errors.New("registry: malformed")
	// ErrNewer: the entry or snapshot is from a newer release.
	ErrNewer = errors.New("registry: of a newer release")
)

// Rejection is an error that has one of the classes above, which errors.Is matches.
type Rejection struct{ Class, Reason error }

func rejectf(class error, format string, args ...any) error {
	return &Rejection{Class: class, Reason: fmt.Errorf(format, args...)}
}

// Error returns the class and the reason.
func (r *Rejection) Error() string { return r.Class.Error() + ": " + r.Reason.Error() }

// Unwrap returns the class and the reason.
func (r *Rejection) Unwrap() []error { return []error{r.Class, r.Reason} }

var codes = map[string]error{
	"conflict": ErrConflict, "not_found": ErrNotFound, "refused": ErrRefused,
	"limit": ErrLimit, "form": ErrForm, "newer": ErrNewer,
}

// Result is the state machine's response to one entry. It is plain data, so that a server that forwards a command to
// the leader can relay it.
type Result struct {
	// Index is the entry's log index.
	Index uint64 `json:"index"`
	// Code is empty, or one of conflict, not_found, refused, limit, form and newer.
	Code    string `json:"code,omitempty"`
	Message string `json:"message,omitempty"`
	// Repeat is true if the command had already taken effect, so that nothing has changed.
	Repeat bool `json:"repeat,omitempty"`
	// Version is the version that SubmitJob created. Request is the Save.Request that SetWish created.
	Version uint64 `json:"version,omitempty"`
	Request uint64 `json:"request,omitempty"`
	// Unwanted lists allocations that an agent reported as running, but that are unknown or have ended in the registry.
	Unwanted []api.AllocID `json:"unwanted,omitempty"`
}

// Err returns the reason why the command was rejected, or nil.
func (r *Result) Err() error {
	if r.Code == "" {
		return nil
	}
	if kind, ok := codes[r.Code]; ok {
		return rejectf(kind, "%s", r.Message)
	}
	return fmt.Errorf("registry: %s: %s", r.Code, r.Message)
}

// reject records the reason for a rejection.
func (r *Result) reject(err error) {
	r.Message = err.Error()
	if rejection, ok := err.(*Rejection); ok { //nolint:errorlint // the text of a wrapper is kept whole
		r.Message = rejection.Reason.Error()
	}
	r.Code = "refused"
	for code, kind := range codes {
		if errors.Is(err, kind) {
			r.Code = code
		}
	}
}

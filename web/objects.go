package web

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/web/token"
)

// ClusterStorage is the storage at weir://.
type ClusterStorage interface {
	// Serve answers the requests of a connection through the handler that guard returns, and then closes it.
	Serve(ctx context.Context, socket net.Conn, guard func(weirstore.Handler) weirstore.Handler)
	// DefaultState returns the checkpoint location of new jobs that name none, or "".
	DefaultState() string
}

// objectsLife is the longest life of a connection to the objects. Its client then opens another.
const objectsLife = time.Hour

func (s *Server) connectObjects(c *call) (any, error) {
	if !strings.EqualFold(c.r.Header.Get("Upgrade"), weirstore.Protocol) || c.r.ProtoMajor != 1 {
		return nil, invalid("this route is only for the weir command: it requires Upgrade: %s, over HTTP/1.1", weirstore.Protocol)
	}
	if s.opts.Storage == nil {
		return nil, api.Errorf(api.CodeNotFound, "this server has no weir:// storage")
	}
	socket, _, err := http.NewResponseController(c.w).Hijack() // The client sends nothing before the response.
	if err != nil {
		return nil, err
	}
	// If this fails, so does the first read.
	_, _ = fmt.Fprintf(socket, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", weirstore.Protocol)
	session := &objectSession{call: c}
	s.opts.Storage.Serve(c.ctx, socket, func(next weirstore.Handler) weirstore.Handler {
		session.next = next
		return session
	})
	c.detail = fmt.Sprintf("%d reads and %d changes", session.reads, session.changes)
	return nil, nil
}

// objectSession checks the token for each request, so that a revocation takes effect at once. The audit log names the
// first key that it has changed, or else the last that it has read.
type objectSession struct {
	call           *call
	next           weirstore.Handler
	reads, changes int
}

// Do implements [weirstore.Handler].
func (o *objectSession) Do(ctx context.Context, q *weirstore.Request) (weirstore.Response, error) {
	c := o.call
	if c.server.opts.Tokens != nil {
		if err := c.identify(c.token()); err != nil {
			return weirstore.Response{}, fmt.Errorf("%w: %w", weirstore.ErrDenied, err)
		}
	}
	if o.changes == 0 {
		c.about = weirstore.Root + api.Shorten(q.Key, maxLocation)
	}
	if q.Op == weirstore.Read || q.Op == weirstore.List {
		o.reads++
	} else {
		o.changes++
	}
	scope := weirstore.Scope{Who: fmt.Sprintf("the token %q, whose role is %s,", c.who.Name, c.who.Role)}
	switch {
	case c.who.Role.Allows(token.Admin):
		return o.next.Do(ctx, q)
	case c.who.Role.Allows(token.Submit):
		scope.Write = weirstore.JobPrefixes()
	case c.who.Role.Allows(token.Data):
		scope.Read = weirstore.JobPrefixes()
	}
	return scope.Restrict(o.next).Do(ctx, q)
}

// checkSpec is [CheckSpec] for a job that may yet get the default checkpoint location.
func (s *Server) checkSpec(spec api.JobSpec) error {
	if spec.State == "" && s.opts.Storage != nil {
		spec.State = s.opts.Storage.DefaultState()
	}
	return CheckSpec(&spec, s.opts.Locations)
}

// NoStateForSavepoint is the error for a job that has a savepoint to start from, but no checkpoint location.
func NoStateForSavepoint(job string) error {
	return invalid("job %q: starting from a savepoint requires a state location", job).WithHint("set a location for the job's checkpoints")
}

// AllowsLocation reports whether a location is valid, and below one of some others if there are any.
func AllowsLocation(location string, allowed []string) bool {
	return checkLocation("location", location, allowed) == nil
}

// checkJobLocations keeps the keys of each job at weir:// apart from those of other jobs and of the databases.
func checkJobLocations(s *api.JobSpec, locations []string) error {
	state := s.State
	if state == weirstore.None {
		state = ""
	}
	switch {
	case s.From != "" && state == "":
		return NoStateForSavepoint(s.Name)
	case weirstore.Is(state) && state != weirstore.Root:
		return invalid("state %q: the cluster chooses the path of a job's checkpoints", state).WithHint("use %s without a path", weirstore.Root)
	case weirstore.Is(s.From) && weirstore.SavepointJob(s.From) == "":
		return invalid("from %q is not of the form %s/JOB/NAME", s.From, weirstore.Savepoints).
			WithHint("weir savepoint list %s lists the savepoints", weirstore.Savepoints)
	}
	if err := checkLocation("state", state, locations); err != nil {
		return err
	}
	return checkLocation("from", s.From, locations)
}

package web

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/web/token"
)

// ClusterStorage is the storage at weir://.
type ClusterStorage interface {
	// Serve answers the requests of a connection, and then closes it. For each request, it calls identify with its key.
	Serve(ctx context.Context, socket net.Conn, identify func(key string, change bool) (token.Entry, error))
	// DefaultState returns the checkpoint location of new jobs that name none, or "".
	DefaultState() string
}

const (
	// A job's checkpoint location may have these values, which are neither paths nor complete URLs.
	clusterLocation = "weir://"
	noLocation      = "none"

	objectsProtocol = "weir-storage/1"
	// objectsLife is the longest life of a connection to the objects. Its client then opens another.
	objectsLife = time.Hour
)

func (s *Server) connectObjects(c *call) (any, error) {
	if !strings.EqualFold(c.r.Header.Get("Upgrade"), objectsProtocol) || c.r.ProtoMajor != 1 {
		return nil, invalid("this route is only for the weir command: it requires Upgrade: %s, over HTTP/1.1", objectsProtocol)
	}
	if s.opts.Storage == nil {
		return nil, api.Errorf(api.CodeNotFound, "this server has no weir:// storage")
	}
	socket, _, err := http.NewResponseController(c.w).Hijack() // The client sends nothing before the response.
	if err != nil {
		return nil, err
	}
	// If this fails, so does the first read.
	_, _ = fmt.Fprintf(socket, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", objectsProtocol)
	session := &objectSession{call: c}
	s.opts.Storage.Serve(c.ctx, socket, session.identify)
	c.detail = fmt.Sprintf("%d reads and %d changes requested", session.reads, session.changes)
	return nil, nil
}

// objectSession summarises a connection for the audit log, which names the first key of a change, or else the last of a read.
type objectSession struct {
	call           *call
	reads, changes int
}

// identify checks the token again, so that a revocation takes effect at once.
func (o *objectSession) identify(key string, change bool) (_ token.Entry, err error) {
	c := o.call
	if o.changes == 0 {
		c.about = clusterLocation + api.Shorten(key, maxLocation)
	}
	if change {
		o.changes++
	} else {
		o.reads++
	}
	if c.server.opts.Tokens != nil {
		err = c.identify(c.token())
	}
	return c.who, err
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

func checkJobLocations(s *api.JobSpec, locations []string) error {
	state := s.State
	if state == noLocation {
		state = ""
	}
	if s.From != "" && state == "" {
		return NoStateForSavepoint(s.Name)
	}
	if err := checkLocation("state", state, locations); err != nil {
		return err
	}
	return checkLocation("from", s.From, locations)
}

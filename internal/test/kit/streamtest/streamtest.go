// Package streamtest serves stream storage over HTTP within a test's process.
package streamtest

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/kafka"
	"github.com/weirflow/weir/streamlog/schemaregistry"
	"github.com/weirflow/weir/streamlog/service"
	"github.com/weirflow/weir/web"
	"github.com/weirflow/weir/web/webtest"
)

// Server is a log in memory, with the HTTP API.
type Server struct {
	URL string
	// LoseResponse, if set, selects requests that are executed but not answered.
	LoseResponse atomic.Pointer[func(*http.Request) bool]

	t    *testing.T
	open atomic.Pointer[served]
}

type served struct {
	service.Service
	*schemaregistry.Registry
}

// Start starts a server that runs until the test ends.
func Start(t *testing.T) *Server {
	s := &Server{t: t}
	s.Restore(nil)
	handler := web.New(webtest.New(), web.Options{
		Log: slog.New(slog.DiscardHandler), Rate: 1e6, Burst: 1e6,
		Streams: func() (web.Streams, error) { return s.open.Load(), nil },
	})
	server := httptest.NewServer(s.losing(handler))
	t.Cleanup(server.Close)
	s.URL = server.URL
	return s
}

// losing applies LoseResponse.
func (s *Server) losing(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if lose := s.LoseResponse.Load(); lose != nil && (*lose)(r) {
			handler.ServeHTTP(httptest.NewRecorder(), r)
			// No invariant is broken: this is how a handler closes its connection.
			panic(http.ErrAbortHandler)
		}
		handler.ServeHTTP(w, r)
	})
}

// Log returns the current log.
func (s *Server) Log() *streamlog.Log { return s.open.Load().Log }

// Registry returns the schema registry of the current log.
func (s *Server) Registry() *schemaregistry.Registry { return s.open.Load().Registry }

// Restore replaces the log by a backup or, if that is nil, by an empty one.
func (s *Server) Restore(backup io.Reader) {
	o := streamlog.Options{FS: vfs.NewMem(), Dir: "/streams"}
	if backup != nil {
		if _, err := streamlog.Restore(o, backup); err != nil {
			s.t.Fatal(err)
		}
	}
	log, err := streamlog.Open(o)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = log.Close() }) // it is in memory
	s.open.Store(s.serve(log))
}

func (s *Server) serve(log *streamlog.Log) *served {
	registry, err := schemaregistry.Open(log)
	if err != nil {
		s.t.Fatal(err)
	}
	groups, err := kafka.NewServer(log, kafka.Options{Advertise: "127.0.0.1:1"}) // It has no listener.
	if err != nil {
		s.t.Fatal(err)
	}
	return &served{service.Service{Log: log, Coordinator: groups, Partitions: 1}, registry}
}

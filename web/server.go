package web

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/api/inspect"
	"github.com/weirflow/weir/web/token"
	"github.com/weirflow/weir/web/ui"
)

// Options of a Server. The zero value works, on loopback.
type Options struct {
	// TLS is for the listener, with client certificates checked; nil for none.
	TLS *tls.Config
	// Tokens are who may do what; nil lets everybody on this host do all.
	Tokens *token.Set
	// Log is for what the server has to say; default slog.Default().
	Log *slog.Logger
	// Audit gets a line for each request that changes something, reads data or was rejected; default Log.
	Audit *slog.Logger
	// Forward carries requests on to the leader: it trusts the leader, and shows who this
	// server is. Without one a client is told where the leader is (307).
	Forward http.RoundTripper
	// MaxArtifact is the largest program in bytes; default 1 GiB.
	MaxArtifact int64
	// MaxBody is the largest other body in bytes; default 1 MiB.
	MaxBody int64
	// Locations are directories and URLs below which jobs may keep checkpoints and savepoints;
	// anywhere if there is none.
	Locations []string
	// Rate is how many requests a second a token, or an address without one, may make;
	// default 100. Burst is how many at once; default 200.
	Rate  float64
	Burst int
	// Keys is how many keys of jobs' state a token, or an address without one, may look up in a second; default
	// 200,000. Requests for them do not count for Rate.
	Keys float64
	// MaxRequests is how many there are at one time, those that wait too; default 1024.
	MaxRequests int
	// MaxUploads is how many uploads there are at one time; default 4.
	MaxUploads int
	// MaxConnections is how many there are at one time; default 2048.
	MaxConnections int
	// Timeout is what a request may take that has no time of its own; default 30 s.
	Timeout time.Duration
	// Observer shows what goes on in the agent; without one it is not shown.
	Observer Observer
	// SQL runs the texts of the page; without it they are refused.
	SQL SQL
	// Streams returns the stream storage, or the reason why this server does not serve it. In that case a follower
	// forwards the request. It is nil if the server has no stream storage.
	Streams func() (Streams, error)
	// Broker serves the partitions that this agent leads. It is nil if the agent is not a broker.
	Broker Broker
	// Storage is the storage at weir://. It is nil if this server has none.
	Storage ClusterStorage
	// Database is the SQL server. It is nil if this server has none.
	Database Database
	// Backups takes the backups of the cluster. It is nil if this server takes none.
	Backups Backups
	// Endpoints has the addresses that the web UI shows.
	Endpoints inspect.Endpoints
	// CaughtUp reports whether this server's replica of the cluster's state is up to date: now, and at any time since
	// the server started. Default: always.
	CaughtUp func() (now, ever bool)
	// Answered is told of each request that was answered: of its route, the code, and how
	// long that took. Default: nobody.
	Answered func(route string, code int, took time.Duration)
	// Now is the clock; default time.Now.
	Now func() time.Time
}

// EnsureDefaults fills in what is not set.
func (o *Options) EnsureDefaults() {
	if o.Log == nil {
		o.Log = slog.Default()
	}
	if o.Audit == nil {
		o.Audit = o.Log
	}
	setDefault(&o.MaxArtifact, 1<<30)
	setDefault(&o.MaxBody, 1<<20)
	setDefault(&o.Rate, 100)
	setDefault(&o.Burst, 200)
	setDefault(&o.Keys, 200_000)
	setDefault(&o.MaxRequests, 1024)
	setDefault(&o.MaxUploads, 4)
	setDefault(&o.MaxConnections, 2048)
	setDefault(&o.Timeout, 30*time.Second)
	if o.Answered == nil {
		o.Answered = func(string, int, time.Duration) {}
	}
	if o.CaughtUp == nil {
		o.CaughtUp = func() (now, ever bool) { return true, true }
	}
	if o.Now == nil {
		o.Now = time.Now
	}
}

func setDefault[T int | int64 | float64 | time.Duration](v *T, to T) {
	if *v <= 0 {
		*v = to
	}
}

// Times of connections.
const (
	headerTimeout   = 5 * time.Second // and of the TLS handshake
	idleTimeout     = 2 * time.Minute
	shutdownTimeout = 5 * time.Second
	maxHeader       = 64 << 10
)

// Server answers requests for a Backend.
type Server struct {
	backend  Backend
	opts     Options
	mux      *http.ServeMux
	page     http.Handler // for browsers; nil for none
	sites    *http.CrossOriginProtection
	requests atomic.Uint64 // counts them, for the log
	known    *rateLimits   // by token
	keys     *rateLimits   // that are looked up, by token
	strange  *rateLimits   // failures, by address
	running  semaphore
	uploads  semaphore
	sessions semaphore
	lookups  lookupCounts

	produces, fetches, searches, backups, reads, commits, largeCommits, batchUploads semaphore
}

// New makes a server. It starts nothing. Without a Backend it is that of an agent which is no
// server: it shows what goes on in itself, and serves the partitions that it leads.
func New(b Backend, o Options) *Server {
	o.EnsureDefaults()
	s := &Server{backend: b, opts: o, mux: http.NewServeMux(), sites: http.NewCrossOriginProtection(),
		known: newMeters(o.Rate, o.Burst), strange: newMeters(1, 20), keys: newMeters(o.Keys, max(int(o.Keys), 20_000)),
		running: make(semaphore, o.MaxRequests), uploads: make(semaphore, o.MaxUploads), sessions: make(semaphore, maxSessions),
		searches: make(semaphore, maxSearches), batchUploads: make(semaphore, maxJobTransfers),
		produces: make(semaphore, maxTransfers), fetches: make(semaphore, maxTransfers), backups: make(semaphore, maxBackups),
		reads: make(semaphore, maxJobTransfers), commits: make(semaphore, maxJobTransfers), largeCommits: make(semaphore, maxTransfers)}
	for i := range routes {
		r := &routes[i]
		if b == nil && !r.every {
			continue
		}
		s.mux.HandleFunc(r.method+" "+r.path, func(w http.ResponseWriter, req *http.Request) { s.serve(r, w, req) })
	}
	if b != nil {
		s.page = ui.Handler()
	}
	return s
}

// errStops is why the requests end that wait when a server does: they are told so, and take it for no
// answer.
var errStops = errors.New("web: the server is stopping")

// Serve answers on the listener until the context ends, and closes it. It refuses a listener
// that strangers could reach.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	if err := Exposure(Listen{Address: l.Addr().String(), TLS: s.opts.TLS != nil, Tokens: s.opts.Tokens != nil}); err != nil {
		return errors.Join(fmt.Errorf("web: %w", err), l.Close())
	}
	base, end := context.WithCancelCause(context.WithoutCancel(ctx))
	defer end(nil)
	defer s.lookups.flush(s)
	h := &http.Server{
		Handler:           s,
		TLSConfig:         s.opts.TLS,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeader,
		BaseContext:       func(net.Listener) context.Context { return base },
		ErrorLog:          slog.NewLogLogger(s.opts.Log.Handler(), slog.LevelDebug), // strangers' broken handshakes
	}
	bounded := newBoundedListener(l, s.opts.MaxConnections)
	h.ConnState = bounded.heard
	done := make(chan error, 1)
	go func() {
		if s.opts.TLS != nil {
			done <- h.ServeTLS(bounded, "", "")
		} else {
			done <- h.Serve(bounded)
		}
	}()
	select {
	case err := <-done:
		return fmt.Errorf("web: serving on %s: %w", l.Addr(), errors.Join(err, h.Close()))
	case <-ctx.Done():
	}
	// Streams and long polls end with base; the rest has a moment to finish.
	end(errStops)
	last, stop := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer stop()
	err := h.Shutdown(last)
	if err != nil {
		err = h.Close()
	}
	<-done
	if err != nil {
		return fmt.Errorf("web: closing %s: %w", l.Addr(), err)
	}
	return nil
}

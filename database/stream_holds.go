package database

import (
	"context"
	"fmt"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/connector/stream"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/base/retry"
)

// holdRetryDelay is the pause after a request about holds has failed, or a copy of held records has.
const holdRetryDelay = 5 * time.Second

// streamHolds follows the holds of all databases of a server with one request at a time. It wakes each [sourceHold] when they change, and
// releases those of purged sources and databases.
type streamHolds struct {
	// client is nil unless sources may store offsets.
	client *stream.Holder
	// prefix begins the names of the server's holds. It is set when opened is closed.
	prefix  string
	opened  chan struct{}
	running sync.WaitGroup

	mu struct {
		sync.Mutex
		sources map[*sourceHold]bool
		// interrupt makes the goroutine look at the holds now.
		interrupt context.CancelFunc
	}
}

func (h *streamHolds) init(c *stream.Connection) (err error) {
	h.mu.sources = map[*sourceHold]bool{}
	h.mu.interrupt = func() {}
	if c != nil {
		h.client, err = stream.NewHolder(*c)
	}
	return err
}

// start is called in each term, when all databases are open.
func (h *streamHolds) start(ctx context.Context, s *Server, unique string) {
	h.prefix = s.o.testing.holdPrefix + unique + "/"
	close(h.opened)
	if h.client != nil {
		h.running.Go(func() { h.run(ctx, s) })
	}
}

func (h *streamHolds) close() error {
	if h.client == nil {
		return nil
	}
	return h.client.Close()
}

func (h *streamHolds) nameOf(database, storage metadata.ID) string {
	return fmt.Sprintf("%s%d/%d", h.prefix, database, storage)
}

// register makes the goroutine wake a source, until the returned function is called.
func (h *streamHolds) register(source *sourceHold) (unregister func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.sources[source] = true
	h.mu.interrupt()
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.mu.sources, source)
		h.mu.interrupt()
	}
}

// review makes the goroutine look for holds that are no longer needed.
func (h *streamHolds) review() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.interrupt()
}

func (h *streamHolds) run(term context.Context, s *Server) {
	for term.Err() == nil {
		ctx, interrupt := context.WithCancel(term)
		h.mu.Lock()
		h.mu.interrupt = interrupt
		h.mu.Unlock()
		if err := h.watch(ctx, s); ctx.Err() == nil {
			s.o.Log.Warn("watching the holds of sources on their streams", "err", err)
			_ = retry.Sleep(ctx, holdRetryDelay) // An interruption only shortens the pause.
		}
		interrupt()
	}
}

// watch returns when ctx ends or a request fails. A server without holds soon sends no further request.
func (h *streamHolds) watch(ctx context.Context, s *Server) error {
	for version, used := "", true; used; {
		list, err := h.client.Holds(ctx, version)
		if err != nil {
			return err
		}
		used = h.wakeSources() || list.Version != version // The last request of a dropped source may still create its hold.
		version = list.Version
		used = used || len(list.Offline) > 0 // Those streams may have holds to release.
		needed := s.neededHolds()            // The catalog has a source before its hold exists.
		for _, hold := range list.Items {
			own := strings.HasPrefix(hold.Name, h.prefix)
			used = used || own
			if own && !needed[hold.Name] && !needed[path.Dir(hold.Name)] {
				if _, err := h.client.Hold(ctx, hold.Stream, streams.HoldRequest{Name: hold.Name, Release: true}); err != nil {
					return err
				}
			}
		}
	}
	<-ctx.Done()
	return nil
}

// wakeSources reports whether there are any.
func (h *streamHolds) wakeSources() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for source := range h.mu.sources {
		signal(source.wake)
	}
	return len(h.mu.sources) > 0
}

// neededHolds returns the names of the holds that sources may have. For a closed database, it has the name without the last part.
func (s *Server) neededHolds() map[string]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	needed := map[string]bool{}
	for id, d := range s.mu.databases {
		if !d.isLoaded() { // It is new.
			continue
		}
		c := d.catalog()
		for _, o := range append(c.Objects(), c.Parked()...) {
			if other := s.mu.databases[o.ID]; o.Kind == metadata.Database && (other == nil || !other.isLoaded()) {
				needed[path.Dir(s.holds.nameOf(o.ID, 0))] = true
			} else if o.HasConnector() && (o.Ready || !o.Stopped()) {
				needed[s.holds.nameOf(id, o.Storage)] = true
			}
		}
	}
	return needed
}

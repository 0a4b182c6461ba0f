package kafka

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/streamlog"
)

// Cluster connects a broker to the others, once the partitions are spread over shards.
type Cluster struct {
	// Spread reports whether the cluster has more than one shard. Default: only the broker's own shards tell.
	Spread func() bool
	// BrokerOf returns the id of the broker with a [streamlog.Options.Owner]. Default: this broker.
	BrokerOf func(owner string) int32
	// HomeOf returns the shard for the partitions that are reassigned to a broker. Default: no broker accepts any.
	HomeOf func(broker int32) (streamlog.Shard, bool)
	// Peers reaches the root. It is required with Spread.
	Peers streamlog.Peers
}

func (c *Cluster) ensureDefaults(self int32) {
	if c.Spread == nil {
		c.Spread = func() bool { return false }
	}
	if c.BrokerOf == nil {
		c.BrokerOf = func(string) int32 { return self }
	}
	if c.HomeOf == nil {
		c.HomeOf = func(int32) (streamlog.Shard, bool) { return 0, false }
	}
}

const maxListings = 4

// host is the part of a broker that outlasts its shards: the connections, their sessions and their memory.
type host struct {
	*acceptor
	started time.Time
	wakeups wakeups
	sharing shareSessions
	// A request reserves from the budgets in this order, and at most once from each, which rules out deadlock.
	frames, elements, responses, largeFetches, smallFetches *budget
	// No request waits for these.
	largeChunks, smallChunks *budget
	// lastLargeRead is when a large fetch has last read its records, as the time since started.
	lastLargeRead atomic.Int64

	connectionTable, sessionTable, shareSessionTable sharedTable

	// listings limits how many responses of unknown size are built at once, before their memory is reserved.
	listings chan struct{}

	// changing serialises changes to current.
	changing  sync.Mutex
	current   atomic.Pointer[shardSet]
	hasSpread atomic.Bool
	// vacant answers while the broker has no shard. Its log is nil.
	vacant *Server
}

// shardSet has the servers of a broker at one moment, in the order of their shards. It is immutable.
type shardSet struct {
	servers []*Server
	created time.Time
	// arrived has the time at which a partition of a topic has last come to the broker, if that was recently.
	arrived map[string]time.Time
	// replaced is closed when a shard comes or goes, and when a partition comes.
	replaced chan struct{}
}

func newHost(o Options) *host {
	o.EnsureDefaults()
	h := &host{
		acceptor: newAcceptor(o), listings: make(chan struct{}, maxListings), started: time.Now(),
		frames: newBudget(o.Memory * 8 / 20), elements: newBudget(o.Memory * 3 / 20),
		responses: newBudget(o.Memory * 3 / 20), largeFetches: newBudget(o.Memory * 4 / 20), smallFetches: newBudget(o.Memory / 20),
		largeChunks: newBudget(o.Memory / 40), smallChunks: newBudget(o.Memory / 40),
	}
	h.sharing.mu.sessions = map[shareMember]*shareSession{}
	h.setLimits(defaultLimit)
	h.current.Store(&shardSet{replaced: make(chan struct{})})
	h.vacant = &Server{host: h}
	h.vacant.quotas.rates.Store(new(map[quotaKey]float64))
	return h
}

func (h *host) attach(s *Server) {
	h.changeShards(func(set *shardSet) { set.servers = append(set.servers, s) })
}

func (h *host) detach(s *Server) {
	h.isSpread() // The shard may be the only one that knows.
	close(s.ended)
	h.changeShards(func(set *shardSet) {
		set.servers = slices.DeleteFunc(set.servers, func(other *Server) bool { return other == s })
	})
}

func (h *host) changeShards(change func(*shardSet)) {
	h.changing.Lock()
	defer h.changing.Unlock()
	old := h.current.Load()
	next := &shardSet{slices.Clone(old.servers), time.Now(), maps.Collect(maps.All(old.arrived)), make(chan struct{})}
	maps.DeleteFunc(next.arrived, func(_ string, t time.Time) bool { return time.Since(t) > arrivalWindow })
	change(next)
	slices.SortFunc(next.servers, func(a, b *Server) int { return cmp.Compare(a.log.Shard(), b.log.Shard()) })
	h.current.Store(next)
	close(old.replaced)
}

// isSpread reports whether the cluster has more than one shard. Once it is true, it stays so.
func (h *host) isSpread() bool {
	if h.hasSpread.Load() {
		return true
	}
	servers := h.current.Load().servers
	spread := len(servers) > 0 && servers[0].log.Spread() || h.o.Cluster.Spread()
	if spread {
		h.hasSpread.Store(true)
	}
	return spread
}

// chooseServer selects the shard whose copy of the definitions, ACLs and quotas applies to the next request.
func (c *connection) chooseServer() error {
	c.shards = c.current.Load()
	c.spread = c.isSpread()
	switch {
	case len(c.shards.servers) > 0:
		c.Server = c.shards.servers[0]
		return c.refreshCopies()
	case c.spread:
		c.Server = c.vacant
		return nil
	}
	return errLeadLost
}

// refreshCopies applies the changes that the root has made to the ACLs and the quotas.
func (s *Server) refreshCopies() error {
	if s.isRoot() {
		return nil
	}
	return cmp.Or(
		s.acls.copied.Refresh(s.log, storedACLs, func() error { return s.acls.load(s.log) }),
		s.quotas.copied.Refresh(s.log, storedQuotas, func() error { return s.quotas.load(s.log) }),
	)
}

func (s *Server) isRoot() bool { return s.groups != nil }

// hasEnded reports whether the shard has left this broker.
func (s *Server) hasEnded() bool {
	select {
	case <-s.ended:
		return true
	default:
		return false
	}
}

package gossip

import (
	"context"
	"errors"
	"fmt"
	"log" //nolint:depguard // the library takes no other
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/weirflow/weir/internal/base/retry"
)

// Options configure a Gossip.
type Options struct {
	// Meta is the agent's metadata. Its node ID is the member name.
	Meta Meta
	// Listen is the IP address and port for UDP and TCP; port 0 takes a free one. Default:
	// 127.0.0.1:7401.
	Listen string
	// Advertise is the IP address and port at which other agents reach this one. Default: Listen.
	Advertise string
	// Cluster is the cluster's name. Messages with another name are dropped.
	Cluster string
	// Keys holds at most two encryption keys of 32 bytes. The first is the primary key.
	Keys [][]byte
	// Open allows listening on a non-loopback address without a key.
	Open bool
	// Seeds are the initial contacts. See resolveSeeds for their syntax.
	Seeds []string
	// Probe is the failure detector's probe interval. Default: 1 s.
	Probe time.Duration
	// Rejoin is the longest interval between attempts to join seeds that are not members. Default: 30 s.
	Rejoin time.Duration
	// Resolver looks up names. Default: net.DefaultResolver.
	Resolver Resolver
	// Transport replaces the sockets at Listen, and is closed with the Gossip. Default: UDP and TCP.
	Transport memberlist.Transport
	// Logger receives the library's log output. Default: none.
	Logger *slog.Logger

	testing struct {
		// transport intercepts the library's network access.
		transport func(*memberlist.NetTransport) memberlist.Transport
	}
}

// EnsureDefaults fills in what is not set.
func (o *Options) EnsureDefaults() {
	if o.Listen == "" {
		o.Listen = "127.0.0.1:7401"
	}
	if o.Probe == 0 {
		o.Probe = time.Second
	}
	if o.Rejoin == 0 {
		o.Rejoin = 30 * time.Second
	}
	if o.Resolver == nil {
		o.Resolver = net.DefaultResolver
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Validate rejects options that are invalid, or that would let anyone join without Open.
func (o *Options) Validate() error {
	ip, _, err := splitAddr(o.Listen)
	if err != nil {
		return fmt.Errorf("gossip: listen: %w", err)
	}
	if !ip.IsLoopback() && len(o.Keys) == 0 && !o.Open {
		return fmt.Errorf("gossip: %s is reachable without authentication, so anyone could join the cluster: "+
			"give all agents a key, listen on 127.0.0.1, or allow insecure gossip explicitly", o.Listen)
	}
	if o.Advertise != "" {
		if ip, port, err := splitAddr(o.Advertise); err != nil || ip.IsUnspecified() || port == 0 {
			return fmt.Errorf("gossip: %q cannot be advertised: it is not an IP address with a port", o.Advertise)
		}
	} else if ip.IsUnspecified() {
		return fmt.Errorf("gossip: %s is not an address at which other hosts can reach this one: set the address to advertise", o.Listen)
	}
	if o.Probe < 10*time.Millisecond || o.Rejoin < 10*time.Millisecond {
		return fmt.Errorf("gossip: the probe interval %s and the rejoin interval %s must be at least 10 ms", o.Probe, o.Rejoin)
	}
	if len(o.Cluster) > memberlist.LabelMaxSize {
		return fmt.Errorf("gossip: the cluster's name has %d bytes; the limit is %d", len(o.Cluster), memberlist.LabelMaxSize)
	}
	data, err := o.Meta.encode()
	if err == nil {
		_, err = decodeMeta(string(o.Meta.Node.ID), data)
	}
	return err
}

func splitAddr(s string) (net.IP, int, error) {
	host, text, err := net.SplitHostPort(s)
	if err != nil {
		return nil, 0, fmt.Errorf("%q is not an IP address with a port: %w", s, err)
	}
	ip := net.ParseIP(host)
	port, err := strconv.Atoi(text)
	if ip == nil || err != nil || port < 0 || port > 65535 {
		return nil, 0, fmt.Errorf("%q is not an IP address with a port", s)
	}
	return ip, port, nil
}

// Gossip is one agent's membership in the gossip pool. It adds two things to memberlist. It distinguishes a graceful
// departure from a failure, because the Raft membership treats them differently. It also keeps retrying the seeds,
// because memberlist alone does not reunite the sides of a long partition.
type Gossip struct {
	o          Options
	list       *memberlist.Memberlist
	table      *table
	keys       *Keys
	broadcasts *memberlist.TransmitLimitedQueue // departures to broadcast
	port       int
	addr       string
	seedsTried chan struct{} // closed once every seed has been tried

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu struct {
		sync.Mutex
		// encoded is the metadata that the library sends.
		encoded []byte
		// seeds is the error of the last attempt to join the seeds.
		seeds error
	}
	// changing serializes SetMeta, Leave and Close.
	changing sync.Mutex
	closed   bool // guarded by changing
}

// Open starts listening and joins the seeds in the background. Close ends both.
func Open(o Options) (*Gossip, error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	keys, err := newKeys(o.Keys)
	if err != nil {
		return nil, err
	}
	o.Meta.Instance = rand.Uint32()
	g := &Gossip{o: o, keys: keys, table: newTable(time.Now), seedsTried: make(chan struct{})}
	g.broadcasts = &memberlist.TransmitLimitedQueue{NumNodes: g.table.count, RetransmitMult: 4}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	if err := g.setMeta(o.Meta); err != nil {
		return nil, err
	}
	config, err := g.config()
	if err != nil {
		return nil, err
	}
	if g.list, err = memberlist.Create(config); err != nil {
		_ = config.Transport.Shutdown()
		return nil, fmt.Errorf("gossip: listen at %s: %w", o.Listen, err)
	}
	self := g.list.LocalNode()
	g.addr = self.Address()
	g.port = int(self.Port)
	if len(o.Seeds) > 0 {
		g.wg.Go(g.join)
	} else {
		close(g.seedsTried)
	}
	return g, nil
}

func (g *Gossip) config() (*memberlist.Config, error) {
	ip, port, err := splitAddr(g.o.Listen)
	if err != nil {
		return nil, fmt.Errorf("gossip: listen: %w", err)
	}
	logger := newLogger(g.o.Logger)
	transport := g.o.Transport
	if transport == nil {
		if transport, port, err = g.listen(ip, port, logger); err != nil {
			return nil, err
		}
	}
	c := memberlist.DefaultLANConfig()
	c.Name = string(g.o.Meta.Node.ID)
	c.Label = g.o.Cluster
	c.Transport = transport
	c.BindAddr = ip.String()
	c.BindPort = port
	c.AdvertiseAddr = ip.String()
	c.AdvertisePort = port
	if g.o.Advertise != "" {
		ip, port, err := splitAddr(g.o.Advertise)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("gossip: advertise: %w", err), transport.Shutdown())
		}
		c.AdvertiseAddr = ip.String()
		c.AdvertisePort = port
	}
	c.ProbeInterval = g.o.Probe
	c.ProbeTimeout = g.o.Probe / 2
	c.GossipInterval = g.o.Probe / 5
	c.PushPullInterval = 30 * g.o.Probe // repairs updates that broadcasts missed
	c.TCPTimeout = max(2*g.o.Probe, time.Second)
	c.GossipToTheDeadTime = 30 * g.o.Probe
	c.DeadNodeReclaimTime = time.Millisecond // an ID belongs to a data directory, which may move to another address
	if g.keys != nil {
		c.Keyring = g.keys.ring
	}
	c.Delegate = delegate{g}
	c.Events = g.table
	c.Alive = g.table
	c.Conflict = g.table
	c.Logger = logger
	return c, nil
}

// listen opens the sockets. With port 0 it retries, because the port must be free for both UDP and TCP.
func (g *Gossip) listen(ip net.IP, port int, logger *log.Logger) (memberlist.Transport, int, error) {
	for try := 0; ; try++ {
		transport, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{BindAddrs: []string{ip.String()}, BindPort: port, Logger: logger})
		switch {
		case err != nil && (port != 0 || try == 10):
			return nil, 0, fmt.Errorf("gossip: listen at %s: %w", g.o.Listen, err)
		case err != nil:
			continue
		case port == 0:
			port = transport.GetAutoBindPort()
		}
		if g.o.testing.transport != nil {
			return g.o.testing.transport(transport), port, nil
		}
		return transport, port, nil
	}
}

func (g *Gossip) setMeta(m Meta) error {
	data, err := m.encode()
	if err == nil {
		_, err = decodeMeta(string(g.o.Meta.Node.ID), data)
	}
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.encoded = data
	return nil
}

// SetMeta broadcasts new metadata for this agent. The ID cannot change. After a timeout the update still propagates.
func (g *Gossip) SetMeta(ctx context.Context, m Meta) error {
	m.Node.ID = g.o.Meta.Node.ID
	m.Instance = g.o.Meta.Instance
	g.changing.Lock()
	defer g.changing.Unlock()
	if g.closed {
		return errClosed
	}
	if err := g.setMeta(m); err != nil {
		return err
	}
	if err := g.list.UpdateNode(timeLeft(ctx)); err != nil {
		return fmt.Errorf("gossip: update this agent's metadata: %w", err)
	}
	return nil
}

var errClosed = errors.New("gossip: it is closed")

// timeLeft converts a context's deadline to a timeout, because the library takes no contexts.
func timeLeft(ctx context.Context) time.Duration {
	left := 5 * time.Second
	if deadline, ok := ctx.Deadline(); ok {
		left = min(left, time.Until(deadline))
	}
	return max(left, time.Millisecond)
}

// Members returns all known members, including this agent, ordered by ID. It includes recently failed and departed
// ones.
func (g *Gossip) Members() []Member { return g.table.list() }

// Events returns the channel of membership changes, including this agent's own. It supports one reader, and Close
// closes it.
func (g *Gossip) Events() <-chan Event { return g.table.events }

// Keys returns the keyring, or nil if gossip is unencrypted.
func (g *Gossip) Keys() *Keys { return g.keys }

// Addr returns this agent's advertised address.
func (g *Gossip) Addr() string { return g.addr }

// Asked is closed once every seed has been tried. Members then includes the members known to the seeds that responded.
func (g *Gossip) Asked() <-chan struct{} { return g.seedsTried }

// SeedError returns the error of the last attempt to join the seeds, or nil.
func (g *Gossip) SeedError() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.mu.seeds
}

// join keeps contacting the seeds that are not members, with exponential backoff.
func (g *Gossip) join() {
	backoff := retry.Backoff{Min: min(100*time.Millisecond, g.o.Rejoin), Max: g.o.Rejoin}
	for first := true; ; first = false {
		joined, err := g.joinSeeds()
		g.mu.Lock()
		g.mu.seeds = err
		g.mu.Unlock()
		if err != nil {
			g.o.Logger.Warn("gossip: some seeds could not be reached", "error", err)
		}
		if first {
			close(g.seedsTried)
		}
		if joined {
			backoff.Min = backoff.Max
		}
		if backoff.Wait(g.ctx) != nil {
			return
		}
	}
}

// joinSeeds contacts the seeds that are not live members, and reports whether this agent knows another live member.
func (g *Gossip) joinSeeds() (joined bool, err error) {
	ctx, cancel := context.WithTimeout(g.ctx, 10*time.Second)
	defer cancel()
	addrs, err := resolveSeeds(ctx, g.o.Seeds, g.port, g.o.Resolver)
	errs := []error{err}
	for _, addr := range addrs {
		if g.ctx.Err() != nil {
			return true, nil
		}
		if slices.ContainsFunc(g.Members(), func(m Member) bool { return m.Status == Alive && m.Addr == addr }) {
			continue
		}
		if _, err := g.list.Join([]string{addr}); err != nil {
			errs = append(errs, fmt.Errorf("gossip: seed %s: %w", addr, err))
		}
	}
	return g.table.count() > 1, errors.Join(errs...)
}

// Leave announces this agent's departure, so that others do not treat it as a failure. Call Close afterwards.
func (g *Gossip) Leave(ctx context.Context) error {
	g.changing.Lock()
	defer g.changing.Unlock()
	if g.closed {
		return errClosed
	}
	announceErr := g.announceDeparture(ctx)
	if err := g.list.Leave(timeLeft(ctx)); err != nil {
		announceErr = errors.Join(announceErr, fmt.Errorf("gossip: leave: %w", err))
	}
	return announceErr
}

// Close stops gossiping without announcing a departure. It is idempotent.
func (g *Gossip) Close() error {
	g.cancel()
	g.wg.Wait()
	g.changing.Lock()
	defer g.changing.Unlock()
	if g.closed {
		return nil
	}
	g.closed = true
	err := g.list.Shutdown()
	g.table.end()
	if err != nil {
		return fmt.Errorf("gossip: close: %w", err)
	}
	return nil
}

package agent

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/moves"
	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/raft"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/obs/traces"
	"github.com/weirflow/weir/runtime/artifact"
	"github.com/weirflow/weir/runtime/executor"
	"github.com/weirflow/weir/runtime/lease"
	"github.com/weirflow/weir/scheduler/control"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/web/token"
)

// Options configure an agent.
type Options struct {
	// Config must have passed [config.Config.Check].
	Config config.Config
	// Version is the release, "0.2.0".
	Version string
	// Program is the path of the weir binary, which runs jobs that have no program of their own.
	Program string
	Log     *slog.Logger // default: nothing is logged
	// Audit, if set, gets a copy of each entry of the audit log in the data directory.
	Audit *slog.Logger
	// WorkingDir, if set, is the absolute directory to which relative paths in SQL and jobs refer. It suits only a cluster of one agent.
	WorkingDir string
	// Host provides the network, clocks and processes. Default: this machine.
	Host Host

	testing struct{ diskCheckEvery time.Duration }
}

// Agent is the daemon in this process. Its methods may be called from any goroutine.
type Agent struct {
	o            Options
	log          *slog.Logger
	node         api.Node
	life         uint64          // the incarnation number: counts starts with this data directory
	id           *certs.Identity // nil: no TLS
	certsChanged atomic.Bool     // id has been reloaded, and the executors' certificates are not renewed yet
	certsVersion atomic.Uint64   // counts the reloads of id

	artifacts *artifact.Store
	executors *executor.Manager
	user      *executor.User // the user that executors run as; nil: the agent's own
	validator validator
	queries   queries
	outputs   *outputs
	gossip    atomic.Pointer[gossip.Gossip] // nil until it is open
	raft      *raft.Node                    // nil unless this is a server
	leader    *leader                       // nil unless this is a server
	scaler    *autoscaler                   // nil unless this is a server
	history   *metricsHistory               // nil unless this is a server
	link      *link
	rpc       *rpc.NodeServer
	listener  net.Listener
	http      net.Listener // nil if the address is in use and this is not a server
	audit     *auditLog    // nil if http is nil
	tokens    *token.Set   // nil: no authentication
	streams   *streams     // nil: no stream storage
	database  *sqlServer   // nil: no listen.postgres
	// move is the move between storages that this server runs, with its latest progress.
	move     atomic.Pointer[moves.Move]
	storage  *clusterStorage
	backups  *clusterBackups
	requests pendingRequests
	conns    connPool
	states   keyedStates
	scrapes  *scrapes
	beam     *beamEndpoint  // nil unless this is a server that accepts Beam jobs
	traces   *traces.Tracer // nil: no tracing

	disk diskReports
	// operation is the semaphore of beginOperation, and metaMu serializes updateMeta.
	operation chan struct{}
	metaMu    sync.Mutex

	wg      sync.WaitGroup
	closers []func() error // Close calls them in reverse order
}

// Open opens the listeners and locks the data directory. The caller must then call Run or Close.
func Open(o Options) (_ *Agent, err error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	a := &Agent{o: o, log: o.Log, operation: make(chan struct{}, 1)}
	a.scrapes = newScrapes(a)
	a.states.a = a
	a.conns.dial = a.dialNode
	defer func() {
		if err != nil {
			err = errors.Join(err, a.Close())
		}
	}()
	for _, step := range []func() error{a.openTraces, a.openIdentity, a.openListener, a.openClusterStorage, a.openHTTP, a.openTokens, a.openOutputs,
		a.openExecutors, a.openBackups, a.openStreams, a.openDatabase, a.openRaft, a.openGossip, a.openLink, a.openBeam} {
		if err := step(); err != nil {
			return nil, fmt.Errorf("agent: %w", err)
		}
	}
	return a, nil
}

// Node returns the description that the agent advertises.
func (a *Agent) Node() api.Node { return a.node }

// Registry returns this server's replica of the cluster state, or nil if the agent is not a server.
func (a *Agent) Registry() *registry.Registry {
	if a.raft == nil {
		return nil
	}
	return a.raft.Registry()
}

// Decide commits a command to the Raft log, with by as its optional author. It fails unless this server leads.
func (a *Agent) Decide(ctx context.Context, c registry.Command, by string) (registry.Result, error) {
	if a.raft == nil {
		return registry.Result{}, errors.New("agent: this agent is not a server")
	}
	return a.raft.Apply(ctx, c, by)
}

// Leads reports whether this server believes that it is the leader.
func (a *Agent) Leads() bool {
	if a.raft == nil {
		return false
	}
	_, ok := a.raft.Leading()
	return ok
}

// Serves reports whether this server leads, and has opened the streams and the databases that it is configured for.
func (a *Agent) Serves() bool {
	return a.Leads() && (a.streams == nil || a.streams.open.Load() != nil) && (a.database == nil || a.database.child.Load() != nil)
}

func (a *Agent) onClose(f func() error) { a.closers = append(a.closers, f) }

// Close releases the agent's components in reverse order of opening, so that each outlives its users.
func (a *Agent) Close() error {
	var errs []error
	for i := len(a.closers) - 1; i >= 0; i-- {
		errs = append(errs, a.closers[i]())
	}
	a.closers = nil
	return errors.Join(errs...)
}

// closeListener makes Close close a listener, unless its server has already done so.
func (a *Agent) closeListener(l net.Listener) {
	a.onClose(func() error {
		if err := l.Close(); !errors.Is(err, net.ErrClosed) {
			return err
		}
		return nil
	})
}

func (a *Agent) dir(name string) string { return filepath.Join(a.o.Config.DataDir, name) }

// openIdentity loads the agent's certificate. The node ID is read later, by openExecutors.
func (a *Agent) openIdentity() error {
	c := &a.o.Config
	var err error
	if c.DataDir, err = filepath.Abs(c.DataDir); err != nil { // executors work in other directories
		return err
	}
	if err := os.MkdirAll(c.DataDir, 0o700); err != nil {
		return err
	}
	a.node = api.Node{Name: c.Name, Zone: c.Zone, Server: c.Server.Enabled, Slots: c.Slots, Version: a.o.Version, Tags: c.Tags}
	if f := c.TLS.Files(); f.Given() {
		if a.id, err = certs.Load(f, certs.Options{Reloaded: a.onCertsReloaded()}); err != nil {
			return err
		}
	}
	return nil
}

// openTraces starts to export traces, if a collector is configured.
func (a *Agent) openTraces() (err error) {
	c := &a.o.Config
	a.traces, err = traces.Open(context.Background(), traces.Options{Endpoint: c.Traces.Endpoint, Service: "weir-agent", Instance: c.Name,
		Lookup: os.LookupEnv, Log: a.log})
	a.onClose(func() error {
		if err := a.traces.Close(); err != nil {
			a.log.Warn("cannot export traces", "err", err) // not a failure of the agent
		}
		return nil
	})
	return err
}

// serverTLS and clientTLS return nil if TLS is not configured.
func (a *Agent) serverTLS(allowed ...certs.Role) *tls.Config {
	if a.id == nil {
		return nil
	}
	return a.id.ServerConfig(allowed...)
}

func (a *Agent) clientTLS(allowed ...certs.Role) *tls.Config {
	if a.id == nil {
		return nil
	}
	return a.id.ClientConfig(allowed...)
}

// advertised returns the address at which other hosts reach a listener.
func (a *Agent) advertised(l net.Listener) string {
	_, port, _ := net.SplitHostPort(l.Addr().String())
	host, _, _ := net.SplitHostPort(l.Addr().String())
	return net.JoinHostPort(cmp.Or(a.o.Config.Advertise, host), port)
}

func (a *Agent) openListener() error {
	l, err := a.o.Host.At(a.o.Config.Listen.RPC)
	if err != nil {
		return fmt.Errorf("listen.rpc: %w", err)
	}
	a.listener = l
	a.closeListener(l)
	a.node.RPC = a.advertised(l)
	return nil
}

func (a *Agent) openExecutors() (err error) {
	c := &a.o.Config
	if a.artifacts, err = artifact.Open(artifact.Options{Dir: a.dir("programs"), Budget: int64(c.Limits.Artifacts), MaxSize: int64(c.Limits.Artifact)}); err != nil {
		return err
	}
	a.onClose(a.artifacts.Close)
	o := executor.Options{
		Program: a.o.Program, Artifacts: a.artifacts, Secrets: c.SecretsDir, Log: a.log, Memory: int64(c.Memory), Slots: c.Slots,
		LogFiles: logFiles, LogFile: int64(c.Limits.ExecutorLog) / logFiles,
		Sources:   a.sources,
		Start:     a.o.Host.Start,
		Configure: a.configure,
		Env:       a.executorEnv,
		JobEnv:    a.storage.jobEnv,
	}
	if err := a.isolate(&o); err != nil {
		return err
	}
	a.user = o.User
	o.Dir = a.dir("queries")
	a.queries.open(o)
	o.Dir = a.dir("trials")
	a.validator.open(o)
	a.onClose(a.validator.close)
	o.Dir = a.dir("executors")
	o.KeepFiles = keepFiles
	o.FilesBudget = int64(c.Limits.LocalFiles)
	o.Answer = a.answer
	o.Report = func(x api.AllocStatus) {
		a.scrapes.statusChanged(x)
		a.link.reportSoon()
	}
	if a.executors, err = executor.New(o); err != nil {
		return err
	}
	a.onClose(a.executors.Close)
	// The executor manager has locked its directory, so no other agent uses these files.
	if a.node.ID, err = nodeID(a.dir("node-id"), c.Name); err != nil {
		return err
	}
	a.life, err = nextLife(a.dir("life"))
	return err
}

// logFiles is the number of files through which an executor's log rotates.
const logFiles = 4

// keepFiles is how long local copies of checkpoint files outlive their executor. A task usually restarts within
// seconds, but may have to wait for a free slot.
const keepFiles = 10 * time.Minute

// configure adds the agent's addresses and a certificate to an executor's configuration.
func (a *Agent) configure(x *api.ExecutorConfig) error {
	x.Node = a.node
	x.Listen = a.o.Config.Listen.Executors
	x.Outputs = a.outputs.addr
	x.Traces = a.o.Config.Traces.Endpoint
	if a.id == nil {
		return nil
	}
	ca, pair, err := a.id.Executor(x.Job.Name, string(x.Alloc.ID), executorCertTTL)
	x.CA, x.Cert, x.Key = ca, pair.Cert, pair.Key
	return err
}

// sources returns the other servers, from which programs can be fetched.
func (a *Agent) sources(api.JobSpec) (all []artifact.Source) {
	for _, addr := range a.servers() {
		if addr != a.node.RPC {
			all = append(all, &remoteServer{addr: addr, tls: a.clientTLS(certs.Server), dial: a.o.Host.Dial})
		}
	}
	return all
}

func (a *Agent) openRaft() error {
	c := &a.o.Config
	if !c.Server.Enabled {
		return nil
	}
	at, err := portAbove(a.listener.Addr().String(), c.Listen.RPC)
	if err != nil {
		return err
	}
	l, err := a.o.Host.At(at)
	if err != nil {
		return fmt.Errorf("raft, one port above listen.rpc: %w", err)
	}
	ready := make(chan struct{})
	a.raft, err = raft.Open(raft.Options{
		ID: string(a.node.ID), Listener: l, Dial: a.o.Host.Dial, Advertise: a.advertised(l), Dir: a.dir("raft"), Marker: a.dir("raft-owner"),
		ServerTLS: a.serverTLS(certs.Server), ClientTLS: a.clientTLS(certs.Server), Expect: c.Server.BootstrapExpect,
		Heartbeat: c.ElectionTimeout(), QuorumTimeout: time.Duration(c.Server.QuorumTimeout),
		Registry: registry.New(), Logger: a.log, Now: a.o.Host.Wall,
		Address: func(id string) (string, bool) {
			m, ok := a.member(id)
			return m.Raft, ok && m.Raft != ""
		},
		Lead: func(ctx context.Context, term uint64) {
			<-ready
			a.lead(ctx, term)
		},
	})
	if err != nil {
		return err
	}
	a.onClose(a.raft.Close)
	if c.Server.BootstrapExpect == 0 && !a.raft.Started() {
		a.log.Info("this server is waiting to join a cluster; the first servers of a new cluster need server.bootstrap_expect")
	}
	a.leader = newLeader(a.raft, control.Options{Lease: time.Duration(c.Lease)})
	a.leader.dial = a.o.Host.dial
	if a.o.Host.Wall != nil {
		a.leader.wall = a.o.Host.Wall
	}
	a.leader.log = a.log
	a.leader.version = a.o.Version
	a.leader.open = a.serve
	a.leader.admit = a.admit
	a.leader.unwritable = a.unwritable
	a.leader.rpc = func(id string) string {
		m, _ := a.member(id)
		return m.Node.RPC
	}
	a.scaler = newAutoscaler(a.raft.Registry(), &backend{a}, a.log)
	a.history = newMetricsHistory(a.raft.Registry(), &backend{a}, a.log)
	close(ready)
	return nil
}

// lead runs the scheduler and the leader's background services until ctx ends.
func (a *Agent) lead(ctx context.Context, term uint64) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { a.scaler.run(ctx) })
	wg.Go(func() { a.history.run(ctx) })
	wg.Go(func() { a.collectPrograms(ctx) })
	wg.Go(func() { a.collectCheckpoints(ctx) })
	wg.Go(func() { a.leadStreams(ctx) })
	wg.Go(func() { a.leadDatabase(ctx, term) })
	wg.Go(func() { a.leadMoves(ctx) })
	wg.Go(func() { a.runSchedules(ctx) })
	wg.Go(func() { a.backups.schedule(ctx) })
	a.leader.lead(ctx, term)
}

// portAbove returns addr with the next higher port, or with port 0 if the configured address has port 0.
func portAbove(addr, configured string) (string, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "", err
	}
	if _, p, err := net.SplitHostPort(configured); err == nil && p == "0" {
		return net.JoinHostPort(host, "0"), nil
	}
	n, err := strconv.Atoi(port)
	if err != nil || n >= 1<<16-1 {
		return "", fmt.Errorf("listen.rpc: Raft uses the next port, and there is none above %s", port)
	}
	return net.JoinHostPort(host, strconv.Itoa(n+1)), nil
}

func (a *Agent) openGossip() (err error) {
	c := &a.o.Config
	o := gossip.Options{Meta: gossip.Meta{Node: a.node}, Listen: c.Listen.Gossip, Seeds: c.Join, Transport: a.o.Host.Gossip, Logger: a.log}
	if a.raft != nil {
		o.Meta.Raft = a.raft.Addr()
		o.Meta.Expect = c.Server.BootstrapExpect
		o.Meta.Started = a.raft.Started()
		o.Meta.Level = registry.Level
	}
	if a.streams != nil {
		o.Meta.Streams = a.streams.meta
	}
	o.Meta.Streams.Format = streamlog.Format // It also shows that the executors of this agent can use weir://.
	if a.database != nil {
		o.Meta.Database = a.database.meta
		if c.Server.Enabled {
			o.Meta.Database.KeyChecksum = keyChecksum(a.database.key)
		}
	}
	if c.Advertise != "" {
		if _, port, err := net.SplitHostPort(c.Listen.Gossip); err == nil {
			o.Advertise = net.JoinHostPort(c.Advertise, port)
		}
	}
	if c.Gossip.KeyFile != "" {
		if o.Keys, err = config.GossipKeys(c.Gossip.KeyFile); err != nil {
			return err
		}
	}
	g, err := gossip.Open(o)
	if err != nil {
		return err
	}
	a.gossip.Store(g)
	a.onClose(g.Close)
	return nil
}

func (a *Agent) openLink() (err error) {
	a.link, err = newLink(linkOptions{Node: a.node, Life: a.life, Executors: a.executors, Servers: a.servers, TLS: a.clientTLS(certs.Server), Dial: a.o.Host.Dial, Log: a.log,
		Clock:   a.o.Host.Clock,
		Lease:   lease.Options{Every: time.Duration(a.o.Config.Heartbeat)},
		Outputs: a.jobsWithFiles, Applied: a.ordersApplied, Reported: a.scrapes.reported})
	if err != nil {
		return err
	}
	var answers rpc.Node = nonServer{a}
	if a.leader != nil {
		answers = a.leader
	}
	a.rpc = rpc.NewNodeServer(answers, a.serverTLS(certs.Server, certs.Agent), rpc.Options{})
	return nil
}

// jobsWithFiles returns the jobs that have shuffle outputs or local checkpoint files on this agent.
func (a *Agent) jobsWithFiles() []string {
	all := append(a.outputs.jobs(), a.executors.KeptJobs()...)
	slices.Sort(all)
	return slices.Compact(all)
}

// ordersApplied deletes the files of ended jobs, and protects the programs of local jobs from collection.
func (a *Agent) ordersApplied(o *api.Orders) {
	if len(o.Clear) > 0 { // in the background, because the link must not wait for the disk
		a.executors.Forget(o.Clear)
		a.wg.Go(func() { a.outputs.clear(o.Clear, a.log) })
	}
	if a.raft != nil {
		return // a server retains all programs
	}
	var all []artifact.Hash
	for _, as := range o.Allocs {
		if h, err := artifact.ParseHash(as.Job.Artifact); err == nil {
			all = append(all, h)
		}
	}
	a.artifacts.Want(all)
}

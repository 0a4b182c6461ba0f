package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/health"
	"github.com/weirflow/weir/api/rpc"
	apistreams "github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/test/ports"
)

// operated is a cluster with replicated streams in the test's process.
type operated struct {
	t       *testing.T
	servers []*operatedServer
}

type operatedServer struct {
	*Agent
	client *client.Client
	full   atomic.Bool
	cancel context.CancelFunc
	exited chan struct{}
	err    error // of Run, once exited is closed
}

func (s *operatedServer) stop() {
	s.cancel()
	<-s.exited
}

func startOperated(t *testing.T) *operated {
	t.Parallel()
	c := &operated{t: t}
	for _, name := range []string{"s0", "s1", "s2"} {
		c.servers = append(c.servers, c.start(c.configure(name)))
	}
	c.awaitHealth(3, 1)
	return c
}

func (c *operated) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *operated) configure(name string) config.Config {
	const anyPort = "127.0.0.1:0"
	first, reservation, err := ports.Reserve("127.0.0.1")
	c.must(err)
	c.t.Cleanup(func() { c.must(reservation.Close()) })
	o := config.Default()
	o.Name = name
	o.DataDir = c.t.TempDir()
	o.Slots = 2
	o.Listen = config.Listen{RPC: net.JoinHostPort("127.0.0.1", fmt.Sprint(first)), Gossip: anyPort, HTTP: anyPort, Kafka: anyPort, Executors: "127.0.0.1"}
	o.Server = config.Server{Enabled: true, BootstrapExpect: 3}
	o.Streams.Storage = config.StorageReplicated
	o.Streams.MinFree = 0
	return o
}

func (c *operated) start(settings config.Config) *operatedServer {
	settings.Join = nil
	for _, other := range c.servers {
		settings.Join = append(settings.Join, other.gossip.Load().Addr())
	}
	program, err := os.Executable()
	c.must(err)
	s := &operatedServer{exited: make(chan struct{})}
	o := Options{Config: settings, Version: "0.1.0", Program: program, Log: slog.New(slog.NewTextHandler(newTestLog(c.t), nil)).With("agent", settings.Name)}
	o.testing.diskCheckEvery = 20 * time.Millisecond
	o.Host.CheckDisk = func() error {
		if s.full.Load() {
			return syscall.ENOSPC
		}
		return nil
	}
	s.Agent, err = Open(o)
	c.must(err)
	ctx, cancel := context.WithCancel(c.t.Context())
	s.cancel = cancel
	go func() {
		defer close(s.exited)
		s.err = s.Run(ctx)
	}()
	c.t.Cleanup(s.stop)
	s.client, err = client.New(client.Config{Addresses: []string{s.node.HTTP}})
	c.must(err)
	return s
}

// stopFirst stops the server that has run longest, and returns its configuration.
func (c *operated) stopFirst() config.Config {
	s := c.servers[0]
	c.servers = c.servers[1:]
	s.stop()
	return s.o.Config
}

func (c *operated) eventually(check func(*client.Client) error) {
	c.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; <-time.After(50 * time.Millisecond) {
		if err := check(c.servers[0].client); err == nil || time.Now().After(deadline) {
			c.must(err)
			return
		}
	}
}

func (c *operated) awaitStatus(want func(health.Cluster) bool) {
	c.t.Helper()
	c.eventually(func(cl *client.Client) error {
		h, err := cl.ClusterHealth(c.t.Context())
		if err == nil && !want(h) {
			return fmt.Errorf("the status is %+v", h)
		}
		return err
	})
}

func (c *operated) awaitHealth(voters, tolerance int) {
	c.t.Helper()
	c.awaitStatus(func(h health.Cluster) bool {
		return h.Voters == voters && h.VoterTolerance == tolerance && *h.ReplicaTolerance == tolerance
	})
}

func (c *operated) awaitNode(s *operatedServer, role health.Role, problem string) {
	c.t.Helper()
	c.awaitStatus(func(h health.Cluster) bool {
		return slices.ContainsFunc(h.Nodes, func(n health.Node) bool {
			return n.ID == s.node.ID && n.Role == role && strings.Contains(n.Problem, problem)
		})
	})
}

func (c *operated) lead(s *operatedServer) {
	c.t.Helper()
	c.eventually(func(cl *client.Client) error {
		_, err := cl.MoveLeader(c.t.Context(), api.NodeID(s.node.Name))
		if err == nil && !s.Leads() {
			return errors.New("the server does not lead")
		}
		return err
	})
}

func (c *operated) awaitRejection(s *operatedServer, reason string) {
	c.t.Helper()
	select {
	case <-s.exited:
	case <-time.After(time.Minute):
		c.t.Fatalf("%s was not rejected", s.node.Name)
	}
	if rejection, ok := errors.AsType[*rpc.Rejection](s.err); !ok || !strings.Contains(rejection.Reason, reason) {
		c.t.Fatalf("%s has exited with %v, want %q", s.node.Name, s.err, reason)
	}
}

// produce writes a record, and returns a function that checks that it still exists.
func (c *operated) produce() (check func()) {
	ctx := c.t.Context()
	c.eventually(func(cl *client.Client) error {
		_, _ = cl.CreateStream(ctx, "t", apistreams.Spec{}) // An earlier attempt may have created it.
		_, err := cl.Produce(ctx, "t", apistreams.Produce{Records: []apistreams.Record{{Value: new("kept")}}})
		return err
	})
	return func() {
		c.eventually(func(cl *client.Client) error {
			got, err := cl.Fetch(ctx, "t", apistreams.Fetch{From: []apistreams.Position{{}}})
			if err == nil && (len(got.Records) == 0 || *got.Records[0].Value != "kept") {
				return fmt.Errorf("fetched %+v", got)
			}
			return err
		})
	}
}

func TestRemoveAndRejectServers(t *testing.T) {
	c := startOperated(t)
	check := c.produce()
	dead := c.stopFirst()
	c.awaitHealth(3, 0)
	c.eventually(func(cl *client.Client) error {
		_, err := cl.RemoveNode(t.Context(), "s0", false)
		return err
	})
	c.awaitHealth(2, 0)

	wrong := c.configure("wrong")
	wrong.Streams.Storage = config.StorageLocal
	wrong.Listen.Kafka = ""
	misconfigured := c.start(wrong)
	c.awaitRejection(c.start(dead), "s0 was removed")
	c.awaitRejection(misconfigured, "in streams.storage")
	c.awaitNode(misconfigured, health.Rejected, "streams.storage")

	c.start(c.configure("s3"))
	c.awaitHealth(3, 1) // long before streams.repair_delay
	check()
	c.eventually(func(cl *client.Client) error {
		nodes, nodesErr := cl.Nodes(t.Context(), client.Page{}, client.Wait{})
		members, err := cl.Members(t.Context(), client.Page{})
		if len(nodes.Items) != 3 || len(members.Items) != 3 {
			return errors.Join(nodesErr, err, fmt.Errorf("the nodes are %+v, and the members %+v", nodes, members))
		}
		return nil
	})
}

func TestEachServerReturnsWithAnEmptyDisk(t *testing.T) {
	c := startOperated(t)
	check := c.produce()
	for range 3 {
		settings := c.stopFirst()
		settings.DataDir = t.TempDir()
		s := c.start(settings)
		c.servers = append(c.servers, s)
		c.awaitStatus(func(h health.Cluster) bool {
			return h.Voters == 3 && h.Tolerance == 1 && slices.ContainsFunc(h.Nodes, func(n health.Node) bool { return n.ID == s.node.ID })
		})
	}
	check()
}

func TestUnwritableOrDrainedLeaderResigns(t *testing.T) {
	c := startOperated(t)
	job := api.JobSpec{Name: "clicks", Parallelism: 1, State: t.TempDir(), Submitted: time.Now().UnixMicro()}
	decide(t, &registry.SubmitJob{Spec: job, Request: "1"}, c.servers[0].Agent, c.servers[1].Agent, c.servers[2].Agent)
	v := await(t, c.servers[0].Agent, "the job runs", func(v *registry.View) bool { return running(v, "clicks") })
	host := c.servers[slices.IndexFunc(c.servers, func(s *operatedServer) bool { return s.node.ID == v.AllocsOf("clicks")[0].Alloc.Node })]
	c.lead(host)

	host.full.Store(true)
	c.awaitNode(host, health.Voter, "is full")
	await(t, host.Agent, "the job has moved", func(v *registry.View) bool { return running(v, "clicks") && v.Used(host.node.ID) == 0 })
	c.eventually(func(*client.Client) error {
		if n, _ := (&backend{host.Agent}).Node(t.Context(), host.node.ID); n.Status != health.NodeUnwritable {
			return fmt.Errorf("the node is %s", n.Status)
		}
		return nil
	})

	host.full.Store(false)
	c.awaitHealth(3, 1)
	c.lead(host)
	c.eventually(func(cl *client.Client) error {
		_, err := cl.Drain(t.Context(), host.node.ID, 0)
		return err
	})
	c.awaitNode(host, health.Voter, "")
}

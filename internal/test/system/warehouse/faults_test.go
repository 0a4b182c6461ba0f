//go:build integration

package warehouse

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/test/kit/netns"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// fault disturbs a server, and returns when it has ended the disturbance.
type fault struct {
	name   string
	inject func(*faultRun, *localcluster.Node)
}

var basicFaults = []fault{
	{"kill", (*faultRun).kill},
	{"pause", (*faultRun).pause},
	{"partition", (*faultRun).isolate},
	{"planned switch", (*faultRun).switchOver},
}

var allFaults = append([]fault{
	{"kill of the child processes", (*faultRun).killChildren},
	{"kill of all agents", (*faultRun).killAll},
	{"kill during a takeover", (*faultRun).killSuccessor},
	{"pause of the agent alone", (*faultRun).pauseAgent},
	{"one-way partition", (*faultRun).deafen},
	{"partition from one server", (*faultRun).cutLink},
	{"packet loss", (*faultRun).losePackets},
	{"restart", (*faultRun).restart},
	{"loss of the disk", (*faultRun).replaceDisk},
}, basicFaults...)

// TestFaults runs WEIR_VIEW_RUNS schedules, beginning with the seed WEIR_VIEW_SEED. By default, it runs seed 0, which
// injects each of the basic faults into the leader, and restores one backup.
func TestFaults(t *testing.T) {
	first, _ := strconv.ParseUint(os.Getenv("WEIR_VIEW_SEED"), 10, 64)
	runs, _ := strconv.ParseUint(os.Getenv("WEIR_VIEW_RUNS"), 10, 64)
	for seed := first; seed < first+max(runs, 1); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { runFaults(t, seed) })
	}
}

// faultRun is a workload on three servers and a worker, each in its own network namespace.
type faultRun struct {
	*workload
	network   *netns.Net
	random    *rand.Rand
	backupDir string
	backups   []takenBackup
}

func runFaults(t *testing.T, seed uint64) {
	network, err := netns.Open("wwh", 4, seed)
	if errors.Is(err, netns.ErrUnsupported) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := network.Close(); err != nil {
			t.Error(err)
		}
	})
	o := selfContained(t, 3)
	o.Workers = 1
	o.Host = func(node int) string { return network.Addr(node + 1) }
	o.Wrap = func(node int) []string { return network.Wrap(node + 1) }
	c := start(t, o)
	c.awaitRedundancy()
	r := &faultRun{workload: c.startWorkload(), network: network, random: rand.New(rand.NewPCG(seed, 0)), backupDir: t.TempDir()}
	r.awaitProgress(c.Nodes())
	if seed == 0 {
		for i, f := range basicFaults {
			r.round(f, c.leader(), i == len(basicFaults)-1)
		}
	} else {
		for i, chosen := range r.random.Perm(len(allFaults))[:8] {
			victim := c.leader()
			if r.random.IntN(3) == 0 {
				victim = r.another(victim)
			}
			r.round(allFaults[chosen], victim, i%3 == 1)
		}
	}
	r.finish()
	c.must(c.Close())
	for i, b := range r.backups {
		servers := []int{1, 3, 5}[(int(seed%3)+i)%3]
		t.Run(fmt.Sprintf("backup %d on %d servers", i, servers), func(t *testing.T) { r.checkRestore(t, b, servers) })
	}
	c.must(checkLinearizable(r.accesses))
}

// round injects a fault, and waits until the cluster has recovered. A backup begins shortly before or after the fault.
func (r *faultRun) round(f fault, victim *localcluster.Node, backUp bool) {
	var background sync.WaitGroup
	r.t.Cleanup(background.Wait)
	if backUp {
		delay := r.upTo(time.Second)
		incremental := r.random.IntN(3) > 0
		background.Go(func() {
			<-time.After(delay)
			b, err := r.backUp(incremental)
			if err != nil {
				r.t.Error(err)
				return
			}
			r.backups = append(r.backups, b)
		})
	}
	r.linger(time.Second)
	r.logf("%s: %s, while %s leads", f.name, victim.Name, r.leader().Name)
	f.inject(r, victim)
	r.logf("the fault has ended")
	r.awaitRedundancy()
	r.awaitProgress(r.Nodes())
	background.Wait()
}

func (r *faultRun) upTo(limit time.Duration) time.Duration {
	return time.Duration(r.random.Int64N(int64(limit)))
}

// linger lets a random time pass. No check depends on what happens meanwhile.
func (r *faultRun) linger(limit time.Duration) { r.must(retry.Sleep(r.ctx, r.upTo(limit))) }

func (r *faultRun) another(n *localcluster.Node) *localcluster.Node {
	return r.Servers()[(n.Index()+1+r.random.IntN(2))%3]
}

func hostOf(n *localcluster.Node) []int { return []int{n.Index() + 1} }

func (r *faultRun) signal(processes []int, s syscall.Signal) {
	for _, pid := range processes {
		if err := syscall.Kill(pid, s); !errors.Is(err, syscall.ESRCH) {
			r.must(err)
		}
	}
}

func (r *faultRun) kill(n *localcluster.Node) {
	r.must(n.Crash())
	r.awaitProgress(r.except(n))
	r.must(n.Start(r.ctx))
}

func (r *faultRun) killChildren(n *localcluster.Node) { r.signal(n.Children(), syscall.SIGKILL) }

func (r *faultRun) killAll(*localcluster.Node) {
	for _, n := range r.Nodes() {
		r.must(n.Crash())
	}
	for _, n := range r.Nodes() {
		r.must(n.Start(r.ctx))
	}
}

func (r *faultRun) killSuccessor(n *localcluster.Node) {
	r.must(n.Crash())
	successor := r.leader()
	r.linger(500 * time.Millisecond)
	r.must(n.Start(r.ctx))
	r.kill(successor)
}

func (r *faultRun) restart(n *localcluster.Node) {
	r.must(n.Stop(r.ctx))
	r.must(n.Start(r.ctx))
}

func (r *faultRun) replaceDisk(n *localcluster.Node) {
	r.loseDisk(n)
	r.linger(3 * time.Second)
	r.must(n.Start(r.ctx))
}

func (r *faultRun) pause(n *localcluster.Node) { r.freeze(n, n.Children()) }

func (r *faultRun) pauseAgent(n *localcluster.Node) { r.freeze(n, nil) }

func (r *faultRun) freeze(n *localcluster.Node, children []int) {
	processes := append(children, n.PID())
	r.leaveBehind(n, func() { r.signal(processes, syscall.SIGSTOP) }, func() { r.signal(processes, syscall.SIGCONT) })
}

// isolate cuts a server off from the other agents. Clients still reach it.
func (r *faultRun) isolate(n *localcluster.Node) {
	r.leaveBehind(n, func() { r.network.Set(netns.Rule{From: hostOf(n), Loss: 1}, netns.Rule{To: hostOf(n), Loss: 1}) }, r.heal)
}

func (r *faultRun) deafen(n *localcluster.Node) {
	r.leaveBehind(n, func() { r.network.Set(netns.Rule{To: hostOf(n), Loss: 1}) }, r.heal)
}

func (r *faultRun) cutLink(n *localcluster.Node) {
	other := hostOf(r.another(n))
	r.network.Set(netns.Rule{From: hostOf(n), To: other, Loss: 1}, netns.Rule{From: other, To: hostOf(n), Loss: 1})
	r.linger(8 * time.Second)
	r.heal()
}

func (r *faultRun) losePackets(n *localcluster.Node) {
	r.network.Set(netns.Rule{From: hostOf(n), Loss: 0.1, Jitter: 200 * time.Millisecond})
	r.linger(8 * time.Second)
	r.heal()
}

func (r *faultRun) heal() { r.network.Set() }

// probe opens a session that has prepared its read.
func (r *faultRun) probe(n *localcluster.Node, role token.Role) clientSession {
	s := clientSession{name: "probe " + clientName(n, role)}
	r.eventually(func() error {
		conn, err := pgx.Connect(r.ctx, n.DatabaseURL(role))
		if err != nil {
			return err
		}
		r.t.Cleanup(func() { _ = conn.Close(context.Background()) })
		s.Conn = conn
		return r.readRegisters(r.ctx, s, "registers")
	})
	return s
}

// leaveBehind keeps a server away until the others have committed further writes. The workload's sessions on that server
// are blocked in earlier requests by then, so sessions that were idle invite it to answer with stale values.
func (r *faultRun) leaveBehind(n *localcluster.Node, begin, end func()) {
	probes := []clientSession{r.probe(n, token.Data), r.probe(n, token.Submit)}
	var reads sync.WaitGroup
	defer reads.Wait()
	begin()
	defer end()
	r.awaitProgress(r.except(n))
	for _, s := range probes {
		reads.Go(func() {
			ctx, cancel := context.WithTimeout(r.ctx, requestTimeout)
			defer cancel()
			_ = r.readRegisters(ctx, s, "registers") // An error is a correct answer.
		})
	}
	r.linger(300 * time.Millisecond)
}

// switchOver moves the leadership to a server, or away from it if it leads. No read-only session on a server may notice.
func (r *faultRun) switchOver(n *localcluster.Node) {
	other := r.another(n)
	if n == r.leader() {
		n = other
	}
	var readers sync.WaitGroup
	defer readers.Wait()
	stop, cancel := context.WithCancel(r.ctx)
	defer cancel()
	for _, server := range r.Servers() {
		s := r.probe(server, token.Data)
		readers.Go(func() {
			for retry.Sleep(stop, thinkTime/4) == nil {
				if err := r.readRegisters(r.ctx, s, "register_sums"); err != nil {
					r.t.Errorf("%s has failed during a planned switch: %v", s.name, err)
					return
				}
			}
		})
	}
	r.moveLeader(n)
	r.awaitProgress(r.Nodes())
}

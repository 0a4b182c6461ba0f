package replica

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/streamlog/internal/simulation"
	"github.com/weirflow/weir/streamlog/journal"
)

// hardware has the disks and the network of a simulation.
type hardware struct {
	*simulation.Scheduler
	t        *testing.T
	machines []*machine
	// lossy is the inverse of the probability of each network fault, or 0.
	lossy int
	// blocked selects requests that never arrive.
	blocked func(*request) bool
}

// world is a simulation as one shard sees it.
type world struct {
	*hardware
	shard   int
	catalog Contents
	// registry is nil for the root.
	registry *registry.Registry
	// synced counts the successful appends by fragment and position.
	synced map[[2]uint64]int
	// recovered is the latest epoch whose leader has recovered the files.
	recovered uint64
}

type machine struct {
	Node
	files *vfs.MemFS
	disk  *Disk
	// tear cuts the power during the next write, and kill ends the process between the next write and its sync.
	silent, full, tear, kill bool
}

func newWorld(t *testing.T, s *simulation.Scheduler, nodes int) *world {
	w := &world{catalog: Contents{ID: "catalog", Fragments: map[uint64][]byte{}}}
	w.hardware = &hardware{Scheduler: s, t: t, blocked: func(*request) bool { return false }}
	w.synced = map[[2]uint64]int{}
	for i := range nodes {
		m := &machine{Node: Node{ID: fmt.Sprint(i), Name: fmt.Sprint(i), Zone: fmt.Sprint(i % 3), Writes: s.Chance(2)}}
		w.machines = append(w.machines, m)
		w.boot(m, vfs.NewCrashableMem())
	}
	return w
}

func (w *world) must(err error) bool {
	w.t.Helper()
	if err != nil && !w.t.Failed() {
		w.t.Errorf("VIOLATION at %s: %v", w.Now, err)
	}
	return err == nil
}

func (w *world) machine(id string) *machine { return w.machines[id[0]-'0'] }

func (w *world) boot(m *machine, files *vfs.MemFS) {
	if m.disk != nil {
		w.must(m.disk.Close())
	}
	var err error
	m.files = files
	m.disk, err = OpenDisk(errorfs.Wrap(files, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if m.full && op.Kind == errorfs.OpFileWriteAt {
			return syscall.ENOSPC
		}
		return nil
	})), "/r", m.ID)
	w.must(err)
}

func (w *world) cutPower(m *machine) { w.boot(m, m.files.CrashClone(vfs.CrashCloneCfg{})) }

func (w *world) path(id uint64) string {
	if w.shard == rootShard {
		return "/r/" + replicaName(id)
	}
	return fmt.Sprintf("/r/shard-%d/%s", w.shard, replicaName(id))
}

func (w *world) replicasOn(m *machine) int {
	dir := shardDir{dir: journal.Dir{FS: m.files, Path: m.files.PathDir(w.path(0))}}
	list, _ := dir.sizes()
	return len(list) / 16
}

// contents returns the bytes of a replica, or nil.
func (w *world) contents(m *machine, id uint64) []byte {
	f, err := m.files.Open(w.path(id))
	if err != nil {
		return nil
	}
	defer f.Close()
	data, _ := io.ReadAll(f)
	return data
}

func (w *world) overwrite(m *machine, id uint64, at int, data []byte, sync bool) {
	f, err := m.files.OpenReadWrite(w.path(id), vfs.WriteCategoryUnspecified)
	w.must(err)
	_, err = f.WriteAt(data, int64(at))
	if sync {
		w.must(f.Sync())
	}
	w.must(errors.Join(err, f.Close()))
}

func (w *world) execute(m *machine, r *request) reply {
	if stored := w.contents(m, r.Fragment); (m.tear || m.kill) && r.Op == opAppend && stored != nil && r.Epoch == m.disk.mu.shards[w.shard].fence.epoch && int64(len(stored)) == r.Position-r.Start {
		if m.tear {
			w.overwrite(m, r.Fragment, len(stored), r.data[:w.IntN(len(r.data))], true)
			w.cutPower(m)
		} else {
			w.overwrite(m, r.Fragment, len(stored), bytes.Clone(r.data), false)
			w.boot(m, m.files)
		}
		m.tear, m.kill = false, false
		return reply{err: io.EOF}
	}
	out := m.disk.handle(r)
	if r.Op == opAppend && out.err == nil {
		w.synced[[2]uint64{r.Fragment, uint64(r.Position)}]++
	}
	return out
}

func (w *world) fault() bool { return w.lossy > 0 && w.Chance(w.lossy) }

func (w *world) latency() time.Duration {
	if w.fault() {
		return w.UpTo(5 * time.Minute)
	}
	return w.UpTo(20 * time.Millisecond)
}

// transmit calls done once. A request may still be executed after it has timed out.
func (w *world) transmit(r *request, done func(reply)) {
	m, sent, answered := w.machine(r.Node), *r, false
	disk := m.disk // a connection does not outlive its process
	sent.data, sent.into = bytes.Clone(r.data), nil
	answer := func(out reply) {
		out.request = r
		if !answered {
			answered, out.data = true, append(r.into[:0], out.data...)
			done(out)
		}
	}
	timeout := r.Op.timeout()
	if w.Chance(2) {
		timeout *= 10 // the request has waited in a queue, so its sender has given up before
	}
	w.After(timeout, func() { answer(reply{err: context.DeadlineExceeded}) })
	w.After(w.latency(), func() {
		switch {
		case m.silent || w.blocked(r):
		case m.Down || m.disk != disk || w.fault():
			answer(reply{err: syscall.ECONNRESET})
		default:
			out := w.execute(m, &sent)
			w.After(w.latency(), func() { answer(out) })
		}
	})
}

func (w *world) fragments() (all []fragment) {
	for _, id := range slices.Sorted(maps.Keys(w.catalog.Fragments)) {
		f := fragment{id: id}
		w.must(json.Unmarshal(w.catalog.Fragments[id], &f))
		all = append(all, f)
	}
	return all
}

// intactReplicas counts the replicas of a closed fragment that would survive a power failure.
func (w *world) intactReplicas(f fragment) (n int) {
	for _, node := range f.Nodes {
		durable := machine{files: w.machine(node).files.CrashClone(vfs.CrashCloneCfg{})}
		if data := w.contents(&durable, f.id); int64(len(data)) >= f.End-f.Start && walk(data[:f.End-f.Start], f.Start, nil) == nil {
			n++
		}
	}
	return n
}

func (w *world) apply(c Change) error {
	if c.Epoch != w.catalog.Epoch {
		return errors.New("a later epoch has started")
	}
	w.catalog.Last = max(w.catalog.Last, c.Last)
	maps.Copy(w.catalog.Fragments, c.Add)
	for id, record := range c.Replace {
		if w.catalog.Fragments[id] != nil {
			w.catalog.Fragments[id] = record
		}
	}
	for _, id := range c.Delete {
		delete(w.catalog.Fragments, id)
	}
	return nil
}

// process is a leader in a world. A dead one sends nothing.
type process struct {
	*leader
	world *world
	dead  bool
	// forwarded counts the changes that have been sent to the registry, one at a time.
	forwarded  uint64
	forwarding bool
}

func (w *world) claim() *process {
	w.catalog.Epoch++
	if w.registry != nil {
		w.must(w.propose(&registry.ClaimShard{Shard: w.shard, Owner: "owner"}))
	}
	p := &process{world: w}
	o := Options{Shard: w.shard, Self: fmt.Sprint(w.IntN(len(w.machines))), RepairDelay: 3 * time.Second, Log: slog.New(slog.DiscardHandler)}
	p.leader = &leader{o: o, random: w.Uint64N, resign: func(error) {}, wake: func() {}}
	w.must(p.load(w.catalog))
	p.watchNodes()
	return p
}

func (p *process) watchNodes() {
	var nodes []Node
	for _, m := range p.world.machines {
		nodes = append(nodes, m.Node)
	}
	p.setNodes(nodes)
}

func (p *process) newPort() port {
	return &simulatedPort{process: p, queued: map[replicaID][]*request{}, resume: func() {}}
}

type simulatedPort struct {
	*process
	replies []reply
	resume  func()
	// queued has the unanswered appends to each replica. After a failure, it begins with nil.
	queued map[replicaID][]*request
}

func (p *simulatedPort) deliver(r reply) {
	p.replies = append(p.replies, r)
	p.world.After(0, p.resume)
}

func (p *simulatedPort) transmit(r *request, done func(reply)) {
	if p.dead {
		p.world.After(0, func() { done(reply{request: r, err: journal.ErrFenced}) })
		return
	}
	p.world.transmit(r, done)
}

func (p *simulatedPort) send(r *request) {
	id := replicaID{r.Fragment, r.Node}
	if r.Op != opAppend {
		p.transmit(r, p.deliver)
	} else if p.queued[id] = append(p.queued[id], r); len(p.queued[id]) == 1 {
		p.sendQueued(id)
	}
}

func (p *simulatedPort) sendQueued(id replicaID) {
	p.transmit(p.queued[id][0], func(r reply) {
		p.deliver(r)
		if r.err != nil {
			p.queued[id][0] = nil
		} else if p.queued[id] = p.queued[id][1:]; len(p.queued[id]) > 0 {
			p.sendQueued(id)
		}
	})
}

func (p *simulatedPort) receive(wait time.Duration) (r reply, ok bool) {
	if len(p.replies) == 0 && wait > 0 {
		p.world.Wait(func(resume func()) {
			p.resume = resume
			p.world.After(wait, resume)
		})
	}
	if ok = len(p.replies) > 0; ok {
		r, p.replies = p.replies[0], p.replies[1:]
	}
	return r, ok
}

func (p *simulatedPort) call(r *request) (out reply) {
	p.world.Wait(func(resume func()) { p.transmit(r, func(r reply) { out = r; resume() }) })
	return out
}

func (p *simulatedPort) commit(c Change) error {
	w := p.world
	if p.dead {
		return context.Canceled
	}
	if w.registry != nil {
		return p.forward(c)
	}
	if w.fault() {
		w.After(w.latency(), func() { _ = w.apply(c) })
		return errors.New("the outcome is unknown")
	}
	w.Sleep(w.latency())
	defer w.Sleep(w.latency())
	return w.apply(c)
}

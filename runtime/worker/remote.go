package worker

import (
	"fmt"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/shuffle/wire"
)

// remote holds the connections of an attempt's exchanges to other processes. The zero value is for an attempt that runs
// entirely in this process.
type remote struct {
	local     map[flow.TaskID]bool   // nil: all tasks are local
	addresses map[flow.TaskID]string // the addresses of all tasks
	closers   []func()               // called when the attempt ends
}

// setPlacement records where an attempt's tasks run. The tasks of this deployment are local, whatever their address.
func (r *remote) setPlacement(d *api.Deploy) {
	if len(d.Places) == 0 {
		return
	}
	r.local = map[flow.TaskID]bool{}
	r.addresses = map[flow.TaskID]string{}
	for _, t := range d.Tasks {
		r.local[taskID(t)] = true
	}
	for _, p := range d.Places {
		r.addresses[taskID(p.Task)] = p.Data
	}
}

// isLocal reports whether a task runs in this process.
func (r *remote) isLocal(id flow.TaskID) bool { return r.local == nil || r.local[id] }

// close closes all remote ends.
func (r *remote) close() {
	for _, f := range r.closers {
		f()
	}
	r.closers = nil
}

// endpoint returns the transport for remote partitions.
func (b *builder) endpoint() (*wire.Endpoint, error) {
	if e := b.w.opt.Endpoint; e != nil {
		return e, nil
	}
	return nil, fmt.Errorf("tasks of the attempt run in other processes, and this one has no endpoint to exchange records with them")
}

func (b *builder) partition(edge flow.EdgeID, from, to int) wire.PartitionID {
	return wire.PartitionID{Job: string(b.job), Attempt: uint64(b.attempt), Edge: edge, From: from, To: to}
}

// attach connects a gate to its producers in other processes. senders has one entry for each producer.
func (b *builder) attach(e operator.Edge, in graph.ChainInput, subtask int, senders []shuffle.Sender, opt operator.EdgeOptions) error {
	for i, s := range senders {
		from := flow.TaskID{Chain: in.FromChain, Subtask: i}
		if in.Exchange.Kind == graph.Forward {
			from.Subtask = subtask
		}
		if b.remote.isLocal(from) {
			continue
		}
		at, err := b.endpoint()
		if err != nil {
			return fmt.Errorf("input from task %s: %w", from, err)
		}
		detach, err := e.AttachRemote(at, b.partition(in.Edge, from.Subtask, subtask), s, opt)
		if err != nil {
			return fmt.Errorf("input from task %s: %w", from, err)
		}
		b.remote.closers = append(b.remote.closers, detach)
	}
	return nil
}

// remoteSender creates a local task's sender to a consumer in another process.
func (b *builder) remoteSender(e operator.Edge, out graph.ChainOutput, subtask int, to flow.TaskID) (shuffle.Sender, error) {
	at, err := b.endpoint()
	if err != nil {
		return nil, fmt.Errorf("output to task %s: %w", to, err)
	}
	peer := b.remote.addresses[to]
	if peer == "" {
		return nil, fmt.Errorf("output to task %s: the deployment has no address for it", to)
	}
	s, err := e.NewRemoteSender(at, peer, b.partition(out.Edge, subtask, to.Subtask), b.options(subtask))
	if err != nil {
		return nil, fmt.Errorf("output to task %s: %w", to, err)
	}
	b.remote.closers = append(b.remote.closers, s.Close)
	return s, nil
}

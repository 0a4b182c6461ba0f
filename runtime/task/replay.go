package task

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/shuffle"
)

// replay holds the restored in-flight records of one channel.
type replay struct {
	from checkpoint.Channel
	node *node // the operator that receives them
	shuffle.Replayer
}

// openReplays loads the restored in-flight records, which precede all other input. It checks that they can be decoded
// as the current record type before the task starts.
func (t *Task) openReplays() error {
	if t.cfg.Restore == nil {
		return nil
	}
	files := map[string][]byte{} // by blob, because many channels share a file
	for i := range t.cfg.Restore.Channels {
		in := &t.cfg.Restore.Channels[i]
		if in.Channel.Records == 0 {
			continue
		}
		r, err := t.openReplay(in, files)
		if err != nil {
			if isCancellation(err) {
				return err
			}
			domain := flow.DomainUser // the record type has changed incompatibly
			if errors.Is(err, shuffle.ErrCorrupt) || errors.Is(err, errNoRecords) {
				domain = flow.DomainExternal
			}
			return t.failed(&flow.Failure{Domain: domain, Cause: err,
				Message: fmt.Sprintf("in-flight records for %s in checkpoint %d: %v", in.Channel.Edge(), t.cfg.Restore.Epoch, err)})
		}
		t.replays = append(t.replays, r)
	}
	return nil
}

// errNoRecords marks a storage error while reading in-flight records.
var errNoRecords = errors.New("they cannot be read from storage")

func (t *Task) openReplay(in *checkpoint.InFlight, files map[string][]byte) (*replay, error) {
	data, ok := files[in.File.Blob]
	if !ok {
		var err error
		if data, err = t.readFile(in.File); err != nil {
			return nil, fmt.Errorf("%w: %w", errNoRecords, err)
		}
		files[in.File.Blob] = data
	}
	at, n := in.Channel.Offset, in.Channel.Length
	if at < 0 || n < 0 || at+n > int64(len(data)) {
		return nil, fmt.Errorf("%w: bytes %d to %d of a file of %d", shuffle.ErrCorrupt, at, at+n, len(data))
	}
	var keep func(flow.Hash) bool
	if in.Filter {
		groups := t.nodes[0].ctx.KeyGroups
		of := t.cfg.MaxParallelism
		keep = func(h flow.Hash) bool { return groups.Contains(flow.KeyGroupOf(h, of)) }
	}
	return t.replayTo(in.Channel, data[at:at+n:at+n], keep)
}

// replayTo finds the receiver of in-flight records. A gate delivers them to the head. An operator that is now chained
// to its producer receives them as if that producer had emitted them.
func (t *Task) replayTo(c checkpoint.Channel, data []byte, keep func(flow.Hash) bool) (*replay, error) {
	for _, n := range t.nodes {
		if string(n.spec.ID) != c.To {
			continue
		}
		if n == t.nodes[0] {
			if g := t.gateFor(&c); g != nil {
				r, err := g.Gate.Replay(data, keep)
				return &replay{c, n, r}, err
			}
			break
		}
		for _, l := range t.cfg.Chain.Links {
			if l.To != n.spec.ID || l.Port != flow.Port(c.Port) {
				continue
			}
			from := t.nodes[slices.IndexFunc(t.nodes, func(n *node) bool { return n.spec.ID == l.From })]
			e, ok := from.spec.Outputs[l.Output].Impl.(operator.Edge)
			if !ok {
				return nil, fmt.Errorf("output %d of %s has no record type in this process; its implementation is %T", l.Output, from.spec, from.spec.Outputs[l.Output].Impl)
			}
			r, err := e.NewReplay(n.op.Inlet(l.Port), data, keep, operator.EdgeOptions{Hashes: t.cfg.Hashes})
			return &replay{c, n, r}, err
		}
	}
	return nil, fmt.Errorf("the operator has no input port %d here", c.Port)
}

// gateFor returns the gate of a channel's edge or, if the program has changed, another gate of the same port.
func (t *Task) gateFor(c *checkpoint.Channel) (other *gate) {
	for i := range t.gates {
		g := &t.gates[i]
		switch {
		case g.Port != flow.Port(c.Port):
		case g.Edge.Index == c.Index:
			return g
		case other == nil:
			other = g
		}
	}
	return other
}

func (t *Task) readFile(f checkpoint.File) ([]byte, error) {
	if t.cfg.Files == nil {
		return nil, errors.New("there is no storage")
	}
	r, err := t.cfg.Files([]checkpoint.File{f}).Open(t.ctx, f.Name)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(r)
	if err := errors.Join(err, r.Close()); err != nil {
		return nil, fmt.Errorf("%s: %w", f.Name, err)
	}
	return data, nil
}

// stepReplay processes the next batch of restored in-flight records.
func (t *Task) stepReplay() (bool, error) {
	r := t.replays[0]
	t.enter(r.node)
	_, ok, err := r.Next()
	if err != nil {
		return true, t.failed(err)
	}
	if ok {
		return true, t.stateErr()
	}
	n := r.Count()
	t.replayed = append(t.replayed, checkpoint.Entry{Account: checkpoint.AccountReplayed, Operator: r.from.To, Port: r.from.Port,
		Index: r.from.Index, Producer: r.from.Producer, Consumer: t.cfg.ID.Subtask, Records: n.Records, Sum: checkpoint.Sum(n.Sum)})
	t.replays[0] = nil
	t.replays = t.replays[1:]
	return true, t.runDeferred()
}

// write writes the records to a file of the snapshot.
func (f *inFlight) write(ctx context.Context, to SnapshotFiles) error {
	w, err := to.Create(inFlightFile)
	if err != nil {
		return fmt.Errorf("in-flight records: %w", err)
	}
	for _, s := range f.sections {
		if err == nil {
			err = context.Cause(ctx)
		}
		if err == nil {
			_, err = w.Write(s)
		}
	}
	if err = errors.Join(err, w.Close()); err != nil {
		return fmt.Errorf("in-flight records: %w", err)
	}
	return nil
}

// inFlightFile is the name of that file within the snapshot.
const inFlightFile = "inflight"

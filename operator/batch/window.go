package batch

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/window"
	"github.com/weirflow/weir/shuffle"
)

// Paned is a key together with a time pane.
type Paned[K comparable] struct {
	Key K         `msgpack:"k"`
	At  flow.Time `msgpack:"t"`
}

// NewWindow returns the batch-mode implementation of a window aggregate. The partial result for each key and pane is
// sent to the streaming operator, which treats it as a record and merges it. NewWindow returns nil for windows that do
// not support this.
func NewWindow[K comparable, In, Acc, Out any](cfg window.Config[K, In], a operator.Aggregator[In, Acc, Out]) (*operator.BatchImpl, error) {
	type part = operator.KeyValue[Paned[K], Acc]
	panes, ok := window.PanesOf(cfg.Spec)
	if !ok || a.Merge == nil {
		return nil, nil
	}
	parts, err := operator.NewKey(func(p part) K { return p.Key.Key })
	if err != nil {
		return nil, err
	}
	merging := operator.Aggregator[part, Acc, Out]{Name: a.Name, New: a.New, Merge: a.Merge, Result: a.Result,
		Add: func(acc *Acc, p part) { a.Merge(acc, &p.Value) }}
	inner := window.Config[K, part]{Spec: cfg.Spec, Name: cfg.Name, Key: parts}
	if _, err := window.NewAggregate(inner, merging); err != nil {
		return nil, err
	}
	c, err := operator.NewCombine[Paned[K], Acc](func() operator.Operator {
		panes := panes // each has its own
		return newCombiner(mergeable[Paned[K], In, Acc, Out]{
			of:   func(v In, t flow.Time) Paned[K] { return Paned[K]{cfg.Key.Of(v), panes.Start(t)} },
			hash: inPanes(shuffle.HashesOf(cfg.Key.Hash), &panes),
			make: a.New,
			add:  func(acc *Acc, v *In, _ flow.Time) { a.Add(acc, *v) },
		})
	})
	if err != nil {
		return nil, err
	}
	c.Hash = parts.Hash // all panes of a key go to one task
	return &operator.BatchImpl{Combine: c, Steps: true, New: func() operator.Operator {
		o, err := window.NewAggregate(inner, merging)
		if err != nil {
			panic("operator/batch: an operator that was valid before cannot be instantiated: " + err.Error())
		}
		return &windows[K, In, Acc]{sorting: &sorting{Operator: o, sides: []side{&sortedSide[part]{hash: parts.Hash}}, direct: true}}
	}}, nil
}

// inPanes are hashes of keys and panes.
func inPanes(keys shuffle.Hashes, panes *window.Panes) shuffle.Hashes {
	return func(b *flow.Rows, dst []flow.Hash) []flow.Hash {
		at := len(dst)
		dst = keys(b, dst)
		for i, t := range b.Times {
			dst[at+i] += flow.Hash(mixed(flow.Hash(panes.Start(t))))
		}
		return dst
	}
}

// windows gives what was added up the times of its panes.
type windows[K comparable, In, Acc any] struct {
	*sorting
	late operator.Output[In] // to which nothing comes: time stands still until the end
	to   operator.Receiver[operator.KeyValue[Paned[K], Acc]]
	in   flow.Batch[operator.KeyValue[Paned[K], Acc]]
}

func (w *windows[K, In, Acc]) Inlet(p flow.Port) any {
	w.to = w.sorting.Inlet(p).(operator.Receiver[operator.KeyValue[Paned[K], Acc]])
	return w
}

// Outlet returns the results, or the late records.
func (w *windows[K, In, Acc]) Outlet(o flow.Outlet) operator.Attacher {
	if o == window.LateOutlet {
		return &w.late
	}
	return w.sorting.Outlet(o)
}

// Receive passes on a batch.
func (w *windows[K, In, Acc]) Receive(b *flow.Batch[operator.KeyValue[Paned[K], Acc]]) error {
	times := w.in.Times[:0]
	for i := range b.Values {
		times = append(times, b.Values[i].Key.At)
	}
	w.in = *b
	w.in.Times = times
	return w.to.Receive(&w.in)
}

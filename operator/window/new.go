package window

import (
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/operator"
)

// NewAggregate returns an operator that emits an aggregate of each window. Its outlet 0 has type Result[K, Out], and
// [LateOutlet] has type In.
func NewAggregate[K comparable, In, Acc, Out any](cfg Config[K, In], a Aggregator[In, Acc, Out]) (operator.Operator, error) {
	if a.Add == nil || a.Result == nil {
		return nil, fmt.Errorf("window: an aggregator needs Add and Result")
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := encodable[K, Acc](); err != nil {
		return nil, err
	}
	if a.Merge == nil && cfg.needsMerge() {
		return nil, fmt.Errorf("window: an aggregator without Merge; windows %v require it to merge accumulators", cfg.Assigner)
	}
	kept := keptOf[K](a.New, a.Merge)
	results, emit := resultsOf[Result[K, Out]]()
	kept.give = func(k unsafe.Pointer, w Window, p Pane, at flow.Time, acc unsafe.Pointer) {
		emit.At(at)
		emit.Emit(Result[K, Out]{Key: *(*K)(k), Window: w, Value: a.Result((*Acc)(acc)), Pane: p})
	}
	return build(cfg, kept, results, a.Add), nil
}

// NewProcess returns an operator that calls f with all records of each window. Its outlet 0 has type R, and
// [LateOutlet] has type In.
func NewProcess[K comparable, In, R any](cfg Config[K, In], f Process[K, In, R]) (operator.Operator, error) {
	if f == nil {
		return nil, fmt.Errorf("window: the window function is nil")
	}
	return NewFold(cfg, Fold[K, In, []In, R]{
		Add:   func(acc *[]In, v In) { *acc = append(*acc, v) },
		Merge: func(into, from *[]In) { *into = append(*into, *from...) },
		Emit: func(k K, w Window, p Pane, acc *[]In, emit func(R)) {
			f(k, w, p, *acc, emit)
		},
		Keeps: true,
	})
}

// Fold is an aggregator that can emit any number of results for a window.
type Fold[K comparable, In, Acc, R any] struct {
	New   func() Acc
	Add   func(acc *Acc, in In)
	Merge func(into, from *Acc)
	Emit  func(key K, w Window, pane Pane, acc *Acc, emit func(R))
	// Keeps indicates that accumulators store their records, as lists do. They are then merged only when needed.
	Keeps bool
}

// NewFold returns an operator for a fold. Its outlet 0 has type R, and [LateOutlet] has type In.
func NewFold[K comparable, In, Acc, R any](cfg Config[K, In], f Fold[K, In, Acc, R]) (operator.Operator, error) {
	if f.Add == nil || f.Emit == nil {
		return nil, fmt.Errorf("window: a fold needs Add and Emit")
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := encodable[K, Acc](); err != nil {
		return nil, err
	}
	if f.Merge == nil && cfg.needsMerge() {
		return nil, fmt.Errorf("window: a fold without Merge; windows %v require it to merge accumulators", cfg.Assigner)
	}
	kept := keptOf[K](f.New, f.Merge)
	kept.lists = f.Keeps
	results, emitter := resultsOf[R]()
	emit := func(r R) { emitter.Emit(r) }
	kept.give = func(k unsafe.Pointer, w Window, p Pane, at flow.Time, acc unsafe.Pointer) {
		emitter.At(at)
		f.Emit(*(*K)(k), w, p, (*Acc)(acc), emit)
	}
	return build(cfg, kept, results, f.Add), nil
}

// encodable refuses what state cannot keep, before the job starts.
func encodable[K, Acc any]() error {
	if err := operator.CheckKey(reflect.TypeFor[K]()); err != nil {
		return fmt.Errorf("window: %w", err)
	}
	if err := codec.Check[Acc](); err != nil {
		return fmt.Errorf("window: the accumulator type %T cannot be stored in state: %w", *new(Acc), err)
	}
	return nil
}

// build makes the operator, and what of it depends on the types of records.
func build[K comparable, In, Acc any](cfg Config[K, In], kept kept, results results, fold func(*Acc, In)) operator.Operator {
	in := &inlet[K, In]{of: cfg.Key.Of, hash: cfg.Key.Hash, gapOf: cfg.Gap, fold: untyped[func(unsafe.Pointer, In)](&fold)}
	o, c := choose(core{spec: cfg.Spec, name: cfg.Name, kept: kept, results: results, in: in})
	in.c, c.inlet = c, in
	switch o := o.(type) {
	case *aligned:
		in.receive = receiveAligned(o, in, fold)
	case *paned:
		in.receive = receivePaned(o, in, fold)
	case each:
		in.receive = func(b *flow.Batch[In]) error { return o.each(len(b.Values)) }
	}
	return o
}

// each is an engine that takes the records of the batch in hand itself.
type each interface{ each(n int) error }

// choose makes the engine.
func choose(c core) (operator.Operator, *core) {
	a := c.spec.Assigner
	if (a.Kind == KindSliding || a.Kind == KindCumulative) && a.Size == a.Slide {
		a.Kind = KindTumbling
		a.Slide = 0
		c.spec.Assigner = a
	}
	switch {
	case a.Kind == KindCount:
		o := &counted{core: c, grid: gridOf(a)}
		o.init(o)
		return o, &o.core
	case a.Kind == KindSession:
		o := &sessions{core: c, gap: flow.Span(a.Size)}
		if !c.spec.plain() {
			o.trigger, o.words = c.spec.Trigger, c.spec.Trigger.Words()
		}
		o.init(o)
		return o, &o.core
	case !c.spec.plain():
		o := &triggered{core: c, grid: gridOf(a), trigger: c.spec.Trigger, words: c.spec.Trigger.Words()}
		o.init(o)
		return o, &o.core
	case a.Kind == KindTumbling || a.Kind == KindGlobal:
		o := &aligned{core: c, grid: gridOf(a)}
		o.init(o)
		return o, &o.core
	}
	o := &paned{core: c, grid: gridOf(a)}
	o.init(o)
	return o, &o.core
}

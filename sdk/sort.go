package sdk

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"
	"unsafe"

	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/engine/sortop"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/batch"
)

// Sortable is the set of types by which records can be sorted. Strings are compared bytewise, false sorts before true, and
// NaN sorts after all other numbers.
type Sortable interface {
	cmp.Ordered | ~bool | time.Time
}

// SortOrder is the order of a [Sort]. Create one with [Asc] or [Desc], and add further keys with [SortOrder.Then].
type SortOrder[T any] struct {
	keys []sortop.KeyFunc // nil for a nil function
}

// Asc sorts by a key in ascending order.
func Asc[T any, K Sortable](key func(T) K) SortOrder[T] { return sortOrder(key, false) }

// Desc sorts by a key in descending order.
func Desc[T any, K Sortable](key func(T) K) SortOrder[T] { return sortOrder(key, true) }

func sortOrder[T any, K Sortable](key func(T) K, descending bool) SortOrder[T] {
	if key == nil {
		return SortOrder[T]{keys: []sortop.KeyFunc{nil}}
	}
	t := reflect.TypeFor[K]()
	kind, size := t.Kind(), t.Size()
	return SortOrder[T]{keys: []sortop.KeyFunc{func(dst []byte, record unsafe.Pointer) []byte {
		k := key(*(*T)(record))
		return appendSortKey(dst, kind, size, unsafe.Pointer(&k), descending)
	}}}
}

// Then returns an order in which next decides between records that are equal in o.
func (o SortOrder[T]) Then(next SortOrder[T]) SortOrder[T] {
	return SortOrder[T]{keys: slices.Concat(o.keys, next.keys)}
}

// Sort emits all records of a bounded stream in a total order, when the input has ended. Records that do not fit in memory
// are spilled to disk. The order of records with equal keys is unspecified.
//
// The records are sorted in parallel and merged by one subtask. To preserve their order, the operators and the sink that
// follow also have one subtask, up to the next [KeyBy], [Rebalance] or explicit [Parallelism]. Records keep their
// timestamps, and the watermark does not advance until all of them have been emitted.
func Sort[T any](s *Stream[T], order SortOrder[T], opts ...Option) *Stream[T] {
	return &Stream[T]{s.p.addSort(&s.stream, reflect.TypeFor[T](), order.keys, sideOutput[T](""), sortop.Records[T], opts)}
}

func (p *Pipeline) addSort(in *stream, t reflect.Type, keys []sortop.KeyFunc, out graph.Output, ports sortop.Ports, opts []Option) stream {
	typ, err := codec.Of(t)
	missing := len(keys) == 0 || slices.ContainsFunc(keys, func(f sortop.KeyFunc) bool { return f == nil })
	errs := []error{err, notNil(missing, "a key of Sort")}
	input := inputOf(in, "in", out.Type)
	if source := p.unboundedSource(input.Edges, map[*graph.Operator]bool{}); source != nil {
		errs = append(errs, fmt.Errorf("its input comes from the unbounded source %q, so the sort would never emit a record: "+
			"use TopN, or sort each window in ProcessWindow", source.Name))
	}
	sort := &sortop.RecordSort{Type: typ, Keys: keys, Ports: ports}
	blocks := sortop.Output()
	blocks.Passes, out.Passes = true, true
	runs := p.add(spec{kind: "presort", inputs: []graph.Input{input}, impl: impl(sort.NewProducer),
		opts: []Option{Parallelism(in.from[0].op.Parallelism)}}, []graph.Output{blocks})
	merge := p.add(spec{kind: "sort", inputs: []graph.Input{sortop.Input(runs.ID)}, states: []graph.State{sortop.State}, opts: opts, errs: errs,
		impl: final(sort.NewMerger, &operator.BatchImpl{New: sort.NewBatchMerger})}, []graph.Output{out})
	if merge.Parallelism > 1 {
		p.check(merge, errors.New("a total order is merged by one subtask: remove the Parallelism option of Sort"))
	}
	merge.Parallelism = 1
	p.sorted = append(p.sorted, merge)
	return stream{p: p, from: []outlet{{op: merge}}}
}

// unboundedSource returns an unbounded source upstream of the edges, or nil.
func (p *Pipeline) unboundedSource(edges []graph.Edge, visited map[*graph.Operator]bool) *graph.Operator {
	for _, e := range edges {
		o := p.g.Operator(e.From)
		if o == nil || visited[o] {
			continue
		}
		visited[o] = true
		if o.Unbounded {
			return o
		}
		for _, in := range o.Inputs {
			if source := p.unboundedSource(in.Edges, visited); source != nil {
				return source
			}
		}
	}
	return nil
}

// preserveOrder gives an operator one subtask if it only reads sorted streams, and the user has set no other parallelism.
func (p *Pipeline) preserveOrder(o *graph.Operator) {
	if len(p.sorted) == 0 || len(o.Inputs) != 1 || o.Parallelism > 1 {
		return
	}
	for _, e := range o.Inputs[0].Edges {
		if e.Exchange.Kind != graph.Forward || !slices.Contains(p.sorted, p.g.Operator(e.From)) {
			return
		}
	}
	o.Parallelism = 1
	p.sorted = append(p.sorted, o)
}

// appendSortKey appends the Sortable value at p. The encoding is stored in checkpoints.
func appendSortKey(dst []byte, kind reflect.Kind, size uintptr, p unsafe.Pointer, descending bool) []byte {
	start := len(dst)
	switch kind {
	case reflect.String:
		dst = batch.AppendString(dst, *(*string)(p))
	case reflect.Float32:
		dst = batch.AppendFloat(dst, float64(*(*float32)(p)))
	case reflect.Float64:
		dst = batch.AppendFloat(dst, *(*float64)(p))
	case reflect.Struct:
		t := (*time.Time)(p)
		dst = batch.AppendInt(batch.AppendInt(dst, t.Unix()), int64(t.Nanosecond()))
	default:
		var bits uint64
		switch size {
		case 1:
			bits = uint64(*(*uint8)(p))
		case 2:
			bits = uint64(*(*uint16)(p))
		case 4:
			bits = uint64(*(*uint32)(p))
		default:
			bits = *(*uint64)(p)
		}
		dst = batch.AppendUint(dst, bits<<(64-8*size))[:start+int(size)]
		if reflect.Int <= kind && kind <= reflect.Int64 {
			dst[start] ^= 0x80
		}
	}
	if descending {
		return batch.Descend(dst, start)
	}
	return dst
}

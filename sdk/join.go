package sdk

import (
	"time"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/join"
	"github.com/weirflow/weir/operator/window"
)

// JoinKind is the join type, which determines how records without a match are handled.
type JoinKind = join.Kind

// The join types.
const (
	// InnerJoin drops unmatched records.
	InnerJoin = join.Inner
	// LeftJoin also emits unmatched records of the left input.
	LeftJoin = join.Left
	// FullJoin also emits unmatched records of both inputs.
	FullJoin = join.Full
)

// Pair holds two joined records, or one unmatched record, in which case HasLeft or HasRight is false. Retract marks the
// retraction of a pair that was emitted earlier; only [Join] emits retractions.
type Pair[L, R any] = join.Pair[L, R]

func keysOf[K comparable, L, R any](l *Keyed[K, L], r *Keyed[K, R]) join.Keys[K, L, R] {
	return join.Keys[K, L, R]{Left: l.key, Right: r.key}
}

// Join is a regular join of two streams by key, with no time bound: each record is joined with all matching records of
// the other input, whenever they arrive. Both inputs are stored in state indefinitely, except that a job without a
// state directory does not store records that arrive after the other input has ended. In a left or full join, an
// unmatched record is emitted immediately, and is retracted (Retract) when a match arrives.
func Join[K comparable, L, R, Out any](l *Keyed[K, L], r *Keyed[K, R], kind JoinKind, f func(Pair[L, R]) Out, opts ...Option) *Stream[Out] {
	cfg := join.Regular[K, L, R]{Keys: keysOf(l, r), Kind: kind}
	s, _, _ := addJoin[K, L, R, Out](l, r, "join", []graph.Attr{{Key: "join", Value: kind.String()}}, opts,
		func() (operator.Operator, error) { return join.NewRegular(cfg, f) })
	return s
}

// IntervalJoin joins each left record with the right records of the same key whose event time is between lower and
// upper, inclusive, after that of the left record. Both bounds may be negative. It also returns the late records.
func IntervalJoin[K comparable, L, R, Out any](l *Keyed[K, L], r *Keyed[K, R], lower, upper time.Duration, f func(L, R) Out, opts ...Option) (results *Stream[Out], lateLeft *Stream[L], lateRight *Stream[R]) {
	cfg := join.Interval[K, L, R]{Keys: keysOf(l, r), Lower: lower, Upper: upper}
	return addJoin[K, L, R, Out](l, r, "interval-join", []graph.Attr{{Key: "interval", Value: lower.String() + " to " + upper.String()}}, opts,
		func() (operator.Operator, error) { return join.NewInterval(cfg, f) })
}

// TemporalJoin joins each left record with the version of the right input that was valid at the record's event time,
// that is, the latest version at or before that time. Left records are buffered until the watermark passes them, so
// that no version is missed. kind must be [InnerJoin] or [LeftJoin].
func TemporalJoin[K comparable, L, R, Out any](l *Keyed[K, L], versions *Keyed[K, R], kind JoinKind, f func(Pair[L, R]) Out, opts ...Option) (results *Stream[Out], lateLeft *Stream[L], lateRight *Stream[R]) {
	cfg := join.Temporal[K, L, R]{Keys: keysOf(l, versions), Kind: kind}
	return addJoin[K, L, R, Out](l, versions, "temporal-join", []graph.Attr{{Key: "join", Value: kind.String()}}, opts,
		func() (operator.Operator, error) { return join.NewTemporal(cfg, f) })
}

// WindowJoin joins records that have the same key and are in the same window, and emits all pairs when the window is
// complete. w must be [Tumbling], [Sliding], [Cumulative], [Session] or [Global].
func WindowJoin[K comparable, L, R, Out any](l *Keyed[K, L], r *Keyed[K, R], w Windowing, kind JoinKind, f func(w WindowSpan, p Pair[L, R]) Out, opts ...Option) (results *Stream[Out], lateLeft *Stream[L], lateRight *Stream[R]) {
	cfg := join.Window[K, L, R]{Keys: keysOf(l, r), Kind: kind, Assigner: w}
	attrs := append(window.Spec{Assigner: w}.Attrs(), graph.Attr{Key: "join", Value: kind.String()})
	return addJoin[K, L, R, Out](l, r, "window-join", attrs, opts,
		func() (operator.Operator, error) { return join.NewWindow(cfg, f) })
}

// TableJoin is a broadcast join: it joins each record with the matching rows of a small, static table, such as station
// names, rates or countries. The whole table is read before the first record and held in memory by each process. It
// must not change while the job runs, and is read again when the job restarts. kind must be [InnerJoin] or [LeftJoin].
// Records keep their timestamps, and neither the stream nor the table needs event time.
//
// For a table that changes, use [TemporalJoin] or [ProcessBroadcast]; for a table in an external service, use
// [LookupJoin].
func TableJoin[L any, K comparable, R, Out any](s *Stream[L], key func(L) K, table operator.Source[R], rowKey func(R) K, kind JoinKind, f func(Pair[L, R]) Out, opts ...Option) *Stream[Out] {
	make, err := join.NewTable(join.Table[K, L, R]{Source: table, Key: key, RowKey: rowKey, Kind: kind}, f)
	var attrs []graph.Attr
	if err == nil {
		attrs = tableAttrs(kind, table.Info())
		err = validate(table)
	}
	return add[Out](s.p, spec{kind: "table-join", inputs: []graph.Input{input(s, "in")}, opts: opts, attrs: attrs, errs: []error{err}, impl: impl(make)})
}

func tableAttrs(kind JoinKind, table operator.SourceInfo) []graph.Attr {
	attrs := []graph.Attr{{Key: "join", Value: kind.String()}}
	for _, a := range table.Attrs {
		attrs = append(attrs, graph.Attr{Key: "table " + a.Key, Value: a.Value})
	}
	return attrs
}

func addJoin[K comparable, L, R, Out any](l *Keyed[K, L], r *Keyed[K, R], kind string, attrs []graph.Attr, opts []Option, make func() (operator.Operator, error)) (*Stream[Out], *Stream[L], *Stream[R]) {
	_, err := make()
	if l.err != nil {
		err = l.err
	}
	s := add[Out](l.s.p, spec{kind: kind, inputs: []graph.Input{keyed(l, "left"), keyed(r, "right")}, opts: opts, attrs: attrs,
		states: []graph.State{{Name: "join", Kind: graph.StateOfSides, Key: typeName[K](), Value: typeName[L]() + ", " + typeName[R]()}},
		sides:  []graph.Output{sideOutput[L]("late-left"), sideOutput[R]("late-right")},
		errs:   []error{err, r.err, samePipeline(l.s.p, r.s.p)},
		impl:   sorted(func() operator.Operator { return checked(make()) }, 0, sorting(l), sorting(r))})
	return s, sideOf[L](s, join.LateLeft), sideOf[R](s, join.LateRight)
}

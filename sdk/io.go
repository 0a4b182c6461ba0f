package sdk

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Time is a point in event or processing time: microseconds since the Unix epoch.
type Time = flow.Time

// TimeOf converts a time.Time.
func TimeOf(t time.Time) Time { return flow.TimeOf(t) }

// Out is the collector to which a function emits records.
type Out[T any] = operator.Emitter[T]

// BadRecord is a record that could not be read or was rejected.
type BadRecord = operator.BadRecord

// WatermarkStrategy defines how records get their event time and how watermarks advance. Create one with [Ascending],
// [OutOfOrder], [CustomWatermarks] or [Timeless].
//
// A bounded source whose splits are read one after another, such as a file source, emits no watermark before the end of
// its input unless [WatermarkStrategy.InOrder] is set. Otherwise, which records are late would depend on which subtask
// reads which file, and when. A bounded run therefore produces complete windows at any parallelism, and stores the
// window accumulators until the input ends.
type WatermarkStrategy[T any] struct {
	s       operator.WatermarkStrategy[T]
	inOrder bool
	problems
}

// problems is what is wrong with settings.
type problems struct{ err error }

func (p *problems) refuse(wrong bool, format string, args ...any) {
	if wrong {
		p.err = errors.Join(p.err, fmt.Errorf(format, args...))
	}
}

// Ascending returns a strategy for splits whose event times never decrease. timestamp extracts the event time of a
// record; if it is nil, the timestamp from the source is used.
func Ascending[T any](timestamp func(T) Time) WatermarkStrategy[T] { return OutOfOrder(0, timestamp) }

// OutOfOrder returns a bounded-out-of-orderness strategy, for splits in which a record's event time is at most bound
// earlier than the latest event time before it. Such a record is never late unless its split was marked idle (see
// [WatermarkStrategy.WithIdle]). A record that exceeds the bound is late if the watermark has passed it when it reaches
// a window, which depends on the other splits and on how fast they are read. With [WatermarkStrategy.LateBySplit], it
// is always late.
func OutOfOrder[T any](bound time.Duration, timestamp func(T) Time) WatermarkStrategy[T] {
	w := CustomWatermarks(timestamp, operator.BoundedOutOfOrder(bound))
	w.refuse(bound < 0, "the bound of OutOfOrder is %v; it cannot be negative, because in-order records would be late", bound)
	return w
}

// CustomWatermarks returns a strategy with a user-defined watermark generator. Each split gets its own generator.
func CustomWatermarks[T any](timestamp func(T) Time, generator func() operator.WatermarkGenerator) WatermarkStrategy[T] {
	w := WatermarkStrategy[T]{s: operator.WatermarkStrategy[T]{Generator: generator}}
	if timestamp != nil {
		w.s.Timestamp = func(v T, _ Time) Time { return timestamp(v) }
	}
	return w
}

// Timeless returns a strategy for streams that never hold back the watermark, such as the rules of a
// [ProcessBroadcast]. Their records may be late for windows and joins.
func Timeless[T any]() WatermarkStrategy[T] {
	return WatermarkStrategy[T]{s: operator.WatermarkStrategy[T]{Timeless: true}}
}

// WithIdle sets the idle timeout: a split that has had no records for d no longer holds back the watermark. With 0, the
// default, splits are never marked idle.
func (w WatermarkStrategy[T]) WithIdle(d time.Duration) WatermarkStrategy[T] {
	w.refuse(d < 0, "the idle timeout of WithIdle is %v; it cannot be negative", d)
	w.s.Idle = d
	return w
}

// InOrder declares that the source discovers its splits in event-time order, within the strategy's bound, as with
// hourly files. The watermark then advances while the splits are read, even if the source is bounded, and windows fire
// as soon as they are complete. The same applies to the bounded phases of a hybrid source.
func (w WatermarkStrategy[T]) InOrder() WatermarkStrategy[T] {
	w.inOrder = true
	return w
}

// LateBySplit makes lateness deterministic: a record is late if, and only if, it exceeds the strategy's
// out-of-orderness bound relative to the earlier records of its own split. The same splits then have the same late
// records at any parallelism, whether they are read live or replayed from the beginning. Late records are removed from
// the stream at the source: see [LateRecords].
//
// The watermark waits for all other records, so LateBySplit cannot be combined with [WatermarkStrategy.WithIdle]. A
// source that discovers new splits continuously, such as a watched directory, also requires
// [WatermarkStrategy.InOrder].
func (w WatermarkStrategy[T]) LateBySplit() WatermarkStrategy[T] {
	w.s.BySplit = true
	return w
}

// WithAlignment enables watermark alignment for all sources that name the same group: no source reads more than drift
// ahead of the slowest one in event time.
func (w WatermarkStrategy[T]) WithAlignment(group string, drift time.Duration) WatermarkStrategy[T] {
	w.refuse(group == "", "WithAlignment requires a group name")
	w.refuse(drift < 0, "the maximum drift of alignment group %q is %v; it cannot be negative", group, drift)
	w.s.AlignGroup = group
	w.s.AlignDrift = drift
	return w
}

// Read reads a source. The records keep the event times that the source assigns, if any, and no watermark is emitted
// before the end of the input, so use [ReadTimed] for event-time windows. An operator that has this stream as one of
// several inputs cannot advance its watermark while the source has splits to read, which for a topic is always: see
// [Timeless].
func Read[T any](p *Pipeline, src operator.Source[T], opts ...SourceOption) *Stream[T] {
	return ReadTimed(p, src, WatermarkStrategy[T]{}, opts...)
}

// ReadTimed reads a source, and assigns event times and generates watermarks with the strategy w.
func ReadTimed[T any](p *Pipeline, src operator.Source[T], w WatermarkStrategy[T], opts ...SourceOption) *Stream[T] {
	so := tryOptions(opts)
	if src == nil {
		p.errs = append(p.errs, fmt.Errorf("source of %s is nil", typeName[T]()))
		return add[T](p, spec{kind: graph.KindSource, impl: &operator.Impl{}})
	}
	info := src.Info()
	attrs := info.Attrs
	sides := []graph.Output{sideOutput[BadRecord]("dead-letter")}
	anyOrder := info.Assign == operator.AssignOnDemand && !w.inOrder
	if w.s.Generator != nil && !info.Unbounded && anyOrder {
		w.s.AtEnd = true
		w.s.AlignGroup = ""
		if !w.s.BySplit {
			w.s.Generator = nil
		}
		attrs = append(slices.Clip(attrs), graph.Attr{Key: "watermark", Value: "at the end"})
	}
	w.s.HoldBackfill = !w.inOrder
	if w.s.BySplit {
		w.refuse(w.s.Generator == nil, "LateBySplit requires a strategy that generates watermarks, such as OutOfOrder")
		w.refuse(w.s.Idle > 0, "LateBySplit waits for every split, but WithIdle ignores idle splits: use only one of them")
		w.refuse(info.Unbounded && anyOrder,
			"LateBySplit: this source can discover new splits at any time, and the watermark cannot wait for their records; if the splits are discovered in event-time order, add InOrder")
		sides = append(sides, sideOutput[T]("late"))
		attrs = append(slices.Clip(attrs), graph.Attr{Key: "late", Value: "by split"})
	}
	cfg := operator.SourceConfig[T]{Source: src, Watermark: w.s, Bad: so.bad}
	name := commonOption(func(o *graph.Operator) {
		o.Name = info.Kind
		o.Unbounded = info.Unbounded
	})
	return add[T](p, spec{
		kind: graph.KindSource, attrs: attrs, changes: info.Changes, opts: append([]Option{name}, so.common...),
		sides: sides, errs: []error{validate(src), w.err, so.bad.Validate()},
		impl: &operator.Impl{
			New: func() operator.Operator { return operator.NewSource(cfg) },
			Source: &operator.SourceImpl{Assign: info.Assign, Enumerator: src.Enumerator, Transactional: info.Transactional, Snapshot: info.Snapshot,
				Sequential: info.Sequential, AlignGroup: w.s.AlignGroup, AlignDrift: w.s.AlignDrift, HoldBackfill: w.s.HoldBackfill},
		},
	})
}

// DeadLetters returns the stream of records that the operator of s rejected under [DeadLetterBad]. s must be the result
// of [Read], [ReadTimed], [TryMap], [AsyncMap] or [LookupJoin].
func DeadLetters[T any](s *Stream[T]) *Stream[BadRecord] {
	return &Stream[BadRecord]{s.beside(operator.DeadLetter, "dead-letter", "DeadLetters with the stream of a source, of TryMap, AsyncMap or LookupJoin")}
}

// LateRecords returns the stream of records that were late within their own split. s must be the result of [ReadTimed]
// with a [WatermarkStrategy.LateBySplit] strategy.
func LateRecords[T any](s *Stream[T]) *Stream[T] {
	return &Stream[T]{s.beside(operator.LateRecords, "late", "LateRecords with the stream of a source whose strategy is LateBySplit")}
}

// beside is what the operators of s send by another outlet; use says what to call instead if they have none.
func (s *stream) beside(out flow.Outlet, name, use string) stream {
	d := stream{p: s.p}
	for _, f := range s.from {
		if f.out == 0 && len(f.op.Outputs) > int(out) && f.op.Outputs[out].Name == name {
			d.from = append(d.from, outlet{op: f.op, out: out})
			continue
		}
		s.p.check(f.op, fmt.Errorf("it has no %s output: call %s", name, use))
	}
	return d
}

// Write writes a stream to a sink. The job fails on the first record that the sink cannot write; see [TryWrite] for
// alternatives.
func Write[T any](s *Stream[T], sink operator.Sink[T], opts ...Option) {
	write(s, sink, sourceOptions{common: opts}, nil)
}

// TryWrite writes a stream to a sink that may reject records, for example because a value does not fit its column or
// the server does not accept it. [FailOnBad] (the default), [SkipBad] or [DeadLetterBad] determines how rejected
// records are handled. TryWrite returns the dead-letter stream.
func TryWrite[T any](s *Stream[T], sink operator.Sink[T], opts ...TryOption) *Stream[BadRecord] {
	return &Stream[BadRecord]{write(s, sink, tryOptions(opts), []graph.Output{sideOutput[BadRecord]("dead-letter")})}
}

// write returns the stream of the sink's outlet, if it has one.
func write[T any](s *Stream[T], sink operator.Sink[T], so sourceOptions, outputs []graph.Output) stream {
	if sink == nil {
		s.p.errs = append(s.p.errs, fmt.Errorf("sink of %s is nil", typeName[T]()))
		return stream{p: s.p}
	}
	info := sink.Info()
	name := commonOption(func(o *graph.Operator) { o.Name, o.Guarantee = info.Kind, guarantee(info.Guarantee) })
	in := input(s, "in")
	in.Takes = info.Takes
	o := s.p.add(spec{
		kind: graph.KindSink, attrs: info.Attrs, inputs: []graph.Input{in}, opts: append([]Option{name}, so.common...),
		errs: []error{validate(sink), so.bad.Validate()},
		impl: &operator.Impl{
			New: func() operator.Operator { return operator.NewTrySink(sink, so.bad) },
			Sink: &operator.SinkImpl{Committer: func(ctx *operator.CommitterContext) (operator.Committer, error) {
				ctx.Bad = so.bad
				return sink.Committer(ctx)
			}},
		},
	}, outputs)
	return stream{p: s.p, from: []outlet{{op: o}}}
}

// validate asks a connector whether its settings can work, where it can tell before
// the job runs.
func validate(connector any) error {
	if v, ok := connector.(interface{ Validate() error }); ok {
		return v.Validate()
	}
	return nil
}

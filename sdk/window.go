package sdk

import (
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/batch"
	"github.com/weirflow/weir/operator/window"
)

// Windowing is a window assigner: [Tumbling], [Sliding], [Cumulative], [Session], [Global], [CountWindow] or
// [CountSliding]. Windows use event time by default; the WithOffset method shifts them, and InProcessingTime switches
// to processing time.
type Windowing = window.Assigner

// Tumbling returns consecutive, non-overlapping windows of the given size.
func Tumbling(size time.Duration) Windowing { return window.Tumbling(size) }

// Sliding returns windows of the given size, one of which starts every slide. The cost per record does not depend on
// the number of windows that contain it.
func Sliding(size, slide time.Duration) Windowing { return window.Sliding(size, slide) }

// Cumulative returns windows that start where tumbling windows of maxSize would, and end one step, two steps and so on
// later. An example is the total since midnight, emitted every minute.
func Cumulative(maxSize, step time.Duration) Windowing { return window.Cumulative(maxSize, step) }

// Session returns session windows: consecutive records of a key belong to the same window if they are less than gap
// apart.
func Session(gap time.Duration) Windowing { return window.Session(gap) }

// Global returns a single window that covers all time. It fires when the input ends, unless a trigger fires it earlier.
func Global() Windowing { return window.Global() }

// CountWindow returns tumbling count windows of n records per key.
func CountWindow(n int64) Windowing { return window.Count(n) }

// CountSliding returns sliding count windows that hold the last n records of a key. every is the slide, in records.
func CountSliding(n, every int64) Windowing { return window.CountSliding(n, every) }

// Trigger determines when a window fires. The built-in triggers are [AtWatermark], [EveryCount], [Every] and
// [EarlyLate]; users can implement their own.
type Trigger = window.Trigger

// AtWatermark fires when the watermark reaches the end of the window, and then for each late record. It is the default
// trigger.
func AtWatermark() Trigger { return window.AtWatermark() }

// EveryCount fires after every n records. It does not fire at the end of the window.
func EveryCount(n int64) Trigger { return window.EveryCount(n) }

// Every fires d, in processing time, after the first record that no result includes yet. It also fires at the end of
// the window if such records remain.
func Every(d time.Duration) Trigger { return window.Every(d) }

// EarlyLate uses the trigger early until the window is complete, then fires once, and then uses the trigger late. If
// early is nil, there are no early firings; if late is nil, each late record fires the window.
func EarlyLate(early, late Trigger) Trigger { return window.EarlyLate(early, late) }

// Purging wraps a trigger so that the window's contents are cleared whenever it fires. A nil trigger means
// [AtWatermark].
func Purging(t Trigger) Trigger { return window.Purging(t) }

// WindowOption is an option of [Window]: [TriggerOn], [AllowedLateness],
// [Discarding].
type WindowOption interface{ window(*window.Spec) }

type windowOption func(*window.Spec)

func (f windowOption) window(s *window.Spec) { f(s) }

// TriggerOn sets the trigger of the windows. Default: [AtWatermark].
func TriggerOn(t Trigger) WindowOption { return windowOption(func(s *window.Spec) { s.Trigger = t }) }

// AllowedLateness sets how long, in event time, a window accepts late records after it is complete. Default: 0.
func AllowedLateness(d time.Duration) WindowOption {
	return windowOption(func(s *window.Spec) { s.Lateness = d })
}

// Discarding makes each result of a window include only the records since the previous result. By default, each result
// includes all of the window's records so far.
func Discarding() WindowOption {
	return windowOption(func(s *window.Spec) { s.Mode = window.Discarding })
}

// Windowed is a keyed stream divided into windows.
type Windowed[K comparable, T any] struct {
	k    *Keyed[K, T]
	spec window.Spec
	gap  func(T) time.Duration
}

// Window divides a keyed stream into windows.
func Window[K comparable, T any](k *Keyed[K, T], w Windowing, opts ...WindowOption) *Windowed[K, T] {
	s := window.Spec{Assigner: w}
	for _, o := range opts {
		o.window(&s)
	}
	return &Windowed[K, T]{k: k, spec: s}
}

// SessionBy divides a keyed stream into sessions whose gap depends on the record.
func SessionBy[K comparable, T any](k *Keyed[K, T], gap func(T) time.Duration, opts ...WindowOption) *Windowed[K, T] {
	w := Window(k, window.SessionDynamic(), opts...)
	w.gap = gap
	return w
}

// WindowSpan is the time range of a window. Start is inclusive and End is exclusive.
type WindowSpan = window.Window

// Pane identifies one firing of a window: its position among the window's results, and its timing.
type Pane = window.Pane

// WindowResult is a result of a window, with the window's key. Its event time is
// the window's last instant.
type WindowResult[K comparable, Out any] = window.Result[K, Out]

func (w *Windowed[K, T]) config() window.Config[K, T] {
	return window.Config[K, T]{Spec: w.spec, Key: w.k.key, Gap: w.gap}
}

// AggregateWindow aggregates each window incrementally. It returns the stream of results and the stream of records that
// arrived too late for their windows. Late records are counted whether or not that stream is used.
func AggregateWindow[K comparable, In, Acc, Out any](w *Windowed[K, In], a Aggregator[In, Acc, Out], opts ...Option) (results *Stream[WindowResult[K, Out]], late *Stream[In]) {
	b, _ := batch.NewWindow(w.config(), a) // what is wrong with it is found by the operator of streaming mode too
	return addWindow[K, In, WindowResult[K, Out]](w, typeName[Acc](), does("aggregate", a.Name), opts, func() (operator.Operator, error) {
		return window.NewAggregate(w.config(), a)
	}, b)
}

// ReduceWindow folds each window's records into one. f has the same restrictions as in [Reduce], and the order of its
// calls is undefined.
func ReduceWindow[K comparable, T any](w *Windowed[K, T], f func(acc, v T) T, opts ...Option) (results *Stream[WindowResult[K, T]], late *Stream[T]) {
	type folded = Reduced[T]
	add := func(acc *folded, v T) {
		if acc.Some {
			v = f(acc.Value, v)
		}
		acc.Value = v
		acc.Some = true
	}
	results, late = AggregateWindow(w, Aggregator[T, folded, T]{
		Add: add,
		Merge: func(into, from *folded) {
			if from.Some {
				add(into, from.Value)
			}
		},
		Result: func(acc *folded) T { return acc.Value },
	}, opts...)
	results.p.check(results.from[0].op, notNil(f == nil, "the function of ReduceWindow"))
	return results, late
}

// Reduced is the accumulator of [ReduceWindow].
type Reduced[T any] struct {
	Value T
	Some  bool
}

// ProcessWindow calls f with all records of a window, in undefined order. Use it for computations that cannot be done
// incrementally, since it stores every record until the window fires. elements is valid only during the call.
func ProcessWindow[K comparable, In, Out any](w *Windowed[K, In], f func(key K, w WindowSpan, p Pane, elements []In, emit func(Out)), opts ...Option) (results *Stream[Out], late *Stream[In]) {
	return addWindow[K, In, Out](w, "[]"+typeName[In](), nil, opts, func() (operator.Operator, error) {
		return window.NewProcess(w.config(), window.Process[K, In, Out](f))
	}, nil)
}

func addWindow[K comparable, In, Out any](w *Windowed[K, In], kept string, does []graph.Attr, opts []Option, make func() (operator.Operator, error), b *operator.BatchImpl) (*Stream[Out], *Stream[In]) {
	_, err := make()
	if w.k.err != nil {
		err = w.k.err
	}
	s := add[Out](w.k.s.p, spec{kind: "window", inputs: []graph.Input{keyed(w.k, "in")}, opts: opts,
		attrs:  append(w.spec.Attrs(), does...),
		states: []graph.State{{Name: "window", Kind: "window", Key: typeName[K](), Value: kept}},
		sides:  []graph.Output{sideOutput[In]("late")}, errs: []error{err},
		impl: inBatch(sorted(func() operator.Operator { return checked(make()) }, 0, sorting(w.k)), b)})
	return s, sideOf[In](s, window.LateOutlet)
}

// inBatch is i with another operator in batch mode, where there is one.
func inBatch(i *operator.Impl, b *operator.BatchImpl) *operator.Impl {
	if b != nil {
		i.Batch = b
	}
	return i
}

// checked returns an operator that was made before without an error.
func checked(o operator.Operator, err error) operator.Operator {
	if err != nil {
		panic("sdk: an operator that was valid when the pipeline was built cannot be instantiated: " + err.Error())
	}
	return o
}

// sideOf is the stream of another output of the operator behind s, by number.
func sideOf[T, Main any](s *Stream[Main], out flow.Outlet) *Stream[T] {
	return side[T](s.p, s.from[0].op, out)
}

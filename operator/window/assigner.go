package window

import (
	"fmt"
	"time"

	"github.com/weirflow/weir/graph"
)

// Kind is the kind of windows that an [Assigner] assigns.
type Kind uint8

// The kinds of windows. See the functions that create assigners.
const (
	KindTumbling Kind = iota + 1
	KindSliding
	KindCumulative
	KindSession
	KindGlobal
	KindCount
)

var kindNames = [...]string{"", "tumbling", "sliding", "cumulative", "session", "global", "count"}

// String returns the kind's name in lower case.
func (k Kind) String() string {
	if int(k) < len(kindNames) && k > 0 {
		return kindNames[k]
	}
	return fmt.Sprintf("kind(%d)", uint8(k))
}

// Assigner is a window assigner: it determines which windows a record belongs to. It is plain data; create one with
// [Tumbling], [Sliding], [Cumulative], [Session], [SessionDynamic], [Global], [Count] or [CountSliding].
type Assigner struct {
	Kind Kind
	// Size is the length of a window. For cumulative windows it is the maximum length; for sessions it is the gap, or 0
	// if the gap is computed from each record.
	Size time.Duration
	// Slide is the distance between the starts of sliding windows, and between
	// the ends of cumulative ones.
	Slide time.Duration
	// Offset shifts the window boundaries, which by default are multiples of the size since 1970 UTC.
	Offset time.Duration
	// N and Every are the size and slide of count windows.
	N, Every int64
	// Dynamic is true for sessions with a gap that depends on the record.
	Dynamic bool
	// ProcessingTime is true for windows that use the arrival time of records instead of their event time.
	ProcessingTime bool
}

// Tumbling assigns consecutive, non-overlapping windows of one size.
func Tumbling(size time.Duration) Assigner { return Assigner{Kind: KindTumbling, Size: size} }

// Sliding assigns windows of one size, one of which starts every slide; they overlap if slide is less than size. The
// cost per record does not depend on the number of windows that contain it, because the record is added to one pane and
// windows are assembled from panes.
func Sliding(size, slide time.Duration) Assigner {
	return Assigner{Kind: KindSliding, Size: size, Slide: slide}
}

// Cumulative assigns windows that all start where a tumbling window of size maxSize would, and end one step, two steps
// and so on later, up to maxSize. An example is the total since midnight, emitted every minute. maxSize must be a
// multiple of step.
func Cumulative(maxSize, step time.Duration) Assigner {
	return Assigner{Kind: KindCumulative, Size: maxSize, Slide: step}
}

// Session assigns session windows: consecutive records belong to the same window if they are less than gap apart. A
// record exactly gap after the previous one starts a new session.
func Session(gap time.Duration) Assigner { return Assigner{Kind: KindSession, Size: gap} }

// SessionDynamic assigns session windows whose gap is computed from each record. See Config.Gap.
func SessionDynamic() Assigner { return Assigner{Kind: KindSession, Dynamic: true} }

// Global assigns a single window that covers all time. It is complete at the end of the input.
func Global() Assigner { return Assigner{Kind: KindGlobal} }

// Count assigns windows of n records per key. A window that is not full at the end of the input emits no result.
func Count(n int64) Assigner { return Assigner{Kind: KindCount, N: n, Every: n} }

// CountSliding assigns windows that hold the last n records of a key. every is the slide, in records. The first windows
// hold fewer than n records.
func CountSliding(n, every int64) Assigner { return Assigner{Kind: KindCount, N: n, Every: every} }

// WithOffset shifts the windows by d. For example, Tumbling(24*time.Hour).WithOffset(-time.Hour) gives days that begin
// at midnight in Berlin; the offset is fixed and does not follow daylight saving time.
func (a Assigner) WithOffset(d time.Duration) Assigner { a.Offset = d; return a }

// InProcessingTime makes the windows use the system clock. Such windows never have late records, and their results
// differ between runs. Windows that are open at the end of the input emit their results then.
func (a Assigner) InProcessingTime() Assigner { a.ProcessingTime = true; return a }

// span is the largest length of time that an assigner may use: far beyond any
// real time, and small enough that sums with event times do not overflow.
const span = time.Duration(1) << 62

// Validate rejects invalid window sizes.
func (a Assigner) Validate() error {
	positive := func(what string, d time.Duration) error {
		if d < time.Microsecond || d > span {
			return fmt.Errorf("window: the %s of %s windows is %v; it must be at least 1µs and at most 146 years", what, a.Kind, d)
		}
		if d%time.Microsecond != 0 {
			return fmt.Errorf("window: the %s of %s windows is %v; it must be a whole number of microseconds", what, a.Kind, d)
		}
		return nil
	}
	if a.Offset != 0 && !a.aligned() {
		return fmt.Errorf("window: an offset of %v for %s windows; only tumbling, sliding and cumulative windows support an offset", a.Offset, a.Kind)
	}
	switch a.Kind {
	case KindTumbling:
		return positive("size", a.Size)
	case KindSliding, KindCumulative:
		if err := positive("size", a.Size); err != nil {
			return err
		}
		what := map[Kind]string{KindSliding: "slide", KindCumulative: "step"}[a.Kind]
		if err := positive(what, a.Slide); err != nil {
			return err
		}
		if a.Kind == KindCumulative && a.Size%a.Slide != 0 {
			return fmt.Errorf("window: cumulative windows up to %v cannot grow by %v: it must divide the size", a.Size, a.Slide)
		}
	case KindSession:
		if a.Dynamic {
			return nil
		}
		return positive("gap", a.Size)
	case KindGlobal:
	case KindCount:
		if a.N < 1 || a.Every < 1 {
			return fmt.Errorf("window: count windows of %d records every %d records; both must be at least 1", a.N, a.Every)
		}
	default:
		return fmt.Errorf("window: no assigner; choose Tumbling, Sliding, Cumulative, Session, Global or Count")
	}
	return nil
}

// String returns the description that explain shows, such as "sliding 1m0s every 10s".
func (a Assigner) String() string {
	s := a.Kind.String()
	switch {
	case a.Kind == KindCount && a.N == a.Every:
		s += fmt.Sprintf(" %d", a.N)
	case a.Kind == KindCount:
		s += fmt.Sprintf(" %d every %d", a.N, a.Every)
	case a.Dynamic:
		s += " by record"
	case a.Slide != 0:
		s += fmt.Sprintf(" %v every %v", a.Size, a.Slide)
	case a.Size != 0:
		s += " " + a.Size.String()
	}
	if a.Offset != 0 {
		s += " offset " + a.Offset.String()
	}
	if a.ProcessingTime {
		s += " in processing time"
	}
	return s
}

// aligned reports whether windows are the same for all keys, and begin at fixed times.
func (a Assigner) aligned() bool {
	return a.Kind == KindTumbling || a.Kind == KindSliding || a.Kind == KindCumulative
}

// timed reports whether windows follow the time of records.
func (a Assigner) timed() bool { return a.Kind != KindGlobal && a.Kind != KindCount }

// Spec is the declarative part of a windowing: everything except user code.
type Spec struct {
	Assigner Assigner
	// Trigger determines when a window fires. Default: [AtWatermark], which fires once when the watermark reaches the
	// window's last instant and then for each late record. Count windows do not accept a trigger.
	Trigger Trigger
	Mode    Mode
	// Lateness is the allowed lateness: how long after its last instant, in event time, a window still accepts records.
	// Default: 0.
	Lateness time.Duration
}

// Validate rejects invalid combinations of settings.
func (s Spec) Validate() error {
	a := s.Assigner
	if err := a.Validate(); err != nil {
		return err
	}
	if s.Lateness < 0 {
		return fmt.Errorf("window: allowed lateness of %v; it cannot be negative", s.Lateness)
	}
	if s.Lateness > 0 && (a.ProcessingTime || !a.timed()) {
		return fmt.Errorf("window: allowed lateness of %v for windows %v, which never have late records", s.Lateness, a)
	}
	if s.Trigger == nil {
		return nil
	}
	if a.Kind == KindCount {
		return fmt.Errorf("window: trigger %v for windows %v: they fire when they are full and accept no other trigger; "+
			"use global windows with EveryCount", s.Trigger, a)
	}
	if err := validTrigger(s.Trigger); err != nil {
		return err
	}
	if n := s.Trigger.Words(); n < 0 || n > MaxWords {
		return fmt.Errorf("window: trigger %v stores %d words of state per window; the limit is %d", s.Trigger, n, MaxWords)
	}
	return nil
}

// Attrs describes the windowing for explain.
func (s Spec) Attrs() []graph.Attr {
	attrs := []graph.Attr{{Key: "window", Value: s.Assigner.String()}}
	if s.Trigger != nil {
		attrs = append(attrs, graph.Attr{Key: "trigger", Value: s.Trigger.String()})
	}
	if s.Trigger != nil || s.Lateness > 0 {
		attrs = append(attrs, graph.Attr{Key: "mode", Value: s.Mode.String()})
	}
	if s.Lateness > 0 {
		attrs = append(attrs, graph.Attr{Key: "lateness", Value: s.Lateness.String()})
	}
	return attrs
}

// plain reports whether windows fire by the default trigger.
func (s Spec) plain() bool {
	if s.Trigger == nil {
		return true
	}
	_, ok := s.Trigger.(atWatermark)
	return ok
}

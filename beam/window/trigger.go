package window

import (
	"fmt"
	"strings"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
)

// maxTriggers limits the size of a trigger tree, because each trigger has state in every window.
const maxTriggers = 1024

// maxTriggerDepth bounds the tree's depth, since it is walked recursively.
const maxTriggerDepth = 64

// op is the kind of a trigger.
type op uint8

const (
	defaultTrigger op = iota
	never
	always
	elementCount
	afterProcessingTime
	afterSynchronized
	afterEndOfWindow
	afterAll
	afterAny
	afterEach
	orFinally
	repeat
)

var opNames = [...]string{
	"default", "never", "always", "count", "processing-time", "synchronised-time",
	"end-of-window", "all", "any", "each", "or-finally", "repeat",
}

// node is one trigger in a tree. The tree is a slice in preorder, so each subtree is contiguous.
type node struct {
	op    op
	end   int // the index after the subtree
	subs  []int
	early int // afterEndOfWindow: the index of the early trigger, or 0
	late  int // afterEndOfWindow: the index of the late trigger, or 0
	count int64
	times []transform // afterProcessingTime: applied in order
}

// transform maps an element's arrival time to the firing time.
type transform struct {
	delay          Time
	period, offset Time // if period > 0, align to the next multiple
}

func (t transform) apply(at Time) Time {
	if t.period == 0 {
		return at.Plus(t.delay)
	}
	if f := floor(at, t.period, t.offset); f < at {
		return f.Plus(t.period)
	}
	return at
}

// Trigger is a compiled tree of triggers.
type Trigger struct {
	nodes []node
	timed bool // it contains processing-time triggers
}

// compileTrigger validates and flattens a tree. A nil trigger is the default trigger.
func compileTrigger(p *pipepb.Trigger) (*Trigger, error) {
	t := &Trigger{}
	if _, err := t.add(p, 0); err != nil {
		return nil, err
	}
	return t, nil
}

func (t *Trigger) add(p *pipepb.Trigger, depth int) (int, error) {
	i := len(t.nodes)
	if i >= maxTriggers || depth > maxTriggerDepth {
		return 0, fmt.Errorf("a trigger of more than %d triggers, or %d levels: %w", maxTriggers, maxTriggerDepth, ErrUnsupported)
	}
	t.nodes = append(t.nodes, node{})
	n := node{}
	var subs []*pipepb.Trigger
	switch k := p.GetTrigger().(type) {
	case nil, *pipepb.Trigger_Default_:
		n.op = defaultTrigger
	case *pipepb.Trigger_Never_:
		n.op = never
	case *pipepb.Trigger_Always_:
		n.op = always
	case *pipepb.Trigger_ElementCount_:
		n.op = elementCount
		n.count = int64(k.ElementCount.GetElementCount())
		if n.count < 1 {
			return 0, fmt.Errorf("trigger element_count of %d: %w", n.count, ErrInvalid)
		}
	case *pipepb.Trigger_AfterProcessingTime_:
		n.op = afterProcessingTime
		t.timed = true
		for _, x := range k.AfterProcessingTime.GetTimestampTransforms() {
			tr, err := compileTransform(x)
			if err != nil {
				return 0, err
			}
			n.times = append(n.times, tr)
		}
	case *pipepb.Trigger_AfterSynchronizedProcessingTime_:
		n.op = afterSynchronized
		t.timed = true
	case *pipepb.Trigger_AfterEndOfWindow_:
		n.op = afterEndOfWindow
		e := k.AfterEndOfWindow.GetEarlyFirings()
		l := k.AfterEndOfWindow.GetLateFirings()
		if e == nil && l != nil {
			e = &pipepb.Trigger{Trigger: &pipepb.Trigger_Never_{Never: &pipepb.Trigger_Never{}}}
		}
		if e != nil {
			subs = append(subs, e)
		}
		if l != nil {
			subs = append(subs, l)
		}
	case *pipepb.Trigger_AfterAll_:
		n.op = afterAll
		subs = k.AfterAll.GetSubtriggers()
	case *pipepb.Trigger_AfterAny_:
		n.op = afterAny
		subs = k.AfterAny.GetSubtriggers()
	case *pipepb.Trigger_AfterEach_:
		n.op = afterEach
		subs = k.AfterEach.GetSubtriggers()
	case *pipepb.Trigger_OrFinally_:
		n.op = orFinally
		subs = []*pipepb.Trigger{k.OrFinally.GetMain(), k.OrFinally.GetFinally()}
	case *pipepb.Trigger_Repeat_:
		n.op = repeat
		subs = []*pipepb.Trigger{k.Repeat.GetSubtrigger()}
	default:
		return 0, fmt.Errorf("trigger %T: %w", k, ErrUnsupported)
	}
	if n.op >= afterAll && len(subs) == 0 {
		return 0, fmt.Errorf("trigger %s without subtriggers: %w", opNames[n.op], ErrInvalid)
	}
	for _, s := range subs {
		if s == nil && n.op != afterEndOfWindow {
			return 0, fmt.Errorf("trigger %s without one of its subtriggers: %w", opNames[n.op], ErrInvalid)
		}
		j, err := t.add(s, depth+1)
		if err != nil {
			return 0, err
		}
		n.subs = append(n.subs, j)
	}
	if n.op == afterEndOfWindow && len(n.subs) > 0 {
		n.early = n.subs[0]
		if len(n.subs) > 1 {
			n.late = n.subs[1]
		}
	}
	n.end = len(t.nodes)
	t.nodes[i] = n
	return i, nil
}

func compileTransform(p *pipepb.TimestampTransform) (transform, error) {
	switch k := p.GetTimestampTransform().(type) {
	case *pipepb.TimestampTransform_Delay_:
		return transform{delay: Time(k.Delay.GetDelayMillis())}, nil
	case *pipepb.TimestampTransform_AlignTo_:
		per, off := Time(k.AlignTo.GetPeriod()), Time(k.AlignTo.GetOffset())
		if per < 1 || per > MaxTime {
			return transform{}, fmt.Errorf("trigger after_processing_time aligned to %d ms: %w", int64(per), ErrInvalid)
		}
		return transform{period: per, offset: off % per}, nil
	default:
		return transform{}, fmt.Errorf("timestamp transform %T: %w", k, ErrUnsupported)
	}
}

// waits reports whether the trigger only waits for the watermark: before the window's end it never fires, and elements
// do not change its state.
func (t *Trigger) waits(merging bool) bool {
	for i := 0; i < len(t.nodes); i++ {
		switch n := &t.nodes[i]; n.op {
		case always, elementCount, afterProcessingTime, afterSynchronized:
			return false
		case afterEndOfWindow:
			// Late firings see no element before the end, unless windows merge.
			if n.late > 0 && !merging && !t.anyActive(n.early, n.late) {
				i = n.end - 1
			}
		}
	}
	return true
}

// anyActive reports whether a trigger in [i, end) can fire or change state before the window's end.
func (t *Trigger) anyActive(i, end int) bool {
	for ; i < end; i++ {
		switch t.nodes[i].op {
		case always, elementCount, afterProcessingTime, afterSynchronized:
			return true
		}
	}
	return false
}

// String formats the tree, for example repeat(any(count(2) end-of-window)).
func (t *Trigger) String() string {
	var b strings.Builder
	t.describe(&b, 0)
	return b.String()
}

func (t *Trigger) describe(b *strings.Builder, i int) {
	n := &t.nodes[i]
	b.WriteString(opNames[n.op])
	switch {
	case n.op == elementCount:
		fmt.Fprintf(b, "(%d)", n.count)
	case len(n.times) > 0:
		b.WriteByte('(')
		for k, x := range n.times {
			if k > 0 {
				b.WriteByte(' ')
			}
			if x.period > 0 {
				fmt.Fprintf(b, "align %d+%d", int64(x.period), int64(x.offset))
			} else {
				fmt.Fprintf(b, "delay %d", int64(x.delay))
			}
		}
		b.WriteByte(')')
	case len(n.subs) > 0:
		b.WriteByte('(')
		for k, j := range n.subs {
			if k > 0 {
				b.WriteByte(' ')
			}
			t.describe(b, j)
		}
		b.WriteByte(')')
	}
}

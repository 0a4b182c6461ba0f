package window

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
)

// slotKey names state in the in-memory state of tests.
type slotKey struct {
	key  string
	slot Window
}

type timerKey struct {
	slotKey
	d Domain
}

// memory is a State for many keys that checks what the machine does with it.
type memory struct {
	key    string
	bags   map[slotKey][]string
	notes  map[slotKey][]byte
	sets   map[string][]byte
	timers map[timerKey]Time
	holdOf map[slotKey]Time
	holds  Holds
	joins  int
}

func newMemory() *memory {
	return &memory{
		bags: map[slotKey][]string{}, notes: map[slotKey][]byte{}, sets: map[string][]byte{},
		timers: map[timerKey]Time{}, holdOf: map[slotKey]Time{},
	}
}

func (m *memory) at(slot Window) slotKey { return slotKey{m.key, slot} }

func (m *memory) Append(slot Window, value []byte) (int, error) {
	k := m.at(slot)
	m.bags[k] = append(m.bags[k], string(value))
	return len(m.bags[k]), nil
}

func (m *memory) Join(into, from Window) error {
	if into == from {
		return errors.New("joined with itself")
	}
	m.joins++
	if b := m.bags[m.at(from)]; len(b) > 0 {
		m.bags[m.at(into)] = append(m.bags[m.at(into)], b...)
	}
	delete(m.bags, m.at(from))
	return nil
}

func (m *memory) Clear(slot Window) error {
	delete(m.bags, m.at(slot))
	return nil
}

func (m *memory) Meta(slot Window) ([]byte, error) { return m.notes[m.at(slot)], nil }

func (m *memory) SetMeta(slot Window, b []byte) error {
	if len(b) == 0 {
		delete(m.notes, m.at(slot))
	} else {
		m.notes[m.at(slot)] = slices.Clone(b)
	}
	return nil
}

func (m *memory) Windows() ([]byte, error) { return m.sets[m.key], nil }

func (m *memory) SetWindows(b []byte) error {
	if len(b) == 0 {
		delete(m.sets, m.key)
	} else {
		m.sets[m.key] = slices.Clone(b)
	}
	return nil
}

func (m *memory) SetTimer(slot Window, d Domain, at Time) error {
	m.timers[timerKey{m.at(slot), d}] = at
	return nil
}

func (m *memory) DeleteTimer(slot Window, d Domain) error {
	delete(m.timers, timerKey{m.at(slot), d})
	return nil
}

func (m *memory) SetHold(slot Window, at Time) error {
	k := m.at(slot)
	if old, ok := m.holdOf[k]; ok {
		m.holds.Remove(old)
	}
	m.holdOf[k] = at
	m.holds.Add(at)
	return nil
}

func (m *memory) ClearHold(slot Window) error {
	k := m.at(slot)
	old, ok := m.holdOf[k]
	if !ok {
		return fmt.Errorf("no hold of %v to clear", k)
	}
	m.holds.Remove(old)
	delete(m.holdOf, k)
	return nil
}

// kept says what is left, or nothing.
func (m *memory) kept() string {
	var b strings.Builder
	show := func(n int, what string) {
		if n > 0 {
			fmt.Fprintf(&b, " %d %s", n, what)
		}
	}
	show(len(m.bags), "bags")
	show(len(m.notes), "notes")
	show(len(m.sets), "sets")
	show(len(m.timers), "timers")
	show(len(m.holdOf), "holds")
	if b.Len() == 0 {
		return " nothing"
	}
	return b.String()
}

// group is a pane as it left.
type group struct {
	key    string
	o      Output
	values []string
	in     Time // the watermarks when it left
	out    Time
}

func (g group) String() string {
	return fmt.Sprintf("%s %v at %v, %v: %s", g.key, g.o.Window, g.o.Time, g.o.Pane, strings.Join(g.values, " "))
}

// driver is a caller as the package's comment wants it.
type driver struct {
	s          *Strategy
	m          *Machine
	st         *memory
	in, out    Time
	proc, sync Time
	groups     []group
}

func newDriver(t testing.TB, s *Strategy) *driver {
	t.Helper()
	d := &driver{s: s, st: newMemory(), in: MinTime, out: MinTime}
	d.restart(t)
	return d
}

// restart continues with a machine that has only the state and the clocks.
func (d *driver) restart(t testing.TB) {
	t.Helper()
	m, err := New(Config{Strategy: d.s, State: d.st, Merger: letters{}, Emit: func(o Output) error {
		d.groups = append(d.groups, group{key: d.st.key, o: o, values: slices.Clone(d.st.bags[d.st.at(o.Slot)]), in: d.in, out: d.out})
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	if d.m != nil {
		m.dropped = d.m.dropped
	}
	m.Clock(d.proc, d.sync)
	m.Advance(d.in, d.out)
	d.m = m
}

func (d *driver) add(t testing.TB, key string, es ...Element) {
	t.Helper()
	d.st.key = key
	if err := d.m.Elements(es); err != nil {
		t.Fatal(err)
	}
}

// advance moves the input watermark, fires what is due, and moves the output's.
func (d *driver) advance(t testing.TB, in Time) {
	t.Helper()
	d.in = max(d.in, in)
	d.m.Advance(d.in, d.out)
	d.fire(t, EventTime, d.in)
	d.passOn()
}

func (d *driver) passOn() {
	d.out = max(d.out, d.st.holds.Bound(d.in))
	d.m.Advance(d.in, d.out)
}

func (d *driver) clock(t testing.TB, proc, sync Time) {
	t.Helper()
	d.proc, d.sync = max(d.proc, proc), max(d.sync, sync)
	d.m.Clock(d.proc, d.sync)
	d.fire(t, ProcessingTime, d.proc)
	d.fire(t, SynchronizedTime, d.sync)
	d.passOn()
}

// fire fires the timers of a domain that are due, in order, and those they set.
func (d *driver) fire(t testing.TB, of Domain, now Time) {
	t.Helper()
	for range 10_000 {
		var due []timerKey
		for k, at := range d.st.timers {
			if k.d == of && at <= now {
				due = append(due, k)
			}
		}
		if len(due) == 0 {
			return
		}
		next := slices.MinFunc(due, func(a, b timerKey) int {
			return cmp.Or(cmp.Compare(d.st.timers[a], d.st.timers[b]), strings.Compare(a.key, b.key),
				slices.Compare(a.slot.AppendKey(nil), b.slot.AppendKey(nil)))
		})
		delete(d.st.timers, next)
		d.st.key = next.key
		if err := d.m.Timer(next.slot, of); err != nil {
			t.Fatal(err)
		}
	}
	t.Fatalf("timers do not end: %v", slices.Collect(maps.Keys(d.st.timers)))
}

func (d *driver) take() []group {
	g := d.groups
	d.groups = nil
	return g
}

// letters merges opaque windows of the same first letter to one that has all their
// names, in order, and the last end.
type letters struct{}

func (letters) Merge(ws []Window) ([]Merged, error) {
	by := map[byte][]Window{}
	for _, w := range ws {
		by[w.Data[0]] = append(by[w.Data[0]], w)
	}
	var out []Merged
	for _, l := range slices.Sorted(maps.Keys(by)) {
		if len(by[l]) < 2 {
			continue
		}
		names, last := "", MinTime
		for _, w := range by[l] {
			names, last = names+w.Data[1:], max(last, w.Last())
		}
		b := []byte(names)
		slices.Sort(b)
		out = append(out, Merged{Into: Custom(string(l)+string(slices.Compact(b)), last), From: by[l]})
	}
	return out, nil
}

// parseTrigger reads what Trigger.String writes.
func parseTrigger(s string) (*pipepb.Trigger, error) {
	p := &triggerParser{s: s}
	t, err := p.trigger()
	if err == nil && strings.TrimSpace(p.s) != "" {
		err = fmt.Errorf("after the trigger: %q", p.s)
	}
	return t, err
}

type triggerParser struct{ s string }

func (p *triggerParser) trigger() (*pipepb.Trigger, error) {
	p.s = strings.TrimLeft(p.s, " \n")
	i := strings.IndexAny(p.s+" ", " ()\n")
	name := p.s[:i]
	p.s = p.s[i:]
	args := ""
	var subs []*pipepb.Trigger
	if strings.HasPrefix(p.s, "(") {
		p.s = p.s[1:]
		if name == "count" || name == "processing-time" {
			i := strings.IndexByte(p.s, ')')
			if i < 0 {
				return nil, errors.New("no )")
			}
			args, p.s = p.s[:i], p.s[i:]
		}
		for p.s = strings.TrimLeft(p.s, " \n"); !strings.HasPrefix(p.s, ")"); p.s = strings.TrimLeft(p.s, " \n") {
			t, err := p.trigger()
			if err != nil {
				return nil, err
			}
			subs = append(subs, t)
		}
		p.s = p.s[1:]
	}
	return makeTrigger(name, args, subs)
}

func makeTrigger(name, args string, subs []*pipepb.Trigger) (*pipepb.Trigger, error) {
	sub := func(i int) *pipepb.Trigger {
		if i < len(subs) {
			return subs[i]
		}
		return nil
	}
	switch name {
	case "default":
		return &pipepb.Trigger{Trigger: &pipepb.Trigger_Default_{}}, nil
	case "never":
		return &pipepb.Trigger{Trigger: &pipepb.Trigger_Never_{}}, nil
	case "always":
		return &pipepb.Trigger{Trigger: &pipepb.Trigger_Always_{}}, nil
	case "count":
		c := &pipepb.Trigger_ElementCount{}
		_, err := fmt.Sscan(args, &c.ElementCount)
		return &pipepb.Trigger{Trigger: &pipepb.Trigger_ElementCount_{ElementCount: c}}, err
	case "processing-time":
		a := &pipepb.Trigger_AfterProcessingTime{}
		f := strings.Fields(args)
		for i := 0; i+1 < len(f); i += 2 {
			x := &pipepb.TimestampTransform{}
			if f[i] == "delay" {
				d := &pipepb.TimestampTransform_Delay{}
				fmt.Sscan(f[i+1], &d.DelayMillis)
				x.TimestampTransform = &pipepb.TimestampTransform_Delay_{Delay: d}
			} else {
				al := &pipepb.TimestampTransform_AlignTo{}
				fmt.Sscanf(f[i+1], "%d+%d", &al.Period, &al.Offset)
				x.TimestampTransform = &pipepb.TimestampTransform_AlignTo_{AlignTo: al}
			}
			a.TimestampTransforms = append(a.TimestampTransforms, x)
		}
		return &pipepb.Trigger{Trigger: &pipepb.Trigger_AfterProcessingTime_{AfterProcessingTime: a}}, nil
	case "synchronised-time":
		return &pipepb.Trigger{Trigger: &pipepb.Trigger_AfterSynchronizedProcessingTime_{}}, nil
	case "end-of-window":
		e := &pipepb.Trigger_AfterEndOfWindow{EarlyFirings: sub(0), LateFirings: sub(1)}
		return &pipepb.Trigger{Trigger: &pipepb.Trigger_AfterEndOfWindow_{AfterEndOfWindow: e}}, nil
	case "all":
		return &pipepb.Trigger{Trigger: &pipepb.Trigger_AfterAll_{AfterAll: &pipepb.Trigger_AfterAll{Subtriggers: subs}}}, nil
	case "any":
		return &pipepb.Trigger{Trigger: &pipepb.Trigger_AfterAny_{AfterAny: &pipepb.Trigger_AfterAny{Subtriggers: subs}}}, nil
	case "each":
		return &pipepb.Trigger{Trigger: &pipepb.Trigger_AfterEach_{AfterEach: &pipepb.Trigger_AfterEach{Subtriggers: subs}}}, nil
	case "or-finally":
		return &pipepb.Trigger{Trigger: &pipepb.Trigger_OrFinally_{OrFinally: &pipepb.Trigger_OrFinally{Main: sub(0), Finally: sub(1)}}}, nil
	case "repeat":
		return &pipepb.Trigger{Trigger: &pipepb.Trigger_Repeat_{Repeat: &pipepb.Trigger_Repeat{Subtrigger: sub(0)}}}, nil
	}
	return nil, fmt.Errorf("no trigger %q", name)
}

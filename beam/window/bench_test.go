package window

import (
	"encoding/binary"
	"fmt"
	"testing"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
)

// flat is a State that costs little: slots of fixed windows in a small table per key.
type flat struct {
	memory
	key   int
	count []map[Window]int
	notes []map[Window][]byte
	due   []map[Window]Time
}

func newFlat(keys int) *flat {
	f := &flat{memory: *newMemory(), count: make([]map[Window]int, keys), notes: make([]map[Window][]byte, keys), due: make([]map[Window]Time, keys)}
	for i := range keys {
		f.count[i], f.notes[i], f.due[i] = map[Window]int{}, map[Window][]byte{}, map[Window]Time{}
	}
	return f
}

func (f *flat) Append(slot Window, _ []byte) (int, error) {
	f.count[f.key][slot]++
	return f.count[f.key][slot], nil
}

func (f *flat) Clear(slot Window) error {
	delete(f.count[f.key], slot)
	return nil
}

func (f *flat) Meta(slot Window) ([]byte, error) { return f.notes[f.key][slot], nil }

func (f *flat) SetMeta(slot Window, b []byte) error {
	if len(b) == 0 {
		delete(f.notes[f.key], slot)
		return nil
	}
	f.notes[f.key][slot] = append(f.notes[f.key][slot][:0], b...)
	return nil
}

func (f *flat) SetTimer(slot Window, d Domain, at Time) error {
	if d == EventTime {
		f.due[f.key][slot] = at
	}
	return nil
}

// BenchmarkSessions adds elements of one key, 100 together, that have 10,000 open
// sessions, a tenth of them new ones.
func BenchmarkSessions(b *testing.B) {
	s, err := Compile(&pipepb.WindowingStrategy{WindowFn: fnOf("sessions", 0, 0, 0, 10)})
	if err != nil {
		b.Fatal(err)
	}
	const open, together = 10_000, 100
	st := newMemory()
	m, err := New(Config{Strategy: s, State: st, Emit: func(Output) error { return nil }})
	if err != nil {
		b.Fatal(err)
	}
	var es [together]Element
	n := 0
	b.ReportAllocs()
	for b.Loop() {
		for i := range es {
			at := Time(n*37%open) * 20
			if i%10 == 0 {
				at = Time(open+n) * 20
			}
			n++
			es[i] = Element{Window: s.Fn.Assign(nil, at)[0], Time: at}
		}
		if err := m.Elements(es[:]); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(n)/b.Elapsed().Seconds(), "elements/s")
}

// BenchmarkFixed adds elements of 10,000 keys in fixed windows of 100 elements a key,
// and fires them.
func BenchmarkFixed(b *testing.B) {
	for _, c := range []struct{ name, trigger string }{
		{"default", "default"},
		{"early-and-late", "end-of-window(count(10) count(1))"},
	} {
		b.Run(c.name, func(b *testing.B) {
			const keys, per = 10_000, 100
			p, err := parseTrigger(c.trigger)
			if err != nil {
				b.Fatal(err)
			}
			s, err := Compile(&pipepb.WindowingStrategy{WindowFn: fnOf("fixed", 1000, 0, 0, 0), Trigger: p,
				OnTimeBehavior: pipepb.OnTimeBehavior_FIRE_IF_NONEMPTY})
			if err != nil {
				b.Fatal(err)
			}
			st := newFlat(keys)
			panes := 0
			m, err := New(Config{Strategy: s, State: st, Emit: func(Output) error { panes++; return nil }})
			if err != nil {
				b.Fatal(err)
			}
			value := binary.AppendUvarint(nil, 12345)
			var ws []Window
			b.ReportAllocs()
			n := 0
			for b.Loop() {
				at := Time(n / keys * 1000 / per)
				st.key = n % keys
				ws = s.Fn.Assign(ws[:0], at)
				if err := m.Element(ws[0], at, value); err != nil {
					b.Fatal(err)
				}
				n++
				if n%(keys*per) == 0 {
					m.Advance(at+1000/per, at)
					if err := st.fire(m, at+1000/per); err != nil {
						b.Fatal(err)
					}
				}
			}
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "elements/s")
			if n > keys*per && panes == 0 {
				b.Fatal(fmt.Errorf("%d elements and no pane", n))
			}
		})
	}
}

// fire fires the timers of all keys that are due.
func (s *flat) fire(m *Machine, upTo Time) error {
	for s.key = range s.due {
		for slot, at := range s.due[s.key] {
			if at > upTo {
				continue
			}
			delete(s.due[s.key], slot)
			if err := m.EventTimer(slot); err != nil {
				return err
			}
		}
	}
	return nil
}

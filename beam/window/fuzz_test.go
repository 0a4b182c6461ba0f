package window

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"testing"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"pgregory.net/rapid"
)

// fuzzTriggers has all kinds of triggers.
func fuzzTriggers(t testing.TB) *Trigger {
	t.Helper()
	p, err := parseTrigger("each(end-of-window(count(2) processing-time(delay 3)) all(count(5) always) any(synchronised-time never) or-finally(repeat(default) count(7)))")
	if err != nil {
		t.Fatal(err)
	}
	tr, err := compileTrigger(p)
	if err != nil {
		t.Fatal(err)
	}
	return tr
}

// FuzzNote reads any bytes; what is read is written in a form that is read the same.
func FuzzNote(f *testing.F) {
	f.Add([]byte{0x11, 0})
	f.Add([]byte{0xff, 7, 3, 1, 9, 9, 9, 0xff, 0xff, 1, 0, 2, 4, 0, 0, 5, 0, 0, 9, 0, 0, 0, 0, 1})
	f.Add([]byte{0x2c, 3, 2, 1, 18, 20, 22})
	tr := fuzzTriggers(f)
	f.Fuzz(func(t *testing.T, b []byte) {
		var n, again slotMeta
		if err := n.parse(b, tr.nodes); err != nil {
			if !errors.Is(err, ErrCorrupt) {
				t.Fatal(err)
			}
			return
		}
		c := n.append(nil)
		if err := again.parse(c, tr.nodes); err != nil {
			t.Fatalf("%x was read from %x: %v", c, b, err)
		}
		again.append(nil)
		if !bytes.Equal(c, again.append(nil)) || !reflect.DeepEqual(n, again) {
			t.Fatalf("%+v and %+v", n, again)
		}
	})
}

// FuzzActive does the same with sets of windows.
func FuzzActive(f *testing.F) {
	a := activeSet{next: 9, entries: []entry{{w: Span(1, 11), slot: 3}, {w: Custom("ab", 7), slot: 8, closed: true}, {slot: 0}}}
	f.Add(a.append(nil))
	f.Add([]byte{1, 1, 0, 1, 2, 200, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		var a, again activeSet
		if err := a.parse(b); err != nil {
			if !errors.Is(err, ErrCorrupt) {
				t.Fatal(err)
			}
			return
		}
		c := a.append(nil)
		if err := again.parse(c); err != nil {
			t.Fatalf("%x was read from %x: %v", c, b, err)
		}
		if !bytes.Equal(c, again.append(nil)) {
			t.Fatalf("%+v and %+v", a, again)
		}
	})
}

// FuzzKey reads any bytes as a window's key.
func FuzzKey(f *testing.F) {
	for _, w := range []Window{{}, Span(-3, 9), Custom("x", 4), slotName(5)} {
		f.Add(w.AppendKey(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		w, err := ParseKey(b)
		if err != nil {
			if !errors.Is(err, ErrBadWindow) {
				t.Fatal(err)
			}
			return
		}
		if c := w.AppendKey(nil); !bytes.Equal(b, c) {
			t.Fatalf("%x is %v, which is %x", b, w, c)
		}
	})
}

// TestNoteRoundTrip writes notes as they come to be.
func TestNoteRoundTrip(t *testing.T) {
	tr := fuzzTriggers(t)
	at := rapid.Map(rapid.Int64Range(int64(MinTime), int64(MaxTime)), func(v int64) Time { return Time(v) })
	rapid.Check(t, func(rt *rapid.T) {
		var n, again slotMeta
		n.reset(len(tr.nodes))
		n.found = true
		n.dirty, n.closed = rapid.Bool().Draw(rt, "dirty"), rapid.Bool().Draw(rt, "closed")
		n.phase = phase(rapid.IntRange(0, 2).Draw(rt, "phase"))
		if n.hasPane = rapid.Bool().Draw(rt, "paned"); n.hasPane {
			n.pane.Timing = Timing(rapid.IntRange(0, 2).Draw(rt, "timing"))
			n.pane.Index = rapid.Int64Range(0, 1<<40).Draw(rt, "index")
			n.pane.NonSpeculative = rapid.Int64Range(-1, n.pane.Index).Draw(rt, "other index")
		}
		if n.held = rapid.Bool().Draw(rt, "held"); n.held {
			n.hold = at.Draw(rt, "hold")
		}
		for d := range n.timerSet {
			if n.timerSet[d] = rapid.Bool().Draw(rt, "waking"); n.timerSet[d] {
				n.timerAt[d] = at.Draw(rt, "wake")
			}
		}
		for i := range tr.nodes {
			n.trig.finished[i] = rapid.Bool().Draw(rt, "finished")
			switch tr.nodes[i].op {
			case elementCount:
				n.trig.val[i] = rapid.Int64Range(0, 1<<50).Draw(rt, "count")
			case afterProcessingTime, afterSynchronized:
				n.trig.val[i] = rapid.Int64Range(0, timeVal(MaxTime)).Draw(rt, "time")
			}
		}
		if err := again.parse(n.append(nil), tr.nodes); err != nil {
			rt.Fatal(err)
		}
		if !reflect.DeepEqual(n, again) {
			rt.Fatalf("%+v was read as %+v", n, again)
		}
	})
}

// TestForm holds the bytes of what is stored; docs/format/beam-window.md has the forms.
func TestForm(t *testing.T) {
	p, err := parseTrigger("each(count(3) repeat(processing-time(delay 5)))")
	if err != nil {
		t.Fatal(err)
	}
	s := compileFor(t, &pipepb.WindowingStrategy{WindowFn: fnOf("sessions", 0, 0, 0, 10), Trigger: p, OutputTime: pipepb.OutputTime_EARLIEST_IN_PANE})
	d := newDriver(t, s)
	for i, at := range []Time{1, 2, 3, 4, 100} {
		d.clock(t, Time(i), 0)
		d.add(t, "k", Element{Window: s.Fn.Assign(nil, at)[0], Time: at})
	}
	if got, want := s.StateForm(), "beam-window 1 merging=true beam:window_fn:session_windows:v1 each(count(3) repeat(processing-time(delay 5)))"; got != want {
		t.Errorf("form %q, want %q", got, want)
	}
	a := activeSet{next: 9, entries: []entry{{w: Span(1, 11), slot: 3}, {slot: 0}, {w: Custom("ab", 7), slot: 8, closed: true}}}
	for _, c := range []struct {
		what string
		got  []byte
		want string
	}{
		{"note of a session", d.st.notes[slotKey{"k", slotName(0)}], "190508100200010080a88dafba93b110"},
		{"note of another", d.st.notes[slotKey{"k", slotName(1)}], "1905c801120000010081a88dafba93b110"},
		{"sessions", d.st.sets["k"], "010200011c0d0201dc010a"},
		{"windows", a.append(nil), "01090601160a0000110210026162"},
		{"key of an interval", Span(-3, 9).AppendKey(nil), "0180000000000000097ffffffffffffffd"},
		{"key of an opaque one", Custom("x", 4).AppendKey(nil), "02800000000000000578"},
	} {
		if got := hex.EncodeToString(c.got); got != c.want {
			t.Errorf("%s: %s, want %s", c.what, got, c.want)
		}
	}
}

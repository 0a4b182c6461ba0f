package stage

import (
	"errors"
	"fmt"
	"testing"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
)

// formOf is the type's shape, and the bytes of a value.
func formOf[T any](t *testing.T, v T) string {
	t.Helper()
	c, err := codec.For[T]()
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%s %x\n", c.Schema(), c.Append(nil, &v))
}

// TestForm holds fast what docs/format/operators.md says of Beam's stages.
func TestForm(t *testing.T) {
	w := window.Span(1000, 2000)
	got := formOf(t, Chunk{Data: []byte("abc"), Count: 2}) +
		formOf(t, Keyed{Value: "abcd", From: 1, To: 3}) +
		formOf(t, slot{Count: 3, Size: 4, Last: 1, Fill: 2, Event: 5, Processing: unset, Synchronised: 6, Hold: 7, Note: []byte("n"), Page: []byte("v")}) +
		formOf(t, page{w, 2}) + formOf(t, clockTimer{w, window.ProcessingTime}) + formOf(t, w) +
		formOf(t, bag{Pages: 2, Fill: 1, Page: []byte("v")}) + formOf(t, bagPage{"w", 1}) + formOf(t, sortKey{"w", 3}) +
		formOf(t, timerName{"w", "f", "t"}) + formOf(t, timer{At: 1, Clock: true, Out: 2, Hold: 3, Pane: []byte("o")}) +
		formOf(t, residual{Data: []byte("abc"), Count: 2, Hold: 3, Truncated: true})
	const golden = "" +
		"{d bytes, n int32, r string, v bool} 94c40361626302a0c2\n" +
		"{v string, f uint32, t uint32} 93a4616263640103\n" +
		"{n int64, b int64, l uint32, f int32, e int64, p int64, s int64, h int64, o bytes, v bytes} 9a0304010205d380000000000000010607c4016ec40176\n" +
		"{w {Start int64, End int64, Data string, Kind uint8}, n uint32} 9294cd03e8cd07d0a00102\n" +
		"{w {Start int64, End int64, Data string, Kind uint8}, d uint8} 9294cd03e8cd07d0a00101\n" +
		"{Start int64, End int64, Data string, Kind uint8} 94cd03e8cd07d0a001\n" +
		"{n uint32, f int32, v bytes} 930201c40176\n" +
		"{w string, n uint32} 92a17701\n" +
		"{w string, t int64} 92a17703\n" +
		"{w string, f string, t string} 93a177a166a174\n" +
		"{a int64, p bool, t int64, h int64, o bytes} 9501c30203c4016f\n" +
		"{d bytes, n int32, h int64, t bool} 94c4036162630203c3\n"
	if got != golden {
		t.Errorf("the form is now\n%s\nand was\n%s", got, golden)
	}
}

// FuzzElements reads arbitrary bytes as elements. It expects an error, or all elements that have a window.
func FuzzElements(f *testing.F) {
	for _, s := range []string{"", "\x00", string(newImpulse().element)} {
		f.Add([]byte(s), 1)
	}
	f.Add([]byte("\x00yU~\x94 \xd5U\x00\x00\x00\x00\x00\x00\x00"), 2) // an element without windows
	f.Fuzz(func(t *testing.T, b []byte, at int) {
		in := pairs(t, sliding)
		whole := 0
		cuts := chunker{coder: in.Windowed}
		at = max(0, min(at, len(b)))
		var all []byte
		for _, piece := range [][]byte{b[:at:at], b[at:]} {
			if err := cuts.add(piece, func(c Chunk) { all = append(all, c.Data...); whole += int(c.Count) }); err != nil {
				t.Fatal(err) // no element of pairs has no bytes
			}
		}
		var want []byte
		var dropped int64
		rest := b
		for len(rest) > 0 {
			n, err := in.Windowed.Skip(rest)
			if err != nil {
				break
			}
			if in.Windowed.Windowless(rest) {
				dropped++
			} else {
				want = append(want, rest[:n]...)
			}
			rest = rest[n:]
		}
		if err := cuts.end(); (err == nil) != (len(rest) == 0) || string(all) != string(want) || cuts.dropped != dropped {
			t.Fatalf("got %x, %d dropped elements and %v; want %x, %d and an error for %x", all, cuts.dropped, err, want, dropped, rest)
		}
		// What was cut can be divided, to the last element.
		m := elementReader{name: "in", windowed: in.Windowed}
		n := 0
		by := &toKeyed{coder: in.Windowed, name: in.Name}
		by.Context = opContext(t)
		err := by.out.Attach(receiver[Keyed](func(b *flow.Batch[Keyed]) error {
			for _, k := range b.Values {
				n++
				// Framing does not check values: a window with a negative duration is rejected only here.
				err := m.read(k, func(window.Window, window.Time, string) error { return nil })
				if err != nil && (!errors.Is(err, coder.ErrMalformed) || !hasNegativeDuration(m.header.Windows)) {
					t.Fatal(err)
				}
			}
			return nil
		}))
		if err == nil {
			err = by.Receive(&flow.Batch[Chunk]{Values: []Chunk{{Data: all, Count: int32(whole)}}})
		}
		if err != nil || n != whole {
			t.Fatalf("%d elements of %d, %v", n, whole, err)
		}
	})
}

// hasNegativeDuration reports whether one of the encoded interval windows starts after its end.
func hasNegativeDuration(windows []byte) bool {
	for {
		end, n, err := coder.Instant(windows)
		if err != nil {
			return false
		}
		duration, m, err := coder.Varint(windows[n:])
		if err != nil {
			return false
		}
		if duration < 0 || end-coder.Millis(duration) > end {
			return true
		}
		windows = windows[n+m:]
	}
}

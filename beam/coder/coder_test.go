package coder

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/flow"
)

// coders reads "id = urn parts…" by line, where a short urn is one of beam:coder:….
func coders(text string) map[string]*pipepb.Coder {
	found := map[string]*pipepb.Coder{}
	for line := range strings.Lines(text) {
		id, rest, ok := strings.Cut(strings.TrimSpace(line), " = ")
		if !ok {
			continue
		}
		words := strings.Fields(rest)
		u := words[0]
		if !strings.Contains(u, ":") {
			u = "beam:coder:" + u + ":v1"
		}
		found[id] = &pipepb.Coder{Spec: &pipepb.FunctionSpec{Urn: u}, ComponentCoderIds: words[1:]}
	}
	return found
}

func compiled(t testing.TB, text, id string) *Coder {
	c, err := Compile(coders(text), id)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestRefused(t *testing.T) {
	deep := "x0 = bytes\n"
	wide := "x0 = bytes\n"
	for i := range 100 {
		deep += fmt.Sprintf("x%d = nullable x%d\n", i+1, i)
	}
	for i := range 30 {
		wide += fmt.Sprintf("x%d = kv x%d x%d\n", i+1, i, i)
	}
	for _, c := range []struct{ name, text, id, want string }{
		{"missing", "a = kv b b", "a", `coder "b": it is not in the pipeline's components`},
		{"cycle", "a = kv b b\nb = iterable a", "a", "it contains itself"},
		{"parts", "a = kv b\nb = bytes", "a", "has 1 components, not 2"},
		{"deep", deep, "x100", "coders are nested more than 64 deep"},
		{"wide", wide, "x30", "more than 16384 parts"},
		{"no window", "a = windowed_value b b\nb = bytes", "a", "not a window coder"},
		{"no parameters", "a = param_windowed_value w w\nw = global_window", "a", "the header in its payload"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := Compile(coders(c.text), c.id)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("%v, not %q", err, c.want)
			}
			if _, err := NewWire(coders(c.text)).SDKCoderID(c.id); err == nil {
				t.Error("the wire has no error")
			}
		})
	}
}

// TestHostile wants numbers in small inputs to cost nothing.
func TestHostile(t *testing.T) {
	many := []byte{0x7f, 0xff, 0xff, 0xff}
	for _, c := range []struct {
		text string
		in   []byte
		n    int
	}{
		{"a = iterable b\nb = global_window", many, 4},
		{"a = iterable b\nb = bytes", many, 0},
		{"a = iterable b\nb = double", many, 0},
		{"a = iterable b\nb = double", append([]byte{0xff, 0xff, 0xff, 0xff}, bytes.Repeat([]byte{0xff}, 9)...), 0},
		{"a = iterable b\nb = bytes", []byte{0xff, 0xff, 0xff, 0xfe}, 0},
		{"a = iterable b\nb = bytes", append([]byte{0xff, 0xff, 0xff, 0xff}, AppendToken(nil, []byte("x"))...), 0},
		{"a = bytes", []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01}, 0},
		{"a = bytes", bytes.Repeat([]byte{0xff}, 20), 0},
		{"a = bool", []byte{2}, 0},
		{"a = nullable b\nb = bytes", []byte{2, 0}, 0},
		{"a = timer b w\nb = bytes\nw = global_window", []byte{0, 0, 0, 0, 0, 0, 1}, 0},
	} {
		n, err := compiled(t, c.text, "a").Skip(c.in)
		if n != c.n || c.n == 0 && !errors.Is(err, ErrMalformed) || c.n > 0 && err != nil {
			t.Errorf("%q: %d, %v", c.text, n, err)
		}
	}
}

func TestOpaque(t *testing.T) {
	c := compiled(t, "a = kv b x\nb = bytes\nx = my:coder", "a")
	if c.Opaque() != "x" {
		t.Errorf("opaque is %q", c.Opaque())
	}
	if _, err := c.Skip([]byte{0, 1, 2}); err == nil || errors.Is(err, ErrMalformed) {
		t.Errorf("skipped: %v", err)
	}
	if _, _, _, err := c.Part(0).Split(nil); err == nil {
		t.Error("bytes were split")
	}
}

// TestAmbiguousRow has rows that SDKs do not encode alike, or that are newer than we.
func TestAmbiguousRow(t *testing.T) {
	str := &pipepb.FieldType{TypeInfo: &pipepb.FieldType_AtomicType{AtomicType: pipepb.AtomicType_STRING}}
	null := proto.Clone(str).(*pipepb.FieldType)
	null.Nullable = true
	for _, c := range []struct {
		name   string
		s      *pipepb.Schema
		opaque bool
	}{
		{"plain", &pipepb.Schema{Fields: []*pipepb.Field{{Type: str}}}, false},
		{"type", &pipepb.Schema{Fields: []*pipepb.Field{{Type: &pipepb.FieldType{}}}}, true},
		{"static", &pipepb.Schema{Options: []*pipepb.Option{{Name: optionStatic}}}, true},
		{"order", &pipepb.Schema{EncodingPositionsSet: true, Fields: []*pipepb.Field{
			{Type: str, EncodingPosition: 1}, {Type: null, EncodingPosition: 0},
		}}, true},
	} {
		payload, err := proto.Marshal(c.s)
		if err != nil {
			t.Fatal(err)
		}
		all := map[string]*pipepb.Coder{"a": {Spec: &pipepb.FunctionSpec{Urn: urn.CoderRow, Payload: payload}}}
		w := NewWire(all)
		known, err := w.SDKCoderID("a")
		if err != nil {
			t.Fatal(err)
		}
		if got := w.Proto(known).GetSpec().GetUrn(); (got == urn.CoderLengthPrefix) != c.opaque {
			t.Errorf("%s: known as %s", c.name, got)
		}
	}
}

// shape draws coder id with its parts.
func shape(all map[string]*pipepb.Coder, id string) string {
	c := all[id]
	s := strings.TrimSuffix(strings.TrimPrefix(c.GetSpec().GetUrn(), "beam:coder:"), ":v1")
	if len(c.GetComponentCoderIds()) > 0 {
		var parts []string
		for _, p := range c.GetComponentCoderIds() {
			parts = append(parts, shape(all, p))
		}
		s += "<" + strings.Join(parts, ", ") + ">"
	}
	return s
}

func TestWire(t *testing.T) {
	const text = `
		x = my:coder s
		s = string_utf8
		y = other:coder
		same = kv s s
		pair = kv x y
		group = kv x list
		list = iterable y
		lp = length_prefix x
		mixed = kv lp null
		null = nullable x
		win = custom_window y
		timer = timer x win
		raw = timer s y
		shard = sharded_key x
		bare = length_prefix b
		b = bytes
	`
	all := coders(text)
	before := maps.Clone(all)
	w := NewWire(all)
	for _, c := range [][3]string{
		{"same", "kv<string_utf8, string_utf8>", "kv<string_utf8, string_utf8>"},
		{"x", "length_prefix<my:coder<string_utf8>>", "length_prefix<bytes>"},
		{"pair", "kv<length_prefix<my:coder<string_utf8>>, length_prefix<other:coder>>", "kv<length_prefix<bytes>, length_prefix<bytes>>"},
		{"group", "kv<length_prefix<my:coder<string_utf8>>, iterable<length_prefix<other:coder>>>", "kv<length_prefix<bytes>, iterable<length_prefix<bytes>>>"},
		{"mixed", "kv<length_prefix<my:coder<string_utf8>>, nullable<length_prefix<my:coder<string_utf8>>>>", "kv<length_prefix<bytes>, nullable<length_prefix<bytes>>>"},
		{"timer", "timer<length_prefix<my:coder<string_utf8>>, custom_window<length_prefix<other:coder>>>", "timer<length_prefix<bytes>, custom_window<length_prefix<bytes>>>"},
		{"raw", "timer<string_utf8, custom_window<length_prefix<other:coder>>>", "timer<string_utf8, custom_window<length_prefix<bytes>>>"},
		{"shard", "sharded_key<length_prefix<my:coder<string_utf8>>>", "sharded_key<length_prefix<bytes>>"},
		{"bare", "length_prefix<bytes>", "length_prefix<bytes>"},
	} {
		known, err := w.SDKCoderID(c[0])
		if err != nil {
			t.Fatal(err)
		}
		twin, err := w.RunnerCoderID(c[0])
		if err != nil {
			t.Fatal(err)
		}
		if got := shape(w.coders, known); got != c[1] {
			t.Errorf("%s: workers have %s", c[0], got)
		}
		if got := shape(w.coders, twin); got != c[2] {
			t.Errorf("%s: the runner has %s", c[0], got)
		}
		again, _ := w.SDKCoderID(known)
		if again != known {
			t.Errorf("%s: %q of %q", c[0], again, known)
		}
		if all := w.Closure(known); shape(all, known) != c[1] {
			t.Errorf("%s: its closure lacks %v", c[0], slices.Sorted(maps.Keys(all)))
		}
		if c, err := w.Coder(c[0]); err != nil || c.Opaque() != "" {
			t.Errorf("%v %v", c, err)
		}
	}
	windowed, err := w.Windowed("pair", "win")
	if err != nil {
		t.Fatal(err)
	}
	if c, err := w.Coder(windowed); err != nil || c.Kind() != WindowedValue || c.Opaque() != "" {
		t.Errorf("%v %v", c, err)
	}
	if _, err := w.Windowed("pair", "s"); err == nil {
		t.Error("a string is no window")
	}
	backed, err := w.StateBacked("group")
	if got := shape(w.coders, backed); err != nil || got != "kv<length_prefix<my:coder<string_utf8>>, state_backed_iterable<length_prefix<other:coder>>>" {
		t.Errorf("backed, a group is %s (%v)", got, err)
	}
	if again, err := w.StateBacked(backed); err != nil || again != backed {
		t.Errorf("%q of %q (%v)", again, backed, err)
	}
	for _, id := range []string{"pair", "list", "gone"} {
		if _, err := w.StateBacked(id); err == nil {
			t.Errorf("%s is backed", id)
		}
	}
	if !w.Same("bare", "weir prefixed weir bytes") || w.Same("x", "y") || w.Same("same", "pair") {
		t.Error("same coders")
	}
	if !maps.Equal(all, before) {
		t.Error("the pipeline's own components were changed")
	}
}

// TestTaken wants coders whose ids are already there to stay what they are.
func TestTaken(t *testing.T) {
	all := coders("x = my:coder")
	all["weir prefixed x"] = coders("y = other:coder")["y"]
	w := NewWire(all)
	known, err := w.SDKCoderID("x")
	if err != nil || shape(w.coders, known) != "length_prefix<my:coder>" {
		t.Errorf("%q %v", known, err)
	}
	if got := shape(w.coders, "weir prefixed x"); got != "other:coder" {
		t.Errorf("it is %s now", got)
	}
}

func genPane(t *rapid.T) Pane {
	p := Pane{
		First: rapid.Bool().Draw(t, "first"), Last: rapid.Bool().Draw(t, "last"),
		Timing: Timing(rapid.IntRange(0, 3).Draw(t, "timing")),
	}
	if p.Timing != UnknownTiming {
		p.Index = rapid.Int64Range(0, 1000).Draw(t, "index")
		p.OnTimeIndex = rapid.Int64Range(0, p.Index).Draw(t, "on time")
	}
	if p.Timing == Early {
		p.OnTimeIndex = -1
	}
	if rapid.Bool().Draw(t, "metadata?") {
		p.Metadata = rapid.SliceOfN(rapid.Byte(), 1, 5).Draw(t, "metadata")
	}
	return p
}

// TestAgain wants headers and timers to be read as they were written.
func TestAgain(t *testing.T) {
	const text = "v = windowed_value b w\nb = bytes\nw = interval_window\nt = timer b w"
	values, timers := compiled(t, text, "v"), compiled(t, text, "t")
	rapid.Check(t, func(t *rapid.T) {
		instant := rapid.Int64Range(int64(MinMillis), int64(MaxMillis))
		h := Header{Time: Millis(instant.Draw(t, "time")), Pane: genPane(t), Count: rapid.IntRange(1, 3).Draw(t, "windows")}
		for range h.Count {
			start := Millis(rapid.Int64Range(-1e15, 1e15).Draw(t, "start"))
			h.Windows = AppendInterval(h.Windows, start, start+Millis(rapid.Int64Range(0, 1e9).Draw(t, "span")))
		}
		b := AppendHeader(nil, &h)
		var got Header
		n, err := values.ReadHeader(append(b, 1), &got)
		if err != nil || n != len(b) || fmt.Sprint(got) != fmt.Sprint(h) {
			t.Fatalf("%+v, %d of %d (%v), not %+v", got, n, len(b), err, h)
		}
		timer := Timer{
			Key: AppendBytes(nil, []byte("k")), Tag: []byte("tag"), Windows: h.Windows, Count: h.Count,
			Clear: rapid.Bool().Draw(t, "clear"),
		}
		if !timer.Clear {
			timer.Fire, timer.Hold, timer.Pane = h.Time, Millis(instant.Draw(t, "hold")), h.Pane
		}
		b = AppendTimer(nil, &timer)
		var again Timer
		n, err = timers.ReadTimer(append(b, 1), &again)
		if err != nil || n != len(b) || fmt.Sprint(again) != fmt.Sprint(timer) {
			t.Fatalf("%+v, %d of %d (%v), not %+v", again, n, len(b), err, timer)
		}
	})
}

func TestMillis(t *testing.T) {
	for _, c := range []struct {
		m Millis
		t flow.Time
	}{
		{MinMillis, flow.MinTime}, {MaxMillis, flow.MaxTime}, {0, 0}, {-1, -1000}, {1500, 1_500_000},
		{GlobalEnd, flow.Time(GlobalEnd) * 1000},
	} {
		if got := c.m.Time(); got != c.t {
			t.Errorf("%d is %d, not %d", c.m, got, c.t)
		}
		if got := MillisOf(c.t); got != c.m {
			t.Errorf("%d is %d, not %d", c.t, got, c.m)
		}
	}
	for in, want := range map[flow.Time]Millis{-1: -1, 999: 0, math.MaxInt64 - 5: MaxMillis, math.MinInt64 + 5: MinMillis} {
		if got := MillisOf(in); got != want {
			t.Errorf("%d is %d, not %d", in, got, want)
		}
	}
	if MinMillis != -9223372036854775 || GlobalEnd != 9223371950454775 {
		t.Error("the bounds are not Beam's")
	}
}

func TestWindows(t *testing.T) {
	b := AppendInterval(nil, 10, 20)
	start, end, n, err := Interval(b)
	if start != 10 || end != 20 || n != len(b) || err != nil {
		t.Error(start, end, n, err)
	}
	if _, _, _, err := Interval(AppendVarint(AppendInstant(nil, 5), -3)); !errors.Is(err, ErrMalformed) {
		t.Error(err)
	}
	if _, _, err := compiled(t, "a = bytes", "a").Window(b); err == nil {
		t.Error("bytes are a window")
	}
}

func TestNest(t *testing.T) {
	const text = `
		b = bytes
		v = varint
		x = my:coder
		lp = length_prefix x
		bb = kv b b
		vx = kv v x
		xv = kv x v
		n = nullable b
		list = iterable x
		nums = iterable v
	`
	for _, c := range []struct{ id, in, want string }{
		{"b", "ab", "\x02ab"},
		{"v", "\x05", "\x05"},
		{"v", "\x05\x06", ""},
		{"x", "abc", "\x03abc"},
		{"lp", "\x02ab", "\x02ab"},
		{"lp", "\x02abc", ""},
		{"bb", "\x01kvalue", "\x01k\x05value"},
		{"bb", "\x09k", ""},
		{"vx", "\x05what", "\x05\x04what"},
		{"xv", "what\x05", ""},
		{"n", "\x00", "\x00"},
		{"n", "\x00a", ""},
		{"n", "\x01a", "\x01\x01a"},
		{"n", "", ""},
		{"list", "\x00\x00\x00\x01a", ""},
		{"nums", "\x00\x00\x00\x01\x05", "\x00\x00\x00\x01\x05"},
	} {
		if nests := compiled(t, text, c.id).Nests(); nests != (c.id != "xv" && c.id != "list") {
			t.Errorf("%s nests: %v", c.id, nests)
		}
		got, err := compiled(t, text, c.id).Nest([]byte("-"), []byte(c.in))
		if c.want == "" && err == nil || c.want != "" && string(got) != "-"+c.want {
			t.Errorf("%s: %q is nested as %q (%v), not %q", c.id, c.in, got, err, c.want)
		}
		if c.want == "" || err != nil {
			continue
		}
		twin, err := NewWire(coders(text)).Coder(c.id)
		if err != nil {
			t.Fatal(err)
		}
		if n, err := twin.Skip([]byte(c.want)); n != len(c.want) || err != nil {
			t.Errorf("%s: the twin ends %q at %d (%v)", c.id, c.want, n, err)
		}
	}
}

// every is a coder that has all others in it.
const every = `
	a = windowed_value b w
	b = kv c d
	c = sharded_key e
	e = nullable s
	s = string_utf8
	d = iterable f
	f = kv t g
	t = timer n gw
	n = varint
	gw = global_window
	g = state_backed_iterable h
	h = kv bool dbl
	bool = bool
	dbl = double
	w = custom_window iw
	iw = interval_window
`

func FuzzSkip(f *testing.F) {
	all := []*Coder{compiled(f, every, "a"), compiled(f, every, "d"), compiled(f, every, "t")}
	for _, e := range examples(f) {
		f.Add(e.encoded)
		all = append(all, e.c)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, c := range all {
			n, err := c.Skip(b)
			if c.Kind() == Iterable {
				length := 0
				m, err2 := c.Each(b, func(e []byte) error { length += len(e); return nil })
				if err2 == nil && (m != n || err != nil || length > n) {
					t.Fatalf("%s: %x has %d bytes in elements, %d and %d in all, %v", c, b, length, m, n, err)
				}
			}
			if n < 0 || n > len(b) || err != nil && !errors.Is(err, ErrMalformed) {
				t.Fatalf("%s: %d, %v", c.urn, n, err)
			}
			if err == nil {
				if again, err := c.Skip(b[:n:n]); again != n || err != nil {
					t.Fatalf("%s: %d, then %d, %v", c.urn, n, again, err)
				}
			}
			_ = c.Whole(b)
			_, _ = c.Nest(nil, b)
			if c.Kind().IsWindow() {
				_, _, _ = c.Window(b)
			}
		}
	})
}

func FuzzHeader(f *testing.F) {
	const text = "v = windowed_value b w\nb = bytes\nw = custom_window i\ni = interval_window\nt = timer b w"
	values, timers := compiled(f, text, "v"), compiled(f, text, "t")
	f.Add(AppendHeader(nil, &Header{Count: 1, Windows: append(AppendInstant(nil, 9), AppendInterval(nil, 0, 10)...), Pane: NoPane}))
	f.Fuzz(func(t *testing.T, b []byte) {
		var h Header
		if n, err := values.ReadHeader(b, &h); err == nil {
			var again Header
			if _, err := values.ReadHeader(append(AppendHeader(nil, &h), b[n:]...), &again); err != nil {
				t.Fatal(err)
			}
		}
		var timer Timer
		if _, err := timers.ReadTimer(b, &timer); err == nil {
			var again Timer
			if _, err := timers.ReadTimer(AppendTimer(nil, &timer), &again); err != nil || again.Fire != timer.Fire {
				t.Fatal(again, err)
			}
		}
		_, _, _, _ = Interval(b)
	})
}

func FuzzSchema(f *testing.F) {
	for _, s := range sections(f) {
		f.Add(latin1(f, s.Coder.Payload), []byte{1, 0, 0})
	}
	f.Fuzz(func(t *testing.T, payload, b []byte) {
		all := map[string]*pipepb.Coder{"a": {Spec: &pipepb.FunctionSpec{Urn: urn.CoderRow, Payload: payload}}}
		if c, err := NewWire(all).Coder("a"); err == nil {
			_, _ = c.Skip(b)
		}
	})
}

func benchElement() (*Coder, []byte) {
	all := coders("v = windowed_value p w\np = kv s n\ns = string_utf8\nn = varint\nw = interval_window")
	c, err := Compile(all, "v")
	if err != nil {
		panic(err)
	}
	h := Header{Time: 1454293425000, Count: 1, Windows: AppendInterval(nil, 1454293425000, 1454293425000+60000), Pane: NoPane}
	return c, AppendVarint(AppendBytes(AppendHeader(nil, &h), []byte("a word or two")), 300)
}

func BenchmarkSkip(b *testing.B) {
	c, element := benchElement()
	b.ReportAllocs()
	for b.Loop() {
		if _, err := c.Skip(element); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkHeaderAndSplit(b *testing.B) {
	c, element := benchElement()
	b.ReportAllocs()
	var h Header
	for b.Loop() {
		n, err := c.ReadHeader(element, &h)
		if err != nil {
			b.Fatal(err)
		}
		if _, _, _, err := c.Part(0).Split(element[n:]); err != nil {
			b.Fatal(err)
		}
	}
}

// TestNoAllocation holds the second invariant.
func TestNoAllocation(t *testing.T) {
	c, element := benchElement()
	if n := testing.AllocsPerRun(100, func() { _, _ = c.Skip(element) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

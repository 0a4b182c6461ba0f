package coder

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"math/big"
	"os"
	"strconv"
	"strings"
	"testing"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
)

// spec is a coder in the file.
type spec struct {
	URN        string `yaml:"urn"`
	Payload    string `yaml:"payload"`
	Components []spec `yaml:"components"`
	Loose      bool   `yaml:"non_deterministic"`
}

// section is one part of the file.
type section struct {
	Coder    spec      `yaml:"coder"`
	Nested   *bool     `yaml:"nested"`
	Examples yaml.Node `yaml:"examples"`
}

// latin1 undoes the file's writing of bytes as characters.
func latin1(t testing.TB, s string) []byte {
	var b []byte
	for _, r := range s {
		if r > 0xff {
			t.Fatalf("%q is not of bytes", s)
		}
		b = append(b, byte(r))
	}
	return b
}

// add puts s and its parts among the coders.
func add(t testing.TB, coders map[string]*pipepb.Coder, s spec) string {
	c := &pipepb.Coder{Spec: &pipepb.FunctionSpec{Urn: s.URN, Payload: latin1(t, s.Payload)}}
	for _, part := range s.Components {
		c.ComponentCoderIds = append(c.ComponentCoderIds, add(t, coders, part))
	}
	id := fmt.Sprint(len(coders))
	coders[id] = c
	return id
}

// sections reads the file.
func sections(t testing.TB) []section {
	f, err := os.Open("testdata/standard_coders.yaml")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var all []section
	for d := yaml.NewDecoder(f); ; {
		var s section
		err := d.Decode(&s)
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		if s.Coder.URN != "" {
			all = append(all, s)
		}
	}
}

// example is one case of the file.
type example struct {
	c       *Coder
	schema  *pipepb.Schema
	encoded []byte
	value   any
	// nested and outer are the contexts for which it stands.
	nested, outer, loose bool
}

func examples(t testing.TB) map[string]example {
	found := map[string]example{}
	for i, s := range sections(t) {
		coders := map[string]*pipepb.Coder{}
		c, err := Compile(coders, add(t, coders, s.Coder))
		if err != nil {
			t.Fatal(err)
		}
		schema := new(pipepb.Schema)
		if s.Coder.URN == urn.CoderRow {
			if err := proto.Unmarshal(latin1(t, s.Coder.Payload), schema); err != nil {
				t.Fatal(err)
			}
		}
		for j := 0; j < len(s.Examples.Content); j += 2 {
			var value any
			if err := s.Examples.Content[j+1].Decode(&value); err != nil {
				t.Fatal(err)
			}
			name := fmt.Sprintf("%02d %s %d", i, strings.TrimPrefix(s.Coder.URN, "beam:coder:"), j/2)
			found[name] = example{
				c: c, schema: schema, encoded: latin1(t, s.Examples.Content[j].Value), value: value,
				nested: s.Nested == nil || *s.Nested, outer: s.Nested == nil || !*s.Nested,
				loose: s.Coder.Loose || strings.Contains(s.Coder.URN, "state_backed"),
			}
		}
	}
	if len(found) < 90 {
		t.Fatalf("only %d examples", len(found))
	}
	return found
}

// TestStandard holds the package against all examples of Beam.
func TestStandard(t *testing.T) {
	for name, e := range examples(t) {
		t.Run(name, func(t *testing.T) {
			if e.c.Opaque() != "" && !e.c.ambiguous {
				t.Fatalf("%s is opaque", e.c.Opaque())
			}
			if e.outer {
				if err := e.c.Whole(e.encoded); err != nil {
					t.Errorf("in the outer context: %v", err)
				}
			}
			if e.nested {
				ends(t, e.c, e.encoded)
			}
			if e.loose || !e.nested {
				return
			}
			if got := (writer{e.schema}).append(nil, e.c, e.value); !bytes.Equal(got, e.encoded) {
				t.Errorf("encoded %v as\n%q, not\n%q", e.value, got, e.encoded)
			}
			parts(t, e)
		})
	}
}

// ends checks the end of an element with trailing data, and with each byte
// that is missing an error.
func ends(t *testing.T, c *Coder, encoded []byte) {
	n, err := c.Skip(append(bytes.Clone(encoded), 0xff, 0xff))
	if err != nil || n != len(encoded) {
		t.Errorf("its end is at %d (%v), not %d", n, err, len(encoded))
	}
	for i := range encoded {
		if n, err := c.Skip(encoded[:i]); !errors.Is(err, ErrMalformed) {
			t.Errorf("cut at %d, its end is at %d (%v)", i, n, err)
		}
	}
	if fixed := c.size; fixed >= 0 && fixed != len(encoded) {
		t.Errorf("%d bytes, though all elements have %d", len(encoded), fixed)
	}
}

// parts wants what is read in parts to be the same bytes when it is written again.
func parts(t *testing.T, e example) {
	behind := append(bytes.Clone(e.encoded), 1, 2, 3)
	switch e.c.Kind() {
	case KV:
		key, value, n, err := e.c.Split(behind)
		if err != nil || n != len(e.encoded) || !bytes.Equal(append(bytes.Clone(key), value...), e.encoded) {
			t.Errorf("cut into %q and %q, %d (%v)", key, value, n, err)
		}
	case WindowedValue, ParamWindowedValue:
		var h Header
		n, err := e.c.ReadHeader(behind, &h)
		if err != nil {
			t.Fatal(err)
		}
		m := e.value.(map[string]any)
		if h.Time != Millis(integer(m["timestamp"])) || h.Count != len(m["windows"].([]any)) || fmt.Sprint(h.Pane) != fmt.Sprint(pane(m["pane"])) {
			t.Errorf("header %+v", h)
		}
		if e.c.Kind() == WindowedValue && !bytes.Equal(AppendHeader(nil, &h), e.encoded[:n]) {
			t.Errorf("header %q", AppendHeader(nil, &h))
		}
	case TimerKind:
		var timer Timer
		n, err := e.c.ReadTimer(behind, &timer)
		if err != nil || n != len(e.encoded) || !bytes.Equal(AppendTimer(nil, &timer), e.encoded) {
			t.Errorf("timer %+v, %d (%v)", timer, n, err)
		}
	case IntervalWindow, CustomWindow, GlobalWindow:
		w, n, err := e.c.Window(behind)
		if err != nil || n != len(e.encoded) || !bytes.Equal(w.Raw, e.encoded) {
			t.Errorf("window %+v, %d (%v)", w, n, err)
		}
		want := GlobalEnd
		if m, ok := e.value.(map[string]any); ok {
			if inner, ok := m["window"].(map[string]any); ok {
				m = inner
			}
			want = Millis(integer(m["end"])) - 1
		}
		if w.Max != want {
			t.Errorf("the last time is %d, not %d", w.Max, want)
		}
	}
}

// writer encodes the file's values with what the package has for writing. It is what an
// SDK has, and the runner has not.
type writer struct{ schema *pipepb.Schema }

func integer(v any) int64 {
	switch v := v.(type) {
	case int:
		return int64(v)
	case int64:
		return v
	case uint64:
		return int64(v)
	}
	panic(fmt.Sprintf("%T is no integer", v))
}

func pane(v any) Pane {
	m := v.(map[string]any)
	p := Pane{First: m["is_first"].(bool), Last: m["is_last"].(bool), Index: integer(m["index"]), OnTimeIndex: integer(m["on_time_index"])}
	p.Timing = map[string]Timing{"EARLY": Early, "ON_TIME": OnTime, "LATE": Late, "UNKNOWN": UnknownTiming}[m["timing"].(string)]
	return p
}

// text is characters that stand for a string.
func text(v any) []byte { return []byte(v.(string)) }

func (w writer) append(dst []byte, c *Coder, v any) []byte {
	switch c.Kind() {
	case BytesKind, String:
		return AppendBytes(dst, text(v))
	case Bool:
		return appendBool(dst, v.(bool))
	case VarintKind:
		return AppendVarint(dst, integer(v))
	case Double:
		return binary.BigEndian.AppendUint64(dst, math.Float64bits(float(v)))
	case KV:
		m := v.(map[string]any)
		return w.append(w.append(dst, c.Part(0), m["key"]), c.Part(1), m["value"])
	case Iterable:
		return w.list(AppendCount(dst, len(v.([]any))), c.Part(0), v)
	case GlobalWindow:
		return dst
	case IntervalWindow:
		m := v.(map[string]any)
		end := Millis(integer(m["end"]))
		return AppendInterval(dst, end-Millis(integer(m["span"])), end)
	case CustomWindow:
		raw := w.append(nil, c.Part(1), v.(map[string]any)["window"])
		inner, _, err := c.Part(1).Window(raw)
		if err != nil {
			panic(err)
		}
		return append(AppendInstant(dst, inner.Max), raw...)
	case TimerKind:
		m := v.(map[string]any)
		timer := Timer{Key: w.append(nil, c.Part(0), m["userKey"]), Tag: text(m["dynamicTimerTag"]), Clear: m["clearBit"].(bool)}
		timer.Windows, timer.Count = w.list(nil, c.Part(1), m["windows"]), len(m["windows"].([]any))
		if !timer.Clear {
			timer.Fire, timer.Hold = Millis(integer(m["fireTimestamp"])), Millis(integer(m["holdTimestamp"]))
			timer.Pane = pane(m["pane"])
		}
		return AppendTimer(dst, &timer)
	case WindowedValue:
		m := v.(map[string]any)
		h := Header{Time: Millis(integer(m["timestamp"])), Pane: pane(m["pane"])}
		h.Windows, h.Count = w.list(nil, c.Part(1), m["windows"]), len(m["windows"].([]any))
		return w.append(AppendHeader(dst, &h), c.Part(0), m["value"])
	case ParamWindowedValue:
		return w.append(dst, c.Part(0), v.(map[string]any)["value"])
	case ShardedKey:
		m := v.(map[string]any)
		return w.append(AppendBytes(dst, text(m["shardId"])), c.Part(1), m["key"])
	case Nullable:
		if v == nil {
			return append(dst, 0)
		}
		return w.append(append(dst, 1), c.Part(0), v)
	case Row:
		return w.row(dst, w.schema, v)
	}
	panic(fmt.Sprintf("no way to write %s", c.urn))
}

func (w writer) list(dst []byte, c *Coder, v any) []byte {
	for _, e := range v.([]any) {
		dst = w.append(dst, c, e)
	}
	return dst
}

func appendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func float(v any) float64 {
	s := strings.ReplaceAll(strings.ReplaceAll(fmt.Sprint(v), "Infinity", "Inf"), "NaN", "nan")
	f, err := strconv.ParseFloat(s, 64)
	if err != nil {
		panic(err)
	}
	if math.IsNaN(f) {
		return math.Float64frombits(0x7ff8 << 48)
	}
	return f
}

func (w writer) row(dst []byte, s *pipepb.Schema, v any) []byte {
	m := v.(map[string]any)
	order, err := encodingOrder(s)
	if err != nil {
		panic(err)
	}
	dst = AppendVarint(dst, int64(len(order)))
	nulls := make([]byte, 0, 8)
	for i, at := range order {
		if m[s.GetFields()[at].GetName()] == nil {
			for i/8 >= len(nulls) {
				nulls = append(nulls, 0)
			}
			nulls[i/8] |= 1 << (i % 8)
		}
	}
	dst = AppendBytes(dst, nulls)
	for _, at := range order {
		f := s.GetFields()[at]
		if v := m[f.GetName()]; v != nil {
			dst = w.typed(dst, f.GetType(), v)
		}
	}
	return dst
}

func (w writer) typed(dst []byte, t *pipepb.FieldType, v any) []byte {
	switch info := t.GetTypeInfo().(type) {
	case *pipepb.FieldType_ArrayType:
		dst = AppendCount(dst, len(v.([]any)))
		for _, e := range v.([]any) {
			dst = w.typed(dst, info.ArrayType.GetElementType(), e)
		}
		return dst
	case *pipepb.FieldType_RowType:
		return w.row(dst, info.RowType.GetSchema(), v)
	case *pipepb.FieldType_LogicalType:
		switch info.LogicalType.GetUrn() {
		case logicalInstant:
			return binary.BigEndian.AppendUint64(dst, uint64(integer(v))) // the file has the flipped number
		case logicalDecimal:
			return appendDecimal(dst, v.(string))
		}
		return w.typed(dst, info.LogicalType.GetRepresentation(), v)
	}
	switch t.GetAtomicType() {
	case pipepb.AtomicType_INT16:
		return binary.BigEndian.AppendUint16(dst, uint16(integer(v)))
	case pipepb.AtomicType_INT32, pipepb.AtomicType_INT64:
		return AppendVarint(dst, integer(v))
	case pipepb.AtomicType_FLOAT:
		return binary.BigEndian.AppendUint32(dst, math.Float32bits(float32(float(v))))
	case pipepb.AtomicType_DOUBLE:
		return binary.BigEndian.AppendUint64(dst, math.Float64bits(float(v)))
	case pipepb.AtomicType_STRING, pipepb.AtomicType_BYTES:
		return AppendBytes(dst, text(v))
	case pipepb.AtomicType_BOOLEAN:
		return appendBool(dst, v.(bool))
	}
	panic(fmt.Sprintf("no way to write %v", t))
}

// appendDecimal writes the scale, and the number without its point in two's complement.
func appendDecimal(dst []byte, s string) []byte {
	at := strings.IndexByte(s, '.')
	scale := len(s) - at - 1
	n, _ := new(big.Int).SetString(s[:at]+s[at+1:], 10)
	size := n.BitLen()/8 + 1
	if n.Sign() < 0 {
		n.Add(n, new(big.Int).Lsh(big.NewInt(1), uint(8*size)))
	}
	return AppendBytes(AppendVarint(dst, int64(scale)), n.FillBytes(make([]byte, size)))
}

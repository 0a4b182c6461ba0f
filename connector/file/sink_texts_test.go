package file

import (
	"encoding/json"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"
	"unsafe"

	parquetfile "github.com/apache/arrow-go/v18/parquet/file"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// TestSinksWantUTF8: a text in another encoding would make a file that others refuse as a whole, or change it for good.
func TestSinksWantUTF8(t *testing.T) {
	type place struct {
		N    int    `csv:"n" json:"n" avro:"n" parquet:"n"`
		City string `csv:"city" json:"city" avro:"city" parquet:"city"`
		Note string `csv:"-" json:"-" avro:"-" parquet:"-"`
	}
	for name, sink := range map[string]*Sink[place]{
		"csv": CSVSink[place](t.TempDir()), "json": JSONLinesSink[place](t.TempDir()), "avro": AvroSink[place](t.TempDir()), "parquet": ParquetSink[place](t.TempDir()),
	} {
		w := must[operator.Writer[place]](t)(sink.Writer(writerContext(0, 1)))
		ok(t, w.Write(batch(place{1, "Zürich", "Z\xfcrich"})))
		err := w.Write(batch(place{2, "Basel", ""}, place{3, "Z\xfcrich", ""}))
		if err == nil || flow.FailureOf(err).Domain != flow.DomainUser || !strings.Contains(err.Error(), `record 3 of `) || !strings.Contains(err.Error(), `"Z\xfcrich" in the field City is not valid UTF-8`) {
			t.Errorf("%s: %v", name, err)
		}
		ok(t, w.Close())
	}
	lines := must[operator.Writer[string]](t)(TextSink(t.TempDir()).Writer(writerContext(0, 1)))
	ok(t, lines.Write(batch("Z\xfcrich"))) // a text file has any bytes
	ok(t, lines.Close())
}

type shout string

func (s shout) MarshalText() ([]byte, error) { return []byte(strings.ToUpper(string(s))), nil }

func TestTexts(t *testing.T) {
	type inner struct{ Text string }
	type node struct {
		inner
		Pointer *string
		List    []string
		Map     map[string]inner
		Any     any
		Next    *node
		JSON    json.RawMessage
		At      time.Time
		Raw     []byte
		Loud    shout
		hidden  string
	}
	const bad = "\xff"
	text := bad
	round := node{}
	round.Next = &round
	for _, c := range []struct {
		v    node
		json string // the field with the text
		avro string
	}{
		{node{At: time.Now(), Raw: []byte(bad), hidden: bad, Loud: bad}, "", ""},
		{node{inner: inner{bad}}, "inner.Text", "inner.Text"},
		{node{Pointer: &text}, "Pointer", "Pointer"},
		{node{List: []string{"", bad}}, "List", "List"},
		{node{Map: map[string]inner{"a": {bad}}}, "Map", "Map"},
		{node{Map: map[string]inner{bad: {}}}, "Map", "Map"},
		{node{Any: []any{1, map[string]any{"a": bad}}}, "Any", "Any"},
		{node{Any: &node{Next: &node{inner: inner{bad}}}}, "Any", "Any"},
		{node{Next: &node{Next: &node{List: []string{bad}}}}, "Next", "Next"},
		{node{JSON: json.RawMessage(`"` + bad + `"`)}, "JSON", ""},
		{round, "", ""},
	} {
		for tag, field := range map[string]string{"json": c.json, "avro": c.avro} {
			err := textsOf(reflect.TypeFor[node](), tag).check(unsafe.Pointer(&c.v))
			if (err != nil) != (field != "") || err != nil && !strings.Contains(err.Error(), " in the field "+field+" is not") {
				t.Errorf("%s of %+v: %v, want one of the field %q", tag, c.v, err, field)
			}
		}
	}
	if err := textsOf(reflect.TypeFor[map[string]any](), "json").check(unsafe.Pointer(&map[string]any{"a": bad})); err == nil {
		t.Error("a map was taken")
	}
}

// TestParquetCreatedBy: parquet-mr warns of names of another form (its VersionParser).
func TestParquetCreatedBy(t *testing.T) {
	dir := saved(t, ParquetSink[click], clicks(1))
	names, err := filepath.Glob(filepath.Join(dir, "*.parquet"))
	ok(t, err)
	r, err := parquetfile.OpenParquetFile(names[0], false)
	ok(t, err)
	defer r.Close()
	if by := r.MetaData().GetCreatedBy(); !regexp.MustCompile(`^weir version [^ ()]+ \(build [^ ()]+\)$`).MatchString(by) {
		t.Errorf("created by %q", by)
	}
}

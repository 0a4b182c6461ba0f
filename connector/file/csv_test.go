package file

import (
	"encoding/csv"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/weirflow/weir/operator"
)

type order struct {
	ID    int64
	Name  string    `csv:"customer name"`
	Price float64   `csv:"price"`
	Paid  bool      `csv:"paid"`
	When  time.Time `csv:"when"`
	Note  *string   `csv:"note"`
	Left  *int32    `csv:"left"`
}

func TestCSV(t *testing.T) {
	note, empty := "says \"hi\",\nleaves", ""
	left := int32(-3)
	in := "\xef\xbb\xbfid,customer name,price,paid,when,note,left,other\r\n" +
		"1,Ann,1.5,true,2026-01-02T03:04:05Z,,,x\r\n" +
		"\r\n" +
		"2,\"Bob, jr.\",-2e3,false,2026-01-02 03:04:05.5,\"says \"\"hi\"\",\nleaves\",-3,\n" +
		"3,,0,1,2026-01-02,\"\",,"
	want := []order{
		{ID: 1, Name: "Ann", Price: 1.5, Paid: true, When: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)},
		{ID: 2, Name: "Bob, jr.", Price: -2000, When: time.Date(2026, 1, 2, 3, 4, 5, 5e8, time.UTC), Note: &note, Left: &left},
		{ID: 3, Paid: true, When: time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC), Note: &empty},
	}
	for _, data := range [][]byte{[]byte(in), gz(t, []byte(in))} {
		for _, block := range []int{1, 8, 1000} {
			r := run[order]{t: t, src: CSV[order](write(t, "in.csv", data), testBlock(block)), max: 1, restart: func() bool { return true }}
			if err := r.all(); err != nil {
				t.Fatal(err)
			}
			if len(r.bad) > 0 || !reflect.DeepEqual(r.values, want) {
				t.Errorf("block %d: got %+v, bad %v", block, r.values, r.bad)
			}
		}
	}
}

type pair struct {
	A int8
	B string
}

func TestCSVBad(t *testing.T) {
	in := "a,b\n" +
		"x,1\n" + // 2
		"300,1\n" +
		"1\n" +
		"1,2,3\n" +
		"1,\"a\"b\n" + // 6
		"1,ok\n" +
		"1,\"open\n" + // 8: closed in line 9, where text follows
		"2,\"next\"\n" +
		"3,\"never closed\n" + // 10
		"4,end\n"
	r := run[pair]{t: t, src: CSV[pair](write(t, "in.csv", []byte(in)), testBlock(4)), max: 1}
	if err := r.all(); err != nil {
		t.Fatal(err)
	}
	if want := []pair{{1, "ok"}, {2, "next"}, {4, "end"}}; !slices.Equal(r.values, want) {
		t.Errorf("got %+v", r.values)
	}
	var got strings.Builder
	for _, b := range r.bad {
		fmt.Fprintf(&got, "%s %q %s\n", filepath.Base(b.Where), b.Raw, b.Reason)
	}
	want := `in.csv:2 "x,1" column "a": "x" is not an integer of 8 bits
in.csv:3 "300,1" column "a": "300" is out of range for an integer of 8 bits
in.csv:4 "1" it has 1 field, but there are 2 columns; set NullPadding if rows may omit trailing values
in.csv:5 "1,2,3" it has 3 fields, but there are 2 columns
in.csv:6 "1,\"a\"b" column 2 has characters after its closing quote
in.csv:8 "1,\"open" column 2 has characters after its closing quote
in.csv:10 "3,\"never closed" a quote is not closed before the end of the file; set NoQuotes if quotes in this file are literal characters
`
	if got.String() != want {
		t.Errorf("bad records:\n%swant\n%s", got.String(), want)
	}
}

func TestCSVUnclosedAboveMaxRecord(t *testing.T) {
	in := "a,b\n1,\"open\n" + strings.Repeat("2,two\n", 100) + "3,\"" + strings.Repeat("z", 300) + "\n4,four"
	for _, block := range []int{8, 4096} {
		r := run[pair]{t: t, src: CSV[pair](write(t, "in.csv", []byte(in)), MaxRecord(100), testBlock(block)), max: 3}
		if err := r.all(); err != nil {
			t.Fatal(err)
		}
		if len(r.values) != 101 || r.values[100] != (pair{4, "four"}) || len(r.bad) != 2 {
			t.Errorf("block %d: %d records, bad %v", block, len(r.values), r.bad)
		}
		if !strings.HasSuffix(r.bad[0].Where, ":2") || !strings.HasSuffix(r.bad[1].Where, ":103") {
			t.Errorf("block %d: bad at %s and %s", block, r.bad[0].Where, r.bad[1].Where)
		}
	}
}

func TestCSVRefused(t *testing.T) {
	path := write(t, "in.csv", []byte("a,b\n1,2\n"))
	type chanField struct{ C chan int }
	type twice struct {
		A int
		B int `csv:"A"`
	}
	type missing struct{ A, Z int }
	for _, c := range []struct {
		err  func() error
		want string
	}{
		{func() error { return (&run[chanField]{t: t, src: CSV[chanField](path)}).all() }, "field C of file.chanField has type chan int"},
		{func() error { return (&run[int]{t: t, src: CSV[int](path)}).all() }, "int is not a struct"},
		{func() error { return (&run[twice]{t: t, src: CSV[twice](path)}).all() }, `both named "A"`},
		{func() error { return (&run[missing]{t: t, src: CSV[missing](path)}).all() }, `no column "Z" for the field Z`},
		{func() error { return (&run[missing]{t: t, src: CSV[missing](path, Columns("a"))}).all() }, `the option Columns names ["a"]`},
		{func() error { return (&run[pair]{t: t, src: CSV[pair](path, Comma('"'))}).all() }, "Comma is '\"'"},
		{func() error { return (&run[pair]{t: t, src: CSV[pair]("")}).all() }, "the path is empty"},
	} {
		if err := c.err(); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

// TestCSVSplitsAndRestarts writes records with the standard library and reads them
// in all ways.
func TestCSVSplitsAndRestarts(t *testing.T) {
	type row struct{ A, B string }
	dir := t.TempDir()
	n := 0
	rapid.Check(t, func(rt *rapid.T) {
		single := rapid.Bool().Draw(rt, "single")
		chars := []string{"a", "b,", "\"", "\"\"", "é", " ", "'"}
		if !single {
			chars = append(chars, "\n", "\n\n", "x\ny")
		}
		cell := rapid.Map(rapid.SliceOfN(rapid.SampledFrom(chars), 0, 6), func(s []string) string { return strings.Join(s, "") })
		var in strings.Builder
		w := csv.NewWriter(&in)
		w.UseCRLF = rapid.Bool().Draw(rt, "crlf")
		header := rapid.Bool().Draw(rt, "header")
		opts := []CSVOption{SplitSize(rapid.Int64Range(1, 60).Draw(rt, "split")), testBlock(rapid.IntRange(1, 64).Draw(rt, "block"))}
		if header {
			w.Write([]string{"B", "A"})
		} else {
			opts = append(opts, Columns("B", "A"))
		}
		if single {
			opts = append(opts, SingleLine())
		}
		var want []row
		for range rapid.IntRange(0, 8).Draw(rt, "rows") {
			r := row{cell.Draw(rt, "a"), cell.Draw(rt, "b")}
			w.Write([]string{r.B, r.A})
			if w.UseCRLF {
				// The standard writer makes "\r\n" of a newline in a field.
				r.A, r.B = strings.ReplaceAll(r.A, "\n", "\r\n"), strings.ReplaceAll(r.B, "\n", "\r\n")
			}
			if r != (row{}) { // which is a row without any value
				want = append(want, r)
			}
		}
		w.Flush()
		n++
		path := filepath.Join(dir, fmt.Sprint(n))
		if err := os.WriteFile(path, []byte(in.String()), 0o666); err != nil {
			rt.Fatal(err)
		}
		r := run[row]{t: t, src: CSV[row](path, opts...),
			max:     rapid.IntRange(1, 5).Draw(rt, "max"),
			restart: func() bool { return rapid.IntRange(0, 3).Draw(rt, "restart") == 0 },
		}
		if err := r.all(); err != nil {
			rt.Fatal(err)
		}
		if !slices.Equal(r.values, want) || len(r.bad) > 0 {
			rt.Fatalf("got %q, want %q, bad %v", r.values, want, r.bad)
		}
	})
}

// FuzzCSV compares the reader with the standard library's. It differs in skipping blank rows, and in
// reporting rows that are not UTF-8 as bad records.
func FuzzCSV(f *testing.F) {
	for _, s := range []string{"a,b\n", "\"a\nb\",c\r\n", "a\"b,c\n\"x\ny,z", "\"\"\"\",\n", "a,\"b\"c\n1,2\n", "\"\xe9\",", " ,", "\x1f\x8b"} {
		f.Add([]byte(s), uint8(3))
	}
	type row struct{ A, B string }
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, in []byte, block uint8) {
		path := filepath.Join(dir, "in")
		if err := os.WriteFile(path, in, 0o666); err != nil {
			t.Fatal(err)
		}
		r := run[row]{t: t, src: CSV[row](path, Columns("A", "B"), testBlock(int(block)+1), MaxRecord(1000)), max: 3, restart: func() bool { return true }}
		if err := r.all(); err != nil && asIs(in) {
			t.Fatal(err)
		}
		if !asIs(in) || strings.Contains(string(in), "\r") || strings.HasPrefix(string(in), string(mark)) || len(in) > 900 {
			return // the library knows no other formats and encodings, lone carriage returns or byte order marks
		}
		std := csv.NewReader(strings.NewReader(string(in)))
		std.FieldsPerRecord = 2
		rows, err := std.ReadAll()
		if err != nil || strings.HasSuffix(string(in), "\x1a") {
			return
		}
		var want []row
		for _, s := range rows {
			if utf8.ValidString(s[0]) && utf8.ValidString(s[1]) {
				want = append(want, row{s[0], s[1]})
			}
		}
		bad := len(rows) - len(want)
		blank := func(r row) bool { return strings.Trim(r.A+r.B, " \t") == "" }
		want = slices.DeleteFunc(want, blank)
		got := slices.DeleteFunc(r.values, blank) // the reader keeps those with quotes
		if !slices.Equal(got, want) || len(r.bad) != bad {
			t.Fatalf("got %q, want %q, bad %v", got, want, r.bad)
		}
	})
}

// BenchmarkCSV reads rows as shops have them. Dates and times cost the same in all spellings, and quotes little.
func BenchmarkCSV(b *testing.B) {
	for _, c := range []struct{ name, header, row string }{
		{"RFC3339", "id,item,price,day", "%d,Lamp,99.5,2026-01-02T03:04:05Z\n"},
		{"date", "id,item,price,day", "%d,Lamp,99.5,2026-01-02\n"},
		{"date-and-time", "id,item,price,day", "%d,Lamp,99.5,2026-01-02 03:04:05\n"},
		{"quotes", "id,item,price,day", "%d,\"Lamp\",99.5,2026-01-02T03:04:05Z\n"},
		{"semicolons", "id;item;price;day", "%d;Lamp;99.5;2026-01-02T03:04:05Z\n"},
		{"umlauts", "id,item,price,day", "%d,Türgriff für Küchenschränke,99.5,2026-01-02T03:04:05Z\n"},
	} {
		b.Run(c.name, func(b *testing.B) {
			const rows = 100_000
			var in strings.Builder
			in.WriteString(c.header + "\n")
			for i := range rows {
				fmt.Fprintf(&in, c.row, i)
			}
			src := CSV[purchase](write(b, "in.csv", []byte(in.String())))
			b.SetBytes(int64(in.Len()))
			b.ReportAllocs()
			for b.Loop() {
				r := run[purchase]{t: b, src: src, log: slog.New(slog.DiscardHandler)}
				splits := must[[]operator.Split](b)(r.discover())
				rd := r.reader()
				ok(b, rd.Add(splits[0]))
				var into operator.Records[purchase]
				n := 0
				for into.Done = false; !into.Done; n += len(into.Values) {
					into.Truncate()
					must[operator.Status](b)(rd.Read(&into, 1024))
				}
				ok(b, rd.Close())
				if n != rows || len(r.bad) > 0 {
					b.Fatal(n, r.bad)
				}
			}
		})
	}
}

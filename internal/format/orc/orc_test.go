package orc

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/weirflow/weir/table"
)

func load(t testing.TB, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func fixtures(t testing.TB) []string {
	paths, _ := filepath.Glob("testdata/*.orc")
	if len(paths) != 5 {
		t.Fatalf("the fixtures are %q", paths)
	}
	return paths
}

// scan reads the first rows of every stripe of a column, and calls each for every batch.
func scan(f *File, source io.ReaderAt, i int, rows int64, each func(c *Column, stripe int, v *table.Vector, n int) error) error {
	r := f.NewReader(source)
	c, err := r.Column(i)
	var v table.Vector
	for stripe := 0; stripe < len(f.Stripes) && err == nil; stripe++ {
		if f.Stripes[stripe].Rows == 0 {
			continue
		}
		err = r.OpenStripe(stripe)
		for row := int64(0); row < min(f.Stripes[stripe].Rows, rows) && err == nil; {
			n := r.Batch(row, int(min(r.GroupRows()-row%r.GroupRows(), 4096)))
			if err = c.Read(&v); errors.Is(err, ErrBatchTooLarge) {
				err = nil
			} else if err == nil {
				err, row = each(c, stripe, &v, n), row+int64(n)
			}
		}
	}
	return err
}

func format(v *table.Vector, t table.Type, row int) string {
	if v.Null(row) {
		return "null"
	}
	return v.Text(t, row)
}

// readAllText returns the values of a column as text.
func readAllText(data []byte, i int) (values []string, _ error) {
	f, err := Open(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return nil, err
	}
	err = scan(f, bytes.NewReader(data), i, math.MaxInt64, func(_ *Column, _ int, v *table.Vector, n int) error {
		for row := range n {
			values = append(values, format(v, f.Columns[i].Type, row))
		}
		return nil
	})
	return values, err
}

func open(t testing.TB, data []byte) *File {
	t.Helper()
	f, err := Open(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func decodeJSON(r io.Reader) (all []any) {
	d := json.NewDecoder(r)
	for d.UseNumber(); ; {
		var v any
		if d.Decode(&v) != nil {
			return all
		}
		all = append(all, v)
	}
}

// TestValues compares the files that pyarrow has written with the rows that it was given.
func TestValues(t *testing.T) {
	z, err := gzip.NewReader(bytes.NewReader(load(t, "testdata/rows.jsonl.gz")))
	if err != nil {
		t.Fatal(err)
	}
	rows := decodeJSON(z)
	for _, path := range fixtures(t) {
		data := load(t, path)
		f := open(t, data)
		if len(f.Stripes) != 3 || len(f.Columns) < 18 {
			t.Fatalf("%s has %d stripes and %d columns", path, len(f.Stripes), len(f.Columns))
		}
		for i, c := range f.Columns {
			values, err := readAllText(data, i)
			if err != nil || len(values) != len(rows) {
				t.Fatalf("%s: %s has %d values: %v", path, c.Name, len(values), err)
			}
			for row, got := range values {
				want := rows[row].(map[string]any)[c.Name]
				same := got == fmt.Sprint(want) || got+".0" == fmt.Sprint(want)
				if want == nil || c.Type.Kind >= table.Array {
					same = reflect.DeepEqual(decodeJSON(strings.NewReader(got)), []any{want})
				}
				if !same {
					t.Fatalf("%s: %s is %s in row %d, want %v", path, c.Name, got, row, want)
				}
			}
		}
	}
}

// checkRandomAccess compares batches at random rows with a sequential read.
func checkRandomAccess(t *testing.T, data []byte) {
	f, random := open(t, data), rand.New(rand.NewPCG(1, 2))
	for i, column := range f.Columns {
		want, err := readAllText(data, i)
		if err != nil {
			t.Fatal(err)
		}
		r := f.NewReader(bytes.NewReader(data))
		c, _ := r.Column(i)
		var v table.Vector
		for stripe, s := range f.Stripes {
			for try := 0; try < 1+60/len(f.Stripes) && s.Rows > 0; try++ {
				if try == 0 {
					err = r.OpenStripe(stripe)
				}
				row := random.Int64N(s.Rows)
				n := r.Batch(row, 1+random.IntN(40))
				if err = errors.Join(err, c.Read(&v)); err != nil {
					t.Fatalf("row %d of stripe %d: %v", row, stripe, err)
				}
				for j := range n {
					if got := format(&v, column.Type, j); got != want[row:][j] {
						t.Fatalf("%s is %s in row %d+%d of stripe %d, want %s", column.Name, got, row, j, stripe, want[row:][j])
					}
				}
			}
			want = want[s.Rows:]
		}
	}
}

// checkStatistics verifies that no statistics rule out a value that their rows have. It returns the columns whose row
// groups have bounds.
func checkStatistics(t *testing.T, data []byte) map[string]bool {
	f, bounded := open(t, data), map[string]bool{}
	for i, column := range f.Columns {
		err := scan(f, bytes.NewReader(data), i, 30_000, func(c *Column, stripe int, v *table.Vector, n int) error {
			size := c.r.GroupRows()
			group := c.r.row / size
			ofStripe, err := c.StripeStatistics(stripe)
			ofGroup, groupErr := c.GroupStatistics(group)
			if ofGroup.Min != nil {
				bounded[column.Name] = true
			}
			rows := []int64{f.Rows, f.Stripes[stripe].Rows, min(size, f.Stripes[stripe].Rows-group*size)}
			for level, s := range []table.ColumnStatistics{f.Statistics(i), ofStripe, ofGroup} {
				for row := 0; row < n; row += 1 + int(f.Rows/100_000) {
					w := table.NotNull("")
					if value := v.Value(column.Type, row); v.Null(row) {
						w = table.Null("")
					} else if value != nil {
						w = table.Equal("", value)
					}
					if !w.MayMatch(s, rows[level]) {
						return fmt.Errorf("the statistics %+v of level %d rule out %s%s", s, level, column.Name, w)
					}
				}
			}
			return errors.Join(err, groupErr)
		})
		if err != nil {
			t.Error(err)
		}
	}
	return bounded
}

func TestRandomAccess(t *testing.T) {
	for _, path := range fixtures(t) {
		t.Run(path, func(t *testing.T) {
			data := load(t, path)
			checkRandomAccess(t, data)
			f := open(t, data)
			for i := range f.Columns {
				r := f.NewReader(bytes.NewReader(data))
				c, _ := r.Column(i)
				for stripe := range f.Stripes {
					err := errors.Join(r.OpenStripe(stripe), c.moveTo(0))
					if found, seekErr := c.seek(299 / f.stride); !found || errors.Join(err, seekErr) != nil {
						t.Errorf("the row index of %s in stripe %d is not used: %v, %v", c.name, stripe, err, seekErr)
					}
				}
			}
		})
	}
}

func TestStatistics(t *testing.T) {
	for _, path := range fixtures(t) {
		bounded := checkStatistics(t, load(t, path))
		for name := range strings.FieldsSeq("id flag tiny big real double price wide word day local instant") {
			if !bounded[name] {
				t.Errorf("%s: the row groups of %s have no bounds", path, name)
			}
		}
	}
}

func TestAllocations(t *testing.T) {
	data := load(t, "testdata/uncompressed.orc")
	f := open(t, data)
	for i, column := range f.Columns {
		if column.Type.Kind >= table.Array {
			continue
		}
		r := f.NewReader(bytes.NewReader(data))
		c, _ := r.Column(i)
		err := r.OpenStripe(0)
		var v table.Vector
		allocations := testing.AllocsPerRun(5, func() {
			r.Batch(0, 300)
			err = errors.Join(err, c.Read(&v))
		})
		if allocations > 1 || err != nil {
			t.Errorf("a batch of %s takes %v allocations: %v", column.Name, allocations, err)
		}
	}
}

// readDamaged reads a part of every column, with seeks and statistics, and checks the kind of each error.
func readDamaged(t *testing.T, data []byte) (failed bool) {
	check := func(err error) {
		if err != nil && !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrUnsupported) && !errors.Is(err, ErrTransactional) &&
			!errors.Is(err, ErrBatchTooLarge) {
			t.Fatalf("the error %q has no kind", err)
		}
		failed = failed || err != nil
	}
	f, err := Open(bytes.NewReader(data), int64(len(data)))
	check(err)
	if err != nil {
		return true
	}
	for i := range f.Columns[:min(len(f.Columns), 30)] {
		f.Statistics(i)
		check(scan(f, bytes.NewReader(data), i, 1, func(c *Column, stripe int, v *table.Vector, n int) error {
			format(v, f.Columns[i].Type, n-1)
			row := min(c.r.stripe.Rows-1, 250)
			_, err := c.StripeStatistics(stripe)
			_, groupErr := c.GroupStatistics(row / c.r.GroupRows())
			c.r.Batch(row, 10)
			return errors.Join(err, groupErr, c.Read(v))
		}))
	}
	return failed
}

func TestDamage(t *testing.T) {
	random, failures := rand.New(rand.NewPCG(3, 4)), 0
	for _, path := range fixtures(t) {
		whole := load(t, path)
		if readDamaged(t, whole) || !readDamaged(t, whole[:len(whole)-1]) {
			t.Fatalf("%s fails, or is read without its last byte", path)
		}
		for range 20 {
			data := bytes.Clone(whole)
			for range 1 + random.IntN(20) {
				data[random.IntN(len(data))] = byte(random.Uint32())
			}
			if readDamaged(t, data) {
				failures++
			}
		}
	}
	if failures < 30 {
		t.Errorf("only %d of 100 damaged files fail", failures)
	}
}

func FuzzRead(f *testing.F) {
	f.Add(load(f, "testdata/uncompressed.orc"))
	for _, c := range builtCases() {
		f.Add(c.file.bytes())
	}
	f.Fuzz(func(t *testing.T, data []byte) { readDamaged(t, data) })
}

// BenchmarkRead decodes all columns of the file that WEIR_ORC names, or of a small one.
func BenchmarkRead(b *testing.B) {
	path := os.Getenv("WEIR_ORC")
	if path == "" {
		path = "testdata/zstd.orc"
	}
	data := load(b, path)
	f := open(b, data)
	for i, c := range f.Columns {
		b.Run(c.Name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := scan(f, bytes.NewReader(data), i, math.MaxInt64, func(*Column, int, *table.Vector, int) error { return nil }); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N)/float64(f.Rows), "ns/row")
		})
	}
}

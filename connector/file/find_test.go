package file

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// oneFile is the finder of a table with one data file.
type oneFile struct {
	Finder
	file Find
}

func (f oneFile) Find(context.Context) (Finds, error) { return Finds{Files: []Find{f.file}}, nil }
func (oneFile) Close() error                          { return nil }

func foundAs(f Find) ColumnOption {
	return FoundBy(func() (Finder, error) { return oneFile{file: f}, nil }, false)
}

// dataFile writes a file with one value, in a column with the field id 1.
func dataFile(t *testing.T, c table.Column, v connector.Value) Find {
	t.Helper()
	dir := t.TempDir()
	j := &sinktest.Job[connector.Row]{Name: "job"}
	defer j.Stop()
	if err := j.Start(t.Context(), RowSink(dir, "parquet", []table.Column{c}, ColumnIDs(map[string]int32{c.Name: 1}))); err != nil {
		t.Fatal(err)
	}
	if err := j.Write(connector.Row{v}); err != nil {
		t.Fatal(err)
	}
	if _, err := j.End(t.Context()); err != nil {
		t.Fatal(err)
	}
	files, err := WrittenIn(j.Prepared)
	if err != nil {
		t.Fatal(err)
	}
	return Find{Path: filepath.Join(dir, files[0].Name), Size: files[0].Size, Note: []byte{1}}
}

// firstRowOf returns the first row of a table as strings.
func firstRowOf(t *testing.T, columns []table.Column, opts ...ColumnOption) (row []string, err error) {
	t.Helper()
	schema := table.Schema{Columns: columns}
	r := run[table.Chunk]{t: t, src: ParquetTable("table", schema, opts...).Scan(schema.Names())}
	if err := r.all(); err != nil {
		return nil, err
	}
	for i, v := range r.values[0].Columns {
		row = append(row, "NULL")
		if !v.Null(0) {
			row[i] = v.Text(columns[i].Type, 0)
		}
	}
	return row, nil
}

func TestColumnsThatDifferInCase(t *testing.T) {
	f := dataFile(t, table.Column{Name: "k", Type: table.Int64.Of()}, connector.Value{Integer: 7})
	f.Values = map[string]*string{"p": new("8")}
	view := ViewedBy(func(context.Context, []byte) (*parquet.View, error) {
		return &parquet.View{Columns: map[int32]string{1: "k", 2: "K", 3: "p", 4: "P"}}, nil
	})
	var columns []table.Column
	for _, name := range []string{"k", "K", "p", "P"} {
		columns = append(columns, table.Column{Name: name, Type: table.Int64.Of(), Optional: true})
	}
	if got, err := firstRowOf(t, columns, foundAs(f), view); err != nil || !slices.Equal(got, []string{"7", "NULL", "8", "NULL"}) {
		t.Errorf("the chunk has %q: %v", got, err)
	}
	type row struct {
		Old          int64  `parquet:"k"`
		New          *int64 `parquet:"K"`
		OldPartition int64  `parquet:"p"`
		NewPartition *int64 `parquet:"P"`
	}
	r := run[row]{t: t, src: Parquet[row]("table", foundAs(f), view, Where(table.Null("K")))}
	if err := r.all(); err != nil || !slices.Equal(r.values, []row{{Old: 7, OldPartition: 8}}) {
		t.Errorf("the structs are %+v: %v", r.values, err)
	}
}

func TestTableTypeOverridesAnnotation(t *testing.T) {
	const uuid = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
	for _, c := range []struct {
		stored, declared table.Kind
		value            connector.Value
		want             string
	}{
		{table.Bytes, table.Text, connector.Value{Text: "abc"}, "abc"},
		{table.Text, table.Bytes, connector.Value{Text: "abc"}, `\x616263`},
		{table.Instant, table.Timestamp, connector.Value{Integer: 1e6}, "1970-01-01 00:00:01"},
		{table.UUID, table.Bytes, connector.Value{Text: uuid}, `\x` + strings.ReplaceAll(uuid, "-", "")},
		{table.Bytes, table.UUID, connector.Value{Text: "abc"}, "of type bytea, but the table has it as uuid"},
		{table.Int64, table.Int32, connector.Value{Integer: 1}, "of type bigint, but the table has it as integer"},
	} {
		f := dataFile(t, table.Column{Name: "v", Type: c.stored.Of()}, c.value)
		got, err := firstRowOf(t, []table.Column{{Name: "v", Type: c.declared.Of()}}, foundAs(f))
		if err != nil && !strings.Contains(err.Error(), c.want) || err == nil && got[0] != c.want {
			t.Errorf("%s read as %s: %q, %v; want %s", c.stored, c.declared, got, err, c.want)
		}
	}
	if fixed := (&parquet.Schema{Physical: parquet.Fixed, Length: 16}); !storedAs(table.UUID.Of(), table.Bytes.Of(), fixed) {
		t.Error("16 bytes without an annotation are not read as a UUID")
	}
}

func TestMissingOrResizedDataFile(t *testing.T) {
	columns := []table.Column{{Name: "v", Type: table.Int64.Of()}}
	f := dataFile(t, columns[0], connector.Value{Integer: 1})
	f.Size++
	if _, err := firstRowOf(t, columns, foundAs(f)); !errors.Is(err, ErrChanged) || !strings.Contains(err.Error(), "metadata records") {
		t.Errorf("a file of another size: %v", err)
	}
	if err := os.Remove(f.Path); err != nil {
		t.Fatal(err)
	}
	for _, f.Size = range []int64{100, 1 << 40} { // The enumerator opens a large file itself.
		if _, err := firstRowOf(t, columns, foundAs(f)); !errors.Is(err, ErrVanished) || !strings.Contains(err.Error(), "VACUUM") {
			t.Errorf("a missing file of %d bytes: %v", f.Size, err)
		}
	}
}

package file

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/scantest"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// writeRows writes one file, in row groups of about the given size, and opens its directory.
func writeRows(t *testing.T, format string, columns []table.Column, rowGroup int64, rows []connector.Row) *Table {
	t.Helper()
	dir := t.TempDir()
	writeAll(t, RowSink(dir, format, columns, func(s *sinkSettings) { s.testing.rowGroup = rowGroup }), rows)
	return openTable(t, dir, nil)
}

func writeAll[T any](t *testing.T, sink *Sink[T], rows []T) {
	t.Helper()
	j := &sinktest.Job[T]{Name: "job"}
	defer j.Stop()
	err := j.Start(t.Context(), sink)
	if err == nil {
		err = j.Write(rows...)
	}
	if err == nil {
		_, err = j.End(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func openTable(t *testing.T, path string, declared []table.Column) *Table {
	t.Helper()
	opened, err := OpenDeclared(t.Context(), path, declared)
	if err != nil {
		t.Fatal(err)
	}
	return opened
}

func TestScanContract(t *testing.T) {
	columns := scantest.Columns(table.Bool, table.Int16, table.Int64, table.Float32, table.Float64, table.Decimal, table.Text, table.Bytes,
		table.UUID, table.Date, table.TimeOfDay, table.Timestamp, table.Instant)
	columns = append(columns, table.Column{Name: "wide", Type: table.Type{Kind: table.Decimal, Digits: 30, Scale: 4}, Optional: true})
	var rows []connector.Row
	for batch := range 8 {
		rows = append(rows, scantest.Sample(columns, batch, 25)...)
	}
	t.Run("parquet", func(t *testing.T) {
		files := writeRows(t, "parquet", columns, 1000, rows)
		if groups := len(files.footers[0].Groups); groups < 8 {
			t.Fatalf("the file has only %d row groups", groups)
		}
		scantest.Check(t, files, scantest.Options{Rounds: 500})
		if s := files.Statistics("id"); s.Rows != 200 || s.Columns[0].Min != int64(-30) || s.Columns[0].Max != int64(51) {
			t.Errorf("the statistics are %+v", s)
		}
	})
	t.Run("csv", func(t *testing.T) {
		scantest.Check(t, writeRows(t, "csv", columns, 0, rows), scantest.Options{Rounds: 40})
	})
	t.Run("json", func(t *testing.T) {
		scantest.Check(t, openTable(t, "testdata/example/clicks.jsonl", nil), scantest.Options{Rounds: 40})
	})
	// Other writers store unsigned integers, INT96, nanoseconds and decimals as bytes.
	for _, name := range []string{"int96", "types", "prices-5-decimal"} {
		t.Run(name, func(t *testing.T) {
			scantest.Check(t, openTable(t, "testdata/columns/"+name+".parquet", nil), scantest.Options{Rounds: 100})
		})
	}
}

// TestPointLookupReadsOneRowGroup counts the bytes that id = 5 reads of a sorted file of 100 row groups.
func TestPointLookupReadsOneRowGroup(t *testing.T) {
	columns := []table.Column{{Name: "id", Type: table.Int64.Of()}, {Name: "v", Type: table.Int64.Of()}}
	rows := make([]connector.Row, 200_000)
	for i := range rows {
		rows[i] = connector.Row{{Integer: int64(i)}, {Integer: int64(uint64(i) * 0x9e3779b97f4a7c15)}}
	}
	files := writeRows(t, "parquet", columns, 2000*16, rows)
	groups := int64(len(files.footers[0].Groups))
	if groups < 90 {
		t.Fatalf("the file has only %d row groups", groups)
	}
	p, err := table.PredicateOf(table.Equal("id", int64(5)), columns[0].Type)
	if err != nil {
		t.Fatal(err)
	}
	src := files.Source(table.ScanRequest{Columns: []string{"v"}, Predicates: []table.Predicate{p}})
	r := &run[table.Chunk]{t: t, src: src}
	splits, err := r.discover()
	if err != nil || len(splits) != 1 {
		t.Fatalf("%d splits, %v", len(splits), err)
	}
	reader := r.reader()
	defer reader.Close()
	if err := reader.Add(splits[0]); err != nil {
		t.Fatal(err)
	}
	var read operator.Records[table.Chunk]
	var bytes int64
	for !read.Done {
		if _, err := reader.Read(&read, 1); err != nil {
			t.Fatal(err)
		}
		bytes += read.Bytes
	}
	if len(read.Values) != 1 || read.Values[0].Rows != 1 || read.Values[0].Columns[0].Integers[0] != rows[5][1].Integer {
		t.Errorf("the scan returns %+v", read.Values)
	}
	const footer = 64 << 10
	if bytes == 0 || bytes > footer+2*files.Size()/groups {
		t.Errorf("the scan reads %d of %d bytes in %d row groups", bytes, files.Size(), groups)
	}
}

func TestLimitEndsScan(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a", "b", "c"} {
		if err := os.WriteFile(filepath.Join(dir, name+".jsonl"), []byte("{\"n\":1}\n{\"n\":2}\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	j := sourcetest.Start(t, openTable(t, dir, nil).Source(table.ScanRequest{Limit: 3}), sourcetest.Options{}, nil)
	j.ReadAll()
	if len(j.Records) != 2 {
		t.Errorf("a scan of 3 rows reads %d files of 2 rows", len(j.Records))
	}
}

func TestSift(t *testing.T) {
	columns := []table.Column{{Name: "id", Type: table.Int64.Of()}, {Name: "v", Type: table.Int64.Of()}}
	files := writeRows(t, "parquet", columns, 0, []connector.Row{{{Integer: 1}, {Integer: 10}}, {{Integer: 2}, {Integer: 20}}})
	p, err := table.PredicateOf(table.Equal("id", int64(2)), columns[0].Type)
	if err != nil {
		t.Fatal(err)
	}
	sieves := func() []table.Sieve { //nolint:staticcheck // The deprecated API must keep working.
		return []table.Sieve{{Columns: []int{0}, Choose: p.NewFilter()}} //nolint:staticcheck // as above
	}
	j := sourcetest.Start(t, files.Sift([]string{"id", "v"}, []bool{false, true}, sieves), sourcetest.Options{}, nil)
	j.ReadAll()
	if c := j.Values()[0]; c.Rows != 1 || c.Columns[0].Integers != nil || c.Columns[1].Integers[0] != 20 {
		t.Errorf("the scan returns %+v", c)
	}
}

// TestDefinedScanContract covers pruning and resuming for partitions, nested columns, and the formats that are converted.
func TestDefinedScanContract(t *testing.T) {
	columns := []table.Column{{Name: "id", Type: table.Int64.Of()}, {Name: "part", Type: table.Int64.Of()},
		{Name: "list", Type: table.ArrayOf(table.Int64.Of())}}
	const rows = rowsPerChunk + 200
	for _, format := range []string{"parquet", "xlsx", "json", "avro"} {
		t.Run(format, func(t *testing.T) {
			options := map[string]string{"path": t.TempDir(), "format": format, "partition_by": "part"}
			type record struct{ ID, Part int64 }
			var records []record
			var all []connector.Row
			for i := range int64(rows) {
				part := min(i/50, 2)
				records = append(records, record{i, part})
				all = append(all, connector.Row{{Integer: i}, {Integer: part, Null: part == 0}, {Text: fmt.Sprintf("{%d,NULL}", i)}})
			}
			switch format {
			case "json":
				document, _ := json.MarshalIndent(records, "", " ")
				if err := os.WriteFile(filepath.Join(options["path"], "all.json"), document, 0o666); err != nil {
					t.Fatal(err)
				}
			case "avro":
				writeAll(t, AvroSink[record](options["path"]), records)
			default:
				sink, err := DefinedSink(connector.Define("t", table.Schema{Columns: columns}, options))
				if err != nil {
					t.Fatal(err)
				}
				writeAll(t, sink, all)
			}
			files, err := OpenDefined(t.Context(), connector.Define("t", table.Schema{}, options))
			if err != nil {
				t.Fatal(err)
			}
			// Only the order of the row positions is defined, and not their values.
			files.schema.Columns = files.schema.Columns[:len(files.schema.Columns)-1]
			scantest.Check(t, files, scantest.Options{Rounds: 12})
			if files.isStored("part") {
				return
			}
			if opened := scantest.Examined(t, files, table.Equal("part", int64(1))); opened != 1 { // The filter sees one row of each file.
				t.Errorf("a scan of one partition opens %d files", opened)
			}
		})
	}
}

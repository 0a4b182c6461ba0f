package delta

import (
	"bytes"
	"math"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// boundedColumns are those whose bounds cannot be taken from the footer.
var boundedColumns = []table.Column{
	{Name: "b", Type: table.Bool.Of(), Optional: true},
	{Name: "d", Type: table.Type{Kind: table.Decimal, Digits: 38, Scale: 2}, Optional: true},
	{Name: "s", Type: table.Text.Of(), Optional: true},
	{Name: "x", Type: table.Float64.Of(), Optional: true},
}

func boundedRow(x float64, d string) connector.Row {
	return connector.Row{{Integer: 1}, {Text: d}, {Text: strings.Repeat("é", 40)}, {Float: x}}
}

// commitRows writes one version of a new table.
func commitRows(t *testing.T, partitions string, columns []table.Column, rows ...connector.Row) *owner {
	t.Helper()
	o, j := newOwner(t, t.TempDir()), &sinktest.Job[connector.Row]{Name: "job"}
	defer j.Stop()
	no(t, rowSink(t, j, o.location, partitions, columns...))
	no(t, j.Write(rows...))
	_, err := j.End(t.Context())
	no(t, err)
	return o
}

func TestBoundsCoverAllColumnsOrNone(t *testing.T) {
	const all = `"minValues":{"b":true,"d":-12345678901234567890.50,"s":"","x":1.5},` +
		`"maxValues":{"b":true,"d":0.25,"s":"` + greatestString + `","x":2.5},`
	null := connector.Value{Null: true}
	for x, bounds := range map[float64]string{2.5: all, math.NaN(): "", math.Inf(1): ""} {
		o := commitRows(t, "", boundedColumns, boundedRow(1.5, "-1"), connector.Row{null, null, null, null},
			boundedRow(x, "-12345678901234567890.5"), boundedRow(2, "0.25"))
		want := `{"numRecords":4,` + bounds + `"nullCount":{"b":1,"d":1,"s":1,"x":1}}`
		if got := o.latest().ordered()[0].Stats; got != want {
			t.Errorf("with %v the statistics are %s, want %s", x, got, want)
		}
	}
}

func TestStatsOfRowGroupsWithAndWithoutNulls(t *testing.T) {
	var b bytes.Buffer
	columns := []parquet.Schema{{Name: "n", Physical: parquet.Int64, Optional: true}}
	w, err := parquet.NewWriter(&b, columns, parquet.Snappy, "weir version 1")
	no(t, err)
	no(t, w.Columns[0].Int64(7))
	no(t, w.Flush())
	no(t, w.Columns[0].Null())
	no(t, w.Close())
	r := bytes.NewReader(b.Bytes())
	footer, err := parquet.ReadFooter(r, r.Size())
	no(t, err)
	s, err := statsOf(r, footer, 2, nil)
	if err != nil || s.NullCount["n"] != 1 || s.MinValues["n"] != int64(7) || s.MaxValues["n"] != int64(7) {
		t.Errorf("the statistics are %+v: %v", s, err)
	}
}

func TestBoundsHaveTheTablesType(t *testing.T) {
	type event struct{ At flow.Time }
	o, j := newOwner(t, t.TempDir()), &sinktest.Job[event]{Name: "job"}
	defer j.Stop()
	no(t, j.Start(t.Context(), Sink[event](o.location)))
	no(t, j.Write(event{7}))
	_, err := j.End(t.Context())
	no(t, err)
	if got := o.latest().ordered()[0].Stats; !strings.Contains(got, `"minValues":{"At":7}`) {
		t.Errorf("the statistics of a long are %s", got)
	}
}

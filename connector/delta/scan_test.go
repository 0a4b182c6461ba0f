package delta

import (
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/scantest"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/table"
)

var scanColumns = scantest.Columns(table.Bool, table.Int64, table.Float32, table.Float64, table.Decimal, table.Text,
	table.Bytes, table.Date, table.Instant)

func openProvider(t *testing.T, location string) connector.TableProvider {
	t.Helper()
	opened, err := Driver().Open(t.Context(), connector.Define("t", table.Schema{}, map[string]string{"path": location}))
	no(t, err)
	return opened.(connector.TableProvider)
}

// sampleTable writes 8 commits of 10 rows.
func sampleTable(t *testing.T, partitions string, columns []table.Column) connector.TableProvider {
	t.Helper()
	location := t.TempDir()
	options := map[string]string{"path": location, "partition-by": partitions}
	sink, err := Driver().Append(connector.Define("t", table.Schema{Columns: columns}, options))
	no(t, err)
	j := &sinktest.Job[connector.Row]{Name: "job"}
	defer j.Stop()
	no(t, j.Start(t.Context(), sink))
	for batch := range 8 {
		no(t, j.Write(scantest.Sample(columns, batch, 10)...))
		_, err := j.End(t.Context())
		no(t, err)
	}
	return openProvider(t, location)
}

func TestScanContract(t *testing.T) {
	for seed, partitions := range []string{"", "c_text", "c_boolean, c_date", "c_timestamptz"} {
		t.Run(partitions, func(t *testing.T) {
			scantest.Check(t, sampleTable(t, partitions, scanColumns), scantest.Options{Seed: uint64(seed), Rounds: 50})
		})
	}
}

func TestScanSkipsFiles(t *testing.T) {
	p := sampleTable(t, "", scantest.Columns(table.Bool, table.Int64, table.Text, table.Instant)) // Files with NaN have no bounds.
	if s := p.Statistics(); s.Rows != 80 || s.Bytes == 0 {
		t.Errorf("the statistics are %+v", s)
	}
	schema := p.Schema()
	for _, w := range []table.Condition{table.Equal("id", int64(5)), table.Greater("c_bigint", int64(45<<40)),
		table.Less("c_timestamptz", time.UnixMicro(0).Add(-100*time.Hour))} {
		predicate, err := table.PredicateOf(w, schema.Columns[schema.Find(w.Column)].Type)
		no(t, err)
		j := sourcetest.Start(t, p.Source(table.ScanRequest{Predicates: []table.Predicate{predicate}}), sourcetest.Options{}, nil)
		no(t, j.Discover())
		if state := j.Snapshot(); len(state.Splits) != 1 {
			t.Errorf("%s reads %d of 8 files", w, len(state.Splits))
		}
	}
}

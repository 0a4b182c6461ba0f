package hive

import (
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/metastore"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

var keyed = []table.Column{{Name: "id", Type: table.Int32.Of()}, {Name: "k", Type: table.Text.Of()}}

func rowOf(id int, k string) connector.Row { return connector.Row{{Integer: int64(id)}, {Text: k}} }

func TestSurvive(t *testing.T) {
	for _, o := range []options{{"partition-by": "k"}, {"partition-by": "k", "location": "s3a://lake/t"}, {"hive.storage.file-format": "textfile"}} {
		f := newFixture(t)
		sink, err := f.sink(keyed, o)
		must(t, err)
		var counts map[string]int
		var requests, counted atomic.Int64 // The table is read again after a request to the metastore.
		f.Intercept(func(_ string, handle func()) bool { requests.Add(1); handle(); return true })
		record := func(n int) connector.Row { return rowOf(n, fmt.Sprint("a:", n/5)) }
		sinktest.Survive(t, sink, 2, record, func(r connector.Row) int {
			if counted.Load() != requests.Load() {
				rows, err := f.scan(nil).poll()
				must(t, err)
				counts = map[string]int{}
				for _, row := range rows {
					counts[row]++
				}
				counted.Store(requests.Load())
			}
			return counts[fmt.Sprint(r[0].Integer, "|", r[1].Text)]
		})
	}
}

func TestPartitionValues(t *testing.T) {
	f := newFixture(t)
	const special = `a/b=c%41:#'"*?\{[]^<|> ü.tmp`
	must(t, f.insert(keyed, options{"partition-by": "k", policyOption: "metastore, success-file", delayOption: "0 s"},
		rowOf(1, special), rowOf(2, ""), connector.Row{{Integer: 3}, {Null: true}}, rowOf(4, "..")))
	f.scan(nil).want("2|NULL", "3|NULL", "4|..", "1|"+special)
	if _, err := os.Stat(f.Warehouse + `/t/k=a%2Fb%3Dc%2541%3A%23%27%22%2A%3F%5C%7B%5B%5D%5E<|> ü.tmp/_SUCCESS`); err != nil {
		t.Error(err)
	}
	wantError(t, f.insert(keyed, nil, rowOf(1, strings.Repeat("x", 254))), "shorten its values")
	wantError(t, f.insert(keyed, options{triggerOption: byTime}, rowOf(1, "monday")), timePattern)
	f.scan(nil).want("2|NULL", "3|NULL", "4|..", "1|"+special)
}

func TestExistingTables(t *testing.T) {
	f := newFixture(t)
	f.create("other map<int,int>; id int", "k string")
	f.add("k=moved", "", at(t.TempDir()))
	f.add("k=older", "", func(p *metastore.Partition) { p.Columns = p.Columns[:1] })
	f.add("k=counted", ",1\n", func(p *metastore.Partition) {
		p.Parameters = options{"numRows": "1", "COLUMN_STATS_ACCURATE": "{}", "owner": "me"}
	})
	wantError(t, f.insert(keyed, nil, rowOf(2, "moved")), "only to the default location")
	wantError(t, f.insert(keyed, nil, rowOf(2, "older")), "columns differ")
	must(t, f.insert(keyed, nil, rowOf(2, "counted")))
	f.scan(nil).want("{}|1|counted", "NULL|2|counted")
	must(t, f.client.Partitions(t.Context(), f.table, []string{"k=counted"}, func(p *metastore.Partition) error {
		if len(p.Parameters) != 1 {
			t.Errorf("the partition has the parameters %v", p.Parameters)
		}
		return nil
	}))

	f.table.Columns = columnsOf("other map<int,int>; id int; added int")
	must(t, f.client.AlterTable(t.Context(), f.table, "", ""))
	must(t, f.insert(keyed, nil, rowOf(3, "counted")))

	for _, c := range []struct {
		columns, keys string
		edit          func(*metastore.Table)
		k, want       string
	}{
		{"id int; k string", "", func(t *metastore.Table) { t.SerDe, t.InputFormat = orcSerDe, orcInput }, "", "stored as ORC"},
		{"id int; k string", "", func(t *metastore.Table) { t.Buckets = 4 }, "", "bucketed"},
		{"id int; k string", "", property("table_type", "ICEBERG"), "", "connector = 'iceberg'"},
		{"id bigint; k string", "", property("", ""), "", "has the type bigint"},
		{"id int", "", property("", ""), "", `has no column "k"`},
		{"id int; k string", "dt date", property("", ""), "", `its partition column "dt"`},
		{"id int; k string", "", property("", ""), "a,b", "contains the field delimiter"},
		{"id int; k string", "", property("escape.delim", `\`), "a\nb", "has a line ending"},
		{"id int; k string", "", property("", ""), `\N`, "would be read as NULL"},
	} {
		f.create(c.columns, c.keys, c.edit)
		wantError(t, f.insert(keyed, nil, rowOf(1, c.k)), c.want)
	}
}

// run drives a sink whose writers have the watermarks that the test sets.
type run struct {
	f         *fixture
	committer *committer
	writers   []operator.Writer[connector.Row]
	metrics   [2]obs.Operator
	epoch     flow.Epoch
	now       time.Time
}

func (f *fixture) start(o options, ctx operator.CommitterContext) *run {
	o["partition-by"], ctx.Log, ctx.Operator = "k", slog.New(slog.DiscardHandler), "out"
	sink, err := f.sink(keyed, o)
	must(f.t, err)
	c, err := sink.Committer(&ctx)
	must(f.t, err)
	r := &run{f: f, committer: c.(*committer), now: time.Unix(1e9, 0)}
	r.committer.now = func() time.Time { return r.now }
	f.t.Cleanup(func() { _ = c.Close() })
	must(f.t, r.committer.Recover(f.t.Context(), 0))
	for i := range r.metrics {
		r.metrics[i].Watermark.Store(int64(flow.MinTime))
		w, err := sink.Writer(&operator.WriterContext{Context: f.t.Context(), Job: ctx.Job, Operator: "out", Subtask: i, Parallelism: 2, Metrics: &r.metrics[i]})
		must(f.t, err)
		f.t.Cleanup(func() { _ = w.Close() })
		r.writers = append(r.writers, w)
	}
	return r
}

// checkpoint writes a row to each of some partitions, and commits what the writers with the given watermarks prepare.
func (r *run) checkpoint(partitions string, watermarks ...string) error {
	for _, k := range strings.Fields(partitions) {
		must(r.f.t, r.writers[0].Write(&flow.Batch[connector.Row]{Values: []connector.Row{rowOf(1, k)}}))
	}
	r.epoch++
	var prepared [][]byte
	for i, text := range watermarks {
		if at, err := parseTimestamp(text); err == nil {
			r.metrics[i].Watermark.Store(at.UnixMicro())
		}
		data, err := r.writers[i].Prepare(flow.Barrier{Epoch: r.epoch})
		must(r.f.t, err)
		if data != nil {
			prepared = append(prepared, data)
		}
	}
	return r.committer.Commit(r.f.t.Context(), r.epoch, prepared)
}

func (f *fixture) wantPartitions(err error, want ...string) {
	f.t.Helper()
	got, failed := f.client.PartitionNames(f.t.Context(), &metastore.Table{Database: "default", Name: "t"})
	if err = errors.Join(err, failed); err != nil || !slices.Equal(got, want) {
		f.t.Errorf("the partitions are %q, %v; want %q", got, err, want)
	}
}

func TestPartitionTimeTrigger(t *testing.T) {
	f := newFixture(t)
	o := options{triggerOption: byTime, delayOption: "1 d", zoneOption: "Europe/Oslo", "location": "s3a://lake/t", policyOption: "metastore,success-file"}
	r := f.start(o, operator.CommitterContext{Job: "a"})
	f.wantPartitions(r.checkpoint("2026-10-24 2026-10-25 2026-10-26", "2026-10-28", ""))
	f.wantPartitions(r.checkpoint("", "2026-10-28")) // The other writer has missed the barrier.
	f.wantPartitions(r.checkpoint("", "2026-10-28", "2026-10-24 21:59:59"))
	f.wantPartitions(r.checkpoint("", "2026-10-28", "2026-10-24 22:00:00"), "k=2026-10-24")
	f.wantPartitions(r.checkpoint("2026-10-24", "2026-10-28", "2026-10-25 22:30:00"), "k=2026-10-24") // That day has 25 hours.

	other := f.start(o, operator.CommitterContext{Job: "other", Anew: true})
	f.wantPartitions(other.committer.End(t.Context(), true), "k=2026-10-24")
	f.start(o, operator.CommitterContext{Job: "b", Savepoint: &operator.Savepoint{Job: "a"}})
	r = f.start(o, operator.CommitterContext{Job: "b"})
	f.wantPartitions(r.checkpoint("", "2026-10-25 23:00:00", "2026-10-26"), "k=2026-10-24", "k=2026-10-25")
	f.wantPartitions(r.committer.End(t.Context(), false), "k=2026-10-24", "k=2026-10-25")
	f.wantPartitions(r.committer.End(t.Context(), true), "k=2026-10-24", "k=2026-10-25", "k=2026-10-26")
	f.scan(nil).want("1|2026-10-24", "1|2026-10-24", "1|2026-10-25", "1|2026-10-26")
	s, root, err := lake.Open(t.Context(), f.s3.Location("lake/t"))
	must(t, err)
	defer s.Close()
	left, err := s.List(t.Context(), root, "")
	_, missing := s.Stat(t.Context(), root+"/k=2026-10-26/_SUCCESS")
	must(t, errors.Join(err, missing))
	if slices.ContainsFunc(left, func(e lake.Entry) bool { return strings.HasPrefix(e.Name, ".pending") }) {
		t.Errorf("the table's directory has %v", left)
	}
}

func TestProcessTimeTrigger(t *testing.T) {
	f := newFixture(t)
	r := f.start(options{delayOption: "1 h"}, operator.CommitterContext{Job: "a"})
	f.wantPartitions(r.checkpoint("x", "", ""))
	r.now = r.now.Add(time.Hour)
	f.Intercept(func(method string, handle func()) bool { handle(); return method != "add_partition" })
	if err := r.checkpoint("x y", "", ""); err == nil || !flow.FailureOf(err).Retryable {
		t.Errorf("a lost response gives %v", err)
	}
	f.Intercept(nil)
	f.wantPartitions(r.checkpoint("", "", ""), "k=x")

	bounded := f.start(options{}, operator.CommitterContext{Job: "b", Bounded: true})
	f.wantPartitions(bounded.checkpoint("z", "", ""), "k=x")
	f.wantPartitions(bounded.committer.End(t.Context(), true), "k=x", "k=z")

	moved, err := f.client.Table(t.Context(), "default", "t")
	must(t, err)
	moved.Location += "2"
	must(t, f.client.AlterTable(t.Context(), moved, "", ""))
	wantError(t, r.checkpoint("x", "", ""), "another location")
}

// TestFormats pins what docs/format/file.md describes.
func TestFormats(t *testing.T) {
	f := newFixture(t)
	must(t, f.start(options{delayOption: "1 h"}, operator.CommitterContext{Job: "a"}).checkpoint("x", "", ""))
	lists, _ := filepath.Glob(f.Warehouse + "/t/.pending-*")
	list, err := os.ReadFile(lists[0])
	must(t, err)
	got := filepath.Base(lists[0]) + " " + string(list) + "\n"
	for _, v := range []any{&position{Table: "d.t", Created: 7, Seen: []string{"k=1"}}, &committable{Root: "/t", Files: []byte{1}, Watermark: 5, Writers: 2},
		&storage{Format: "text", Partition: "k=1", Store: "s3a://b/", Columns: 2, ByPosition: true, Separators: [3]byte{1, 2, 3}, Null: `\N`, Escape: `\`,
			EscapeLineEnds: true, LastTakesRest: true, HeaderLines: 1}} {
		data, err := msgpack.Marshal(v)
		must(t, err)
		got += hex.EncodeToString(data) + "\n"
	}
	if want, err := os.ReadFile("testdata/formats.txt"); err != nil || got != string(want) {
		t.Errorf("the formats are\n%s%v", got, err)
	}
}

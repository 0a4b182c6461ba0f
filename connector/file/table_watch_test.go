package file

import (
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

func TestWatchedTableInBucket(t *testing.T) {
	credentials(t)
	s := storetest.NewS3()
	defer s.Close()
	dir := folderOf(s)(t)
	schema := table.Schema{Columns: []table.Column{{Name: "id", Type: table.Int64.Of()}, {Name: "part", Type: table.Int64.Of()}}}
	unchanged := func(_, _ []table.Column) (func(*table.Chunk) (table.Chunk, error), error) {
		return func(c *table.Chunk) (table.Chunk, error) { return *c, nil }, nil
	}
	definition := connector.Define("t", schema, map[string]string{"path": dir, "format": "csv"})
	src := must[connector.Table](t)(WatchDefined(definition, time.Second, unchanged)).Scan(schema.Names())
	var snapshot []byte
	discover := func(want int) []operator.Split {
		t.Helper()
		e := must[operator.Enumerator](t)(src.Enumerator())
		defer e.Close()
		if snapshot != nil {
			ok(t, e.Restore(snapshot))
		}
		splits := must[operator.Discovery](t)(e.Discover(t.Context())).Splits
		snapshot = must[[]byte](t)(e.Snapshot())
		if len(splits) != want || want > 0 && !e.(*enumerator).Chooses(splits[0]) {
			t.Fatalf("got the splits %v, want %d that a restart keeps", splits, want)
		}
		return splits
	}
	discover(0)
	for _, name := range []string{"part=7/a.csv", "done/a.csv", ".part=8/a.csv"} {
		save(t, below(dir, name), "id\n1\n")
	}
	r := must[operator.Reader[table.Chunk]](t)(src.Reader(&operator.ReaderContext{Context: t.Context()}))
	defer r.Close()
	ok(t, r.Add(discover(1)[0]))
	var got operator.Records[table.Chunk]
	must[operator.Status](t)(r.Read(&got, 1))
	if len(got.Values) != 1 || got.Values[0].Columns[0].Integers[0] != 1 || got.Values[0].Columns[1].Integers[0] != 7 {
		t.Errorf("got %v, want the row (1, 7)", got.Values)
	}
	discover(0)
}

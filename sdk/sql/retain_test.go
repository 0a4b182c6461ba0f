package sql_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/sdk/sql"
	"github.com/weirflow/weir/table"
)

// keeper retains strings, each with a copy.
type keeper struct {
	mu           sync.Mutex
	kept, copies []string
}

func (k *keeper) keep(s string) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.kept = append(k.kept, s)
	k.copies = append(k.copies, strings.Clone(s))
	return s
}

// TestProgramsMayRetainValues checks that functions, aggregators, operators and sinks never receive lent memory.
func TestProgramsMayRetainValues(t *testing.T) {
	vectortest.Poison(t)
	const rows = 10_000
	dir := t.TempDir()
	p := sdk.New("write")
	sdk.Write(sdk.Read(p, datagen.New(orderOf, datagen.Count(rows))), file.ParquetSink[order](dir))
	if err := run.Run(t.Context(), p, run.Options{}); err != nil {
		t.Fatal(err)
	}

	var k keeper
	functions := []sql.Option{sql.Function("kept", k.keep), sql.Aggregate("sizes", sdk.Sum(func(s string) int64 { return int64(len(k.keep(s))) }))}
	from := fmt.Sprintf(" FROM '%s'", filepath.Join(dir, "*.parquet"))
	p = sdk.New("read")
	for _, query := range []string{"SELECT shop AS a" + from, "SELECT upper(shop) || id AS a" + from, "SELECT max(kept(shop)) AS a" + from,
		"SELECT shop AS a" + from + " WHERE kept(shop || id) <> ''", "SELECT shop AS a, sizes(shop), sizes(DISTINCT shop || id) AS b" + from + " GROUP BY 1"} {
		sdk.Write(sdk.Map(sql.Query[sql.Row](p, query, functions...), func(r sql.Row) string { return k.keep(r["a"].Text) }), collect.New[string]())
	}
	chunks, _ := sql.Chunks(p, "SELECT id, shop, cents * 0.01"+from)
	sink := collect.New[table.Chunk]()
	sdk.Write(chunks, sink)
	if err := run.Run(t.Context(), p, run.Options{}); err != nil {
		t.Fatal(err)
	}

	if len(k.kept) < 7*rows || !slices.Equal(k.kept, k.copies) {
		t.Errorf("the %d retained strings have changed, or are too few", len(k.kept))
	}
	seen := map[int64]bool{}
	for _, c := range sink.Results() {
		for i, id := range c.Columns[0].Integers[:c.Rows] {
			seen[id] = true
			if o := orderOf(id); c.Lent || c.Columns[1].Texts[i] != o.Shop || c.Columns[2].Numbers[i].Low != uint64(o.Cents) {
				t.Fatalf("the retained row of order %d has changed", id)
			}
		}
	}
	if len(seen) != rows {
		t.Errorf("the retained chunks have %d orders, want %d", len(seen), rows)
	}
}

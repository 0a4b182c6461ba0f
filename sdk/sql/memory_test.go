package sql_test

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/sdk/sql"
)

// The queries of a program reserve memory in the pool of its process, spill if it is refused, and release it however they end.
func TestQueriesUseTheProcessPool(t *testing.T) {
	defer mempool.Process().SetLimit(mempool.Process().SetLimit(1 << 20))
	query := func(partition string) (int, error) {
		p, got := sdk.New("window"), collect.New[struct{ ID int64 }]()
		text := "SELECT max(id) OVER (PARTITION BY " + partition + ") AS id FROM orders"
		sdk.Write(sql.Query[struct{ ID int64 }](p, text, sql.Table("orders", read(p, datagen.Count(50_000)))), got)
		err := run.Run(t.Context(), p, run.Options{Parallelism: 2})
		return got.Len(), err
	}
	for _, partition := range []string{"id < 0", "id"} {
		if n, err := query(partition); err != nil || n != 50_000 || mempool.Process().Used() != 0 {
			t.Errorf("partitions by %s: %d rows, %v, and %d bytes are left", partition, n, err, mempool.Process().Used())
		}
	}
	t.Setenv("TMPDIR", "memory_test.go") // not a directory
	if _, err := query("id"); err == nil || !strings.Contains(err.Error(), "spilling to") || mempool.Process().Used() != 0 {
		t.Errorf("without a disk: %v, and %d bytes are left", err, mempool.Process().Used())
	}
}

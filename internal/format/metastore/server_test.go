//go:build integration

package metastore_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/internal/format/metastore"
)

// TestRealServer checks the responses on which safe commits depend, and which metastoretest imitates.
func TestRealServer(t *testing.T) {
	config, ctx := metastore.Config{URIs: os.Getenv("WEIR_METASTORE")}, t.Context()
	if config.URIs == "" {
		t.Fatal("WEIR_METASTORE is not set; make integration sets it")
	}
	checkDropColumn(t, config.URIs)
	a, b, table := connect(t, config), connect(t, config), partitioned()
	table.Name, table.Location, table.Parameters["version"] = fmt.Sprint("t", time.Now().UnixNano()), "file:"+t.TempDir(), "1"
	must(t, a.CreateTable(ctx, table))
	p := table.NewPartition([]string{"a"}, table.Location+"/k=a")
	must(t, a.AddPartition(ctx, p))
	_, noDatabase := a.DefaultLocation(ctx, "absent", "t", "")

	held, err := a.Lock(ctx, "default", table.Name, 0)
	must(t, err)
	if _, err := b.Lock(ctx, "default", table.Name, 50*time.Millisecond); err == nil || !strings.Contains(err.Error(), "SHOW LOCKS") {
		t.Errorf("a second lock gives %v", err)
	}
	must(t, held.Renew(ctx))
	held.Release(ctx)
	next, err := b.Lock(ctx, "default", table.Name, 0)
	must(t, err)
	next.Release(ctx)

	table, err = a.Table(ctx, "default", table.Name)
	must(t, err)
	table.Parameters["version"] = "2"
	must(t, a.AlterTable(ctx, table, "version", "1"))
	for i, c := range []struct{ got, want error }{
		{a.CreateTable(ctx, metastore.NewTable("default", table.Name, table.Storage)), metastore.ErrExists},
		{a.AddPartition(ctx, p), metastore.ErrExists},
		{noDatabase, metastore.ErrNoObject},
		{held.Renew(ctx), metastore.ErrNoLock},
		{a.AlterTable(ctx, table, "version", "1"), metastore.ErrModified},
	} {
		if !errors.Is(c.got, c.want) {
			t.Errorf("case %d: got %v, want %v", i, c.got, c.want)
		}
	}
}

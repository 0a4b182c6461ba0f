package sql_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/sdk/sql"
)

// TestDeletedByKey reads a table of Iceberg whose rows were replaced and deleted by a key that the query does not read, and is stopped in the middle of its files.
func TestDeletedByKey(t *testing.T) {
	type row struct {
		ID    int64 `parquet:"id"`
		Cents int64 `parquet:"cents"`
	}
	const rows = 30_000
	dir, model := t.TempDir(), map[int64]int64{}
	for round, every := range []int64{1, 3, 7} {
		var changes []sdk.Change[row]
		for id := int64(0); id < rows; id += every {
			c := sdk.Change[row]{Row: row{id, id + int64(round)*rows}, Kind: sdk.UpdatedTo}
			model[id] = c.Row.Cents
			if round == 2 {
				c.Kind = sdk.Deleted
				delete(model, id)
			}
			changes = append(changes, c)
		}
		p := sdk.New("write")
		sdk.Write(sdk.Read(p, slice.Of(changes...)), iceberg.ChangeSink[row](dir, iceberg.Key("id")))
		if err := run.Run(t.Context(), p, run.Options{Parallelism: 1}); err != nil {
			t.Fatal(err)
		}
	}
	type amount struct{ Cents int64 }
	got, state := collect.New[amount](), t.TempDir()
	for attempt := 0; ; attempt++ {
		p := sdk.New("read")
		read := sql.Query[amount](p, fmt.Sprintf("CREATE TABLE t WITH (connector = 'iceberg', path = '%s'); SELECT cents FROM t", dir), sql.Connectors(iceberg.Driver()))
		ctx, cancel := context.WithCancel(t.Context())
		sdk.Write(sdk.Map(read, func(a amount) amount {
			if attempt < 3 && a.Cents%4000 == 1 { // so that epochs end between chunks
				select {
				case <-ctx.Done():
				case <-time.After(20 * time.Millisecond):
				}
			}
			return a
		}), got)
		err := run.Run(ctx, p, run.Options{Parallelism: 1, Epoch: 10 * time.Millisecond, Durable: run.Durable{State: state}, OnEpoch: func(run.EpochStats) {
			if attempt < 3 {
				cancel()
			}
		}})
		cancel()
		if err == nil {
			break
		}
		if !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	}
	all := got.Results()
	if len(all) != len(model) {
		t.Errorf("there are %d rows, want %d", len(all), len(model))
	}
	for _, a := range all {
		if cents, there := model[a.Cents%rows]; !there || cents != a.Cents {
			t.Fatalf("%d is not in the table, or comes twice", a.Cents)
		}
		delete(model, a.Cents%rows)
	}
}

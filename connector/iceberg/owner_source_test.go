//go:build integration

package iceberg

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

type item struct {
	ID int64   `parquet:"id"`
	V  *string `parquet:"v"`
}

type renamedItem struct {
	ID int64   `parquet:"id"`
	V  *string `parquet:"value"`
}

func followed[T any](o *owner) operator.Source[T] {
	return Source[T](o.name, REST(o.catalog), Follow(time.Second))
}

// followItems creates a table with one row, and follows it.
func followItems(t *testing.T, o *owner) *follower[item] {
	t.Helper()
	o.do(`create(name, StringType())`)
	o.do(`append(t, (1, "a"))`)
	f := follow(t, followed[item](o))
	wantNew(t, f, "1|a")
	return f
}

func wantNew[T item | renamedItem](t *testing.T, f *follower[T], want string) {
	t.Helper()
	items, err := f.poll()
	no(t, err)
	var rows []string
	for _, each := range items {
		v := "null"
		if it := item(each); it.V != nil {
			v = *it.V
		}
		rows = append(rows, fmt.Sprint(item(each).ID, "|", v))
	}
	slices.Sort(rows)
	if strings.Join(rows, " ") != want {
		t.Errorf("the new rows are %q, want %s", rows, want)
	}
}

var sourceCases = []adminCase{
	{"position deletes after a promotion", func(t *testing.T, o *owner) {
		o.do(`create(name, IntegerType(), partitioned=True)`)
		o.do(`append(t, (1, 7), (2, 7))`)
		o.do(`t.update_schema().update_column("v", LongType()).commit()`)
		o.do(`duck.execute(f"DELETE FROM lake.{name} WHERE id = 1")`)
		o.want("t.current_snapshot().summary['total-delete-files']", "1")
		o.wantRows("2|7", "duckdb")
		startJob(t, o.define("id long, v long", "merge-files", "2")).commit("3|7")
		o.want("t.current_snapshot().summary.operation.value", "replace")
		o.wantRows("2|7 3|7", "pyiceberg", "duckdb")
	}},
	{"partition values of imported files", func(t *testing.T, o *owner) {
		name := o.name
		for i, c := range []struct{ typ, value, want string }{
			{"DecimalType(18, 2)", `Decimal("1.50")`, "1.50"},
			{"DecimalType(5, 2)", `Decimal("-1.28")`, "-1.28"},
			{"DecimalType(38, 3)", `Decimal("123456789012345678901234.500")`, "123456789012345678901234.500"},
			{"BinaryType()", `b"\\x\x00"`, `\x5c7800`},
			{"DateType()", "-3", "1969-12-29"},
			{"UUIDType()", "uuid.UUID(int=5).bytes", "00000000-0000-0000-0000-000000000005"},
		} {
			o.name = fmt.Sprint(name, "_", i)
			o.do(`create(name, %s, partitioned=True)`, c.typ)
			o.do(`import_file(t, [1], %s)`, c.value)
			o.wantRows("1|" + c.want)
		}
		type identified struct {
			V [16]byte `parquet:"v"`
		}
		if got, err := readAll(t, Source[identified](o.name, REST(o.catalog))); err != nil || len(got) != 1 || got[0].V != [16]byte{15: 5} {
			t.Errorf("the UUIDs are %v: %v", got, err)
		}
		o.name = name + "_empty"
		o.do(`create(name, StringType(), partitioned=True)`)
		o.do(`import_file(t, [1], "")`)
		wantNew(t, follow(t, followed[item](o)), "1|")
		o.name = name + "_0"
		o.do(`import_file(t, [2], Decimal("2.00"))`)
		opened, err := Driver().Open(t.Context(), o.define(""))
		no(t, err)
		r := &reading{name: o.name, catalog: REST(o.catalog).c, columns: opened.Schema(), sql: true,
			pushed: []table.Condition{table.Equal("v", table.NumberOf(2))}}
		f := &finder{r: r}
		defer f.Close()
		if finds, err := f.Find(t.Context()); err != nil || len(finds.Files) != 1 || *finds.Files[0].Values["v"] != "2.00" {
			t.Errorf("the files with v = 2 are %+v: %v", finds.Files, err)
		}
	}},
	{"rename a followed column", func(t *testing.T, o *owner) {
		f := followItems(t, o)
		o.do(`t.update_schema().rename_column("v", "value").commit(); append(t, (2, "b"))`)
		wantNew(t, f, "2|b")
		o.do(`t.update_schema().add_column("v", StringType()).commit(); append(t, (3, "c", "other"))`)
		f.restart(followed[item](o))
		wantNew(t, f, "3|c")
		// The job is adapted to the new name while it has a file to read.
		o.do(`append(t, (4, "d", "other"))`)
		no(t, f.discover())
		state, err := f.e.Snapshot()
		no(t, err)
		adapted := follow(t, followed[renamedItem](o))
		no(t, adapted.e.Restore(state))
		adapted.pending = f.pending
		o.do(`append(t, (5, "e", "other"))`)
		wantNew(t, adapted, "4|d 5|e")
	}},
	{"drop a followed column", func(t *testing.T, o *owner) {
		f := followItems(t, o)
		opened, err := Driver().Open(t.Context(), o.define("", "follow", "1 s"))
		no(t, err)
		query := follow(t, opened.Scan([]string{"id", "v"}))
		no(t, query.discover())
		o.do(`t.update_schema().delete_column("v").commit(); append(t, (2,))`)
		wantNew(t, f, "2|null")
		wantStop(t, query.discover(), `"v" was dropped`, "remove it from the query")
		query.restart(opened.Scan([]string{"id"}))
		no(t, query.discover())
		o.do(`t.update_schema().add_column("v", StringType()).commit(); append(t, (3, "c"))`)
		wantNew(t, f, "3|c")
	}},
	{"promote a followed column", func(t *testing.T, o *owner) {
		type narrow struct {
			V int32 `parquet:"v"`
		}
		o.do(`create(name, IntegerType())`)
		opened, err := Driver().Open(t.Context(), o.define("", "follow", "1 s"))
		no(t, err)
		f, query := follow(t, followed[narrow](o)), follow(t, opened.Scan([]string{"v"}))
		no(t, f.discover())
		o.do(`t.update_schema().update_column("v", LongType()).commit(); append(t, (1, 7))`)
		_, err = f.poll()
		wantStop(t, err, `"v"`, "make it int64")
		_, err = query.poll()
		wantStop(t, err, `"v"`, "promoted from int to long", "restart the job")
		opened, err = Driver().Open(t.Context(), o.define("", "follow", "1 s"))
		no(t, err)
		query.restart(opened.Scan([]string{"v"}))
		o.do(`append(t, (2, 2**40))`)
		if got, err := query.poll(); err != nil || len(got) != 2 || got[0].Columns[0].Integers[0]+got[1].Columns[0].Integers[0] != 7+1<<40 {
			t.Errorf("after a restart the new rows are %v: %v", got, err)
		}
	}},
	{"maintain a followed table", func(t *testing.T, o *owner) {
		f := followItems(t, o)
		o.do(`append(t, (2, "b")); t.maintenance.expire_snapshots().by_id(%s).commit()`, firstID)
		wantNew(t, f, "2|b")
		o.do(`t.update_spec().add_identity("v").commit(); append(t, (3, "c"))`)
		o.do(`t.manage_snapshots().create_branch(t.current_snapshot().snapshot_id, "b").commit()`)
		o.do(`t.update_schema(allow_incompatible_changes=True).update_column("id", required=True).commit()`)
		o.do(`t.transaction().set_properties({"write.data.path": %q}).commit_transaction()`, "file://"+t.TempDir())
		wantNew(t, f, "3|c")
		// Spark commits such a snapshot for a DELETE that matches nothing.
		c, err := named(o.name, REST(o.catalog).c)
		no(t, err)
		defer c.Close()
		commitManifests(t, c, "delete", func(list []manifest) []manifest { return list })
		o.do(`append(t, (4, "d"))`)
		wantNew(t, f, "4|d")
		o.do(`t.delete("id = 1")`)
		wantStop(t, f.discover(), "deletes or replaces rows", "--fresh")
	}},
	{"expire unread snapshots", func(t *testing.T, o *owner) {
		f := followItems(t, o)
		o.do(`append(t, (2, "b")); unread = t.current_snapshot().snapshot_id; append(t, (3, "c"))
t.maintenance.expire_snapshots().by_id(unread).commit()`)
		wantStop(t, f.discover(), "have expired", "--fresh")
	}},
	{"roll back a followed table", func(t *testing.T, o *owner) {
		f := followItems(t, o)
		latest := o.do(`append(t, (2, "b")); t.current_snapshot().snapshot_id`)
		wantNew(t, f, "2|b")
		o.do(`t.manage_snapshots().rollback_to_snapshot(%s).commit(); append(t, (9, "other"))`, firstID)
		wantStop(t, f.discover(), "rolled back", latest)
		f.restart(followed[item](o))
		wantStop(t, f.discover(), "rolled back")
		o.do(`t.manage_snapshots().set_current_snapshot(snapshot_id=%s).commit(); append(t, (3, "c"))`, latest)
		wantNew(t, f, "3|c")
	}},
	{"drop and recreate a followed table", func(t *testing.T, o *owner) {
		f := followItems(t, o)
		o.do(`append(t, (2, "b"))`)
		no(t, f.discover())
		o.do(`catalog.drop_table(name)`)
		wantStop(t, f.discover(), "dropped or renamed")
		f.restart(followed[item](o))
		wantStop(t, f.discover(), "dropped or renamed")
		o.do(`create(name, StringType())`)
		wantStop(t, f.discover(), "dropped and recreated", "--fresh")
		_, err := f.readPending()
		wantStop(t, err, "dropped and recreated")
	}},
}

//go:build integration

package iceberg

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	plainColumns = "id long, v string"
	keyedColumns = "id long key, v string"
	firstID      = "t.snapshots()[0].snapshot_id"
)

var sinkCases = []adminCase{
	{"promote a partition column", func(t *testing.T, o *owner) {
		const narrow, wide = "shop int key, id long key, v string", "shop long key, id long key, v string"
		j := startJob(t, o.define(narrow, "partition-by", "shop"))
		j.commit("7|1|old", "7|2|old", "7|3|old", "8|4|old")
		o.do(`t.update_schema().update_column("shop", LongType()).commit()`)
		j.commit("7|1|running")
		other := newJob(t)
		other.upserts.Name = "other"
		wantStop(t, other.restart(j.d), `"shop" of type "long"`)
		no(t, j.restart(o.define(narrow)))
		j.commit("7|2|narrow")
		no(t, j.restart(o.define(wide)))
		j.commit("-7|3|null")
		o.wantRows("7|1|running 7|2|narrow 8|4|old", "duckdb")
		no(t, j.restart(o.define(wide, "merge-files", "2")))
		j.commit("7|5|new")
		o.want("t.current_snapshot().summary.operation.value", "replace")
		o.wantRows("7|1|running 7|2|narrow 7|5|new 8|4|old", "duckdb")
	}},
	{"partition an unpartitioned table", func(t *testing.T, o *owner) {
		j := startJob(t, o.define(keyedColumns))
		j.commit("1|old", "2|old", "3|old")
		o.do(`t.update_spec().add_field("id", BucketTransform(4)).commit()`)
		o.do(`append(t, (4, "old"))`)
		j.commit("4|running")
		no(t, j.restart(j.d))
		j.commit("1|new", "-2|null")
		o.wantRows("1|new 3|old 4|running", "duckdb")
	}},
	{"replace a partition field", func(t *testing.T, o *owner) {
		j := startJob(t, o.define(keyedColumns, "partition-by", "bucket(id, 2)"))
		j.commit("1|a", "2|a", "3|a")
		o.do(`t.update_spec().remove_field("id_bucket").add_identity("v").commit()`)
		j.commit("1|b")
		no(t, j.restart(j.d))
		j.commit("2|b", "4|b")
		j.commit("4|c", "-3|null")
		o.wantRows("1|b 2|b 4|c", "duckdb")
		o.want("[f.name for f in t.spec().fields]", "['v']")
		no(t, j.restart(o.define(keyedColumns, "merge-files", "2")))
		j.commit("5|b")
		o.want("t.current_snapshot().summary.operation.value", "replace")
		o.wantRows("1|b 2|b 4|c 5|b", "duckdb")
	}},
	{"URI delimiters in partition values", func(t *testing.T, o *owner) {
		startJob(t, o.define(plainColumns, "partition-by", "v")).commit("1|#a", "2|?a", "3|a;b")
		o.wantRows("1|#a 2|?a 3|a;b", "pyiceberg", "duckdb")
	}},
	{"keys that SQL passes as text", func(t *testing.T, o *owner) {
		const zeros = "0000000-0000-0000-0000-000000000000"
		name := o.name
		for typ, k := range map[string][3]string{"uuid": {"0" + zeros, "7" + zeros, "f" + zeros}, "decimal": {"1.00", "1.50", "2.00"},
			"time": {"10:00:00", "11:00:00", "12:00:00"}} {
			o.name = name + "_" + typ
			j := startJob(t, o.define("id "+typ+" key, v string", "merge-files", "2"))
			j.commit(k[0]+"|a", k[1]+"|a", k[2]+"|a", k[0]+"|b")
			if typ == "uuid" {
				o.want("[list(task.file.lower_bounds) for task in t.scan().plan_files()]", "[[2]]")
			}
			j.commit("-"+k[1]+"|null", k[2]+"|c")
			o.wantRows(k[0]+"|b "+k[2]+"|c", "duckdb")
			j.commit(k[0] + "|d")
			o.wantRows(k[0]+"|d "+k[2]+"|c", "duckdb")
		}
	}},
	{"remove orphan files", func(t *testing.T, o *owner) {
		j := startJob(t, o.define(plainColumns))
		const require = `t.update_schema(allow_incompatible_changes=True).update_column("v", required=%s).commit()`
		o.do(require, "True")
		wantStop(t, j.try("1|null"), "DROP NOT NULL")
		o.do(require, "False")
		orphans, err := filepath.Glob(plain(o.do("t.location()")) + "/data/*.parquet")
		no(t, err)
		no(t, os.Rename(orphans[0], orphans[0]+".backup"))
		wantStop(t, j.restart(j.d), "remove_orphan_files", "restore the file", "--fresh")
		no(t, os.Rename(orphans[0]+".backup", orphans[0]))
		no(t, j.restart(j.d))
		o.wantRows("1|null", "pyiceberg")
	}},
	{"remedies in SQL", func(t *testing.T, o *owner) {
		o.do(`create(name, FixedType(4))`)
		wantStop(t, newJob(t).restart(o.define("id long, v binary")), "which the sink cannot write")
		byPath := define(map[string]string{"path": plain(o.do("t.location()"))}, "id long")
		wantStop(t, startJob(t, byPath).try("1"), "'catalog' and 'table'")
	}},
	{"void partition fields", func(t *testing.T, o *owner) {
		o.do(`create(name, DecimalType(12, 2), partitioned=True, **{"format-version": "1"})`)
		wantStop(t, newJob(t).restart(o.define("id long")), "format-version to 2")
		o.do(`t.update_spec().remove_field("v").commit(); t.transaction().upgrade_table_version(2).commit_transaction()`)
		o.want("t.spec().fields[0].transform", "void")
		j := startJob(t, o.define("id long, v decimal", "merge-files", "2"))
		for _, row := range []string{"1|1.50", "2|-2.25", "3|null"} {
			j.commit(row)
		}
		o.want("t.current_snapshot().summary.operation.value", "replace")
		o.wantRows("1|1.50 2|-2.25 3|null", "pyiceberg", "duckdb")
	}},
	{"compact imported files", func(t *testing.T, o *owner) {
		o.do(`create(name, StringType(), partitioned=True)`)
		o.do(`import_file(t, [1, 2], "x")`)
		j := startJob(t, o.define("id long key, v string key"))
		j.commit("-2|x", "3|x")
		o.wantRows("1|x 3|x")
		no(t, j.restart(o.define("id long key, v string key", "merge-files", "2")))
		j.commit("4|x")
		o.want("t.current_snapshot().summary['total-data-files']", "1")
		o.wantRows("1|x 3|x 4|x", "pyiceberg", "duckdb")
	}},
	{"add a file again", func(t *testing.T, o *owner) {
		o.do(`create(name, StringType())`)
		dir := plain(o.do("t.location()"))
		again, once, outside := dir+"/again.parquet", dir+"/once.parquet", t.TempDir()+"/outside.parquet"
		o.do(`
for i, path in enumerate([%q, %q, %q]):
    pq.write_table(pa.table({"id": [i], "v": ["imported"]}), path)
    t.add_files(["file://" + path])
t.delete()
t.add_files(["file://" + %[1]q])`, again, once, outside)
		startJob(t, o.define(plainColumns, "expire-after", "1 ns")).commit("5|a")
		o.want("len(t.snapshots())", "2")
		o.wantRows("0|imported 5|a", "pyiceberg")
		for path, want := range map[string]bool{again: true, once: false, outside: true} {
			if _, err := os.Stat(path); (err == nil) != want {
				t.Errorf("%s exists: %t, want %t", path, err == nil, want)
			}
		}
	}},
	{"tags and branches", func(t *testing.T, o *owner) {
		proxy, beforeCommit := o.interceptCommits()
		j := startJob(t, o.define(plainColumns, "catalog", proxy, "expire-after", "1 ns", "merge-files", "2"))
		j.commit("1|a")
		j.commit("2|a")
		o.do(`t.manage_snapshots().create_tag(%s, "between").commit()`, firstID)
		j.commit("3|a")
		const previous = "t.current_snapshot().parent_snapshot_id"
		beforeCommit(`t.manage_snapshots().create_tag(` + previous + `, "during", max_ref_age_ms=86400000).commit()`)
		j.commit("4|a")
		beforeCommit(`t.manage_snapshots().create_branch(` + previous + `, "branch").commit()`)
		for id := 5; id < 9; id++ {
			j.commit(fmt.Sprint(id, "|a"))
		}
		o.want(`by_pyiceberg(t, "between")`, "1|a")
		o.want(`by_pyiceberg(t, "during")`, "1|a 2|a 3|a")
		o.want(`by_pyiceberg(t, "branch")`, "1|a 2|a 3|a")
		o.want(`t.refs()["during"].max_ref_age_ms`, "86400000")
		o.want("len(t.snapshots()) <= 6", "True")
		o.wantRows("1|a 2|a 3|a 4|a 5|a 6|a 7|a 8|a", "pyiceberg", "duckdb")
	}},
	{"retention of main", func(t *testing.T, o *owner) {
		proxy, beforeCommit := o.interceptCommits()
		j := startJob(t, o.define(plainColumns, "catalog", proxy, "expire-after", "1 ns"))
		const retain = `t.manage_snapshots().create_branch(t.current_snapshot().snapshot_id, "main", min_snapshots_to_keep=%d, ` +
			`max_snapshot_age_ms=5).commit()`
		const policy = `t.refs()["main"].min_snapshots_to_keep, t.refs()["main"].max_snapshot_age_ms`
		j.commit("1|a")
		o.do(retain, 50)
		j.commit("2|a")
		j.commit("3|a")
		o.want(policy, "(50, 5)")
		beforeCommit(fmt.Sprintf(retain, 60))
		j.commit("4|a")
		o.want(policy, "(60, 5)")
		o.want("len(t.snapshots())", "4")
	}},
	{"retention properties", func(t *testing.T, o *owner) {
		j := startJob(t, o.define(plainColumns, "expire-after", "1 ns"))
		j.commit("0|a")
		for i, property := range [][2]string{{minSnapshots, "10"}, {maxAge, "3600000"}, {gcEnabled, "FALSE"}} {
			o.do(`t.transaction().set_properties({%q: %q}).commit_transaction()`, property[0], property[1])
			j.commit("1|a")
			j.commit("2|a")
			o.want("len(t.snapshots())", fmt.Sprint(3+2*i))
			o.do(`t.transaction().remove_properties(%q).commit_transaction()`, property[0])
		}
		j.commit("3|a")
		o.want("len(t.snapshots())", "2")
	}},
	{"rename columns", func(t *testing.T, o *owner) {
		j := startJob(t, o.define(keyedColumns, "add-columns", "true"))
		j.commit("1|a")
		o.do(`t.update_schema().rename_column("v", "value").commit()`)
		j.commit("2|b")
		no(t, j.restart(j.d))
		j.commit("3|c")
		o.want("t.schema().column_names", "['id', 'value']")
		o.do(`t.update_schema().add_column("v", StringType()).commit()`)
		no(t, j.restart(j.d))
		j.commit("1|d")
		no(t, j.restart(o.define("id long key, value string, v string")))
		j.commit("4|e|f")
		o.wantRows("1|d|null 2|b|null 3|c|null 4|e|f", "duckdb")
	}},
	{"add columns", func(t *testing.T, o *owner) {
		j := startJob(t, o.define(plainColumns))
		j.commit("1|a")
		o.do(`t.transaction().set_properties({%q: t.schema().name_mapping.model_dump_json()}).commit_transaction()`, nameMapping)
		wantStop(t, j.restart(o.define(plainColumns+", w int")), `no column "w"`, "'add-columns' = 'true'")
		o.want("t.schema().column_names", "['id', 'v']")
		no(t, j.restart(o.define(plainColumns+", w int", "add-columns", "true")))
		o.want("[(f.field_id, *f.names) for f in t.name_mapping()]", "[(1, 'id'), (2, 'v'), (3, 'w')]")
		o.do(`t.update_schema().add_column("x", StringType()).move_first("x").commit()`)
		j.commit("2|b|3")
		o.wantRows("null|1|a|null null|2|b|3", "pyiceberg", "duckdb")
	}},
	{"drop a column", func(t *testing.T, o *owner) {
		j := startJob(t, o.define(plainColumns))
		j.commit("1|a")
		o.do(`t.update_schema().delete_column("v").commit()`)
		j.commit("2|b")
		no(t, j.restart(j.d))
		j.commit("3|c")
		o.wantRows("1 2 3", "pyiceberg", "duckdb")
		o.do(`t.update_schema().add_column("v", StringType()).commit()`)
		wantStop(t, j.try("4|d"), `"v"`, "dropped and replaced", "without the column")
		wantStop(t, j.restart(j.d), "dropped and replaced")
		no(t, j.restart(o.define("id long")))
		no(t, j.restart(o.define(plainColumns)))
		j.commit("5|e")
		o.wantRows("1|null 2|null 3|null 4|null 5|e", "pyiceberg", "duckdb")
	}},
	{"drop a key column", func(t *testing.T, o *owner) {
		o.do(`create(name, StringType())`)
		j := startJob(t, o.define(keyedColumns))
		o.do(`t.update_schema().delete_column("id").commit()`)
		wantStop(t, j.try("1|a"), `key column "id" was dropped`)
		o.want("len(t.snapshots())", "0")
	}},
	{"required columns", func(t *testing.T, o *owner) {
		o.do(`create(name, StringType(), required=True)`)
		j := newJob(t)
		wantStop(t, j.restart(o.define(plainColumns)), "declare it NOT NULL")
		wantStop(t, j.restart(o.define("id long")), `required column "v"`)
		for _, columns := range []string{"id long key, v string required", "id long, v string required"} {
			no(t, j.restart(o.define(columns)))
			wantStop(t, j.try("1|a", "2|null"), `null in the column "v"`)
		}
		no(t, j.restart(j.d))
		j.commit("3|c")
		o.wantRows("3|c", "pyiceberg", "duckdb")
		const require = `t.update_schema(allow_incompatible_changes=True).update_column("id", required=%s).commit()`
		o.do(require, "True")
		wantStop(t, j.try("null|d"), `"id"`, "DROP NOT NULL")
		o.do(require, "False")
		no(t, j.restart(j.d))
		o.wantRows("3|c null|d", "pyiceberg")
	}},
	{"roll back under a sink", func(t *testing.T, o *owner) {
		const setCurrent = `t.manage_snapshots().set_current_snapshot(snapshot_id=%s).commit()`
		j := startJob(t, o.define(plainColumns))
		j.commit("1|a")
		j.commit("2|b")
		latest := o.do("t.current_snapshot().snapshot_id")
		o.do(setCurrent, firstID)
		wantStop(t, j.try("3|c"), "rolled back", latest, "'ignore-rollbacks' = 'true'")
		wantStop(t, j.restart(j.d), "rolled back")
		o.do(setCurrent, latest)
		no(t, j.restart(j.d))
		o.wantRows("1|a 2|b 3|c")
		j.commit() // The job is then stopped without pending files.
		o.do(setCurrent, latest)
		o.do(`append(t, (9, "other"))`)
		wantStop(t, j.restart(j.d), "rolled back")
		no(t, j.restart(o.define(plainColumns, "ignore-rollbacks", "true")))
		j.commit("4|d")
		no(t, j.restart(o.define(plainColumns)))
		o.wantRows("1|a 2|b 4|d 9|other", "pyiceberg")
	}},
	{"drop and recreate under a sink", func(t *testing.T, o *owner) {
		running, stopped := startJob(t, o.define(plainColumns)), newJob(t)
		stopped.appends.Name = "stopped"
		no(t, stopped.restart(running.d))
		stopped.commit("1|a")
		stopped.commit()
		o.do(`catalog.rename_table(name, name + "_old")`)
		wantStop(t, running.try("2|b"), "dropped or renamed")
		wantStop(t, stopped.restart(stopped.d), "dropped or renamed")
		o.do(`create(name, StringType())`)
		wantStop(t, running.restart(running.d), "dropped and recreated", "--fresh")
		wantStop(t, stopped.restart(stopped.d), "dropped and recreated", "--fresh")
		o.want("len(t.snapshots())", "0")
		o.do(`catalog.drop_table(name); catalog.rename_table(name + "_old", name)`)
		no(t, running.restart(running.d))
		no(t, stopped.restart(stopped.d))
		o.wantRows("1|a 2|b", "pyiceberg")
	}},
	{"change properties", func(t *testing.T, o *owner) {
		j := startJob(t, o.define(keyedColumns))
		j.commit("1|a")
		dir := t.TempDir()
		o.do(`t.transaction().set_properties({"write.data.path": %q}).commit_transaction()`, "file://"+dir+"/data")
		j.commit("1|b")
		o.do(`t.transaction().remove_properties("weir.epoch.job/out").commit_transaction()`)
		no(t, j.restart(j.d))
		o.want("len(t.snapshots())", "2")
		j.commit("2|c")
		o.wantRows("1|b 2|c", "duckdb")
		if files, err := os.ReadDir(dir + "/data"); err != nil || !strings.HasSuffix(files[len(files)-1].Name(), ".parquet") {
			t.Errorf("the new directory has %v: %v", files, err)
		}
	}},
	{"delete, overwrite and expire", func(t *testing.T, o *owner) {
		j := startJob(t, o.define(plainColumns))
		j.commit("1|a", "2|b")
		o.do(`t.delete("id = 1"); append(t, (3, "c")); append(t, (4, "d"))`)
		o.do(`t.maintenance.expire_snapshots().by_ids([s.snapshot_id for s in t.snapshots() if s != t.current_snapshot()]).commit()`)
		j.commit("5|e")
		o.wantRows("2|b 3|c 4|d 5|e", "pyiceberg", "duckdb")
	}},
}

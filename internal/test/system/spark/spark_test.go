//go:build integration

package spark

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/connector/evolve"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/table"
)

func TestSpark(t *testing.T) {
	e := start(t)
	for _, c := range []struct {
		name string
		run  func(engines)
	}{{"Delta", deltaOfSpark}, {"Delta by id", deltaByID}, {"Iceberg", icebergOfSpark}, {"Hudi", hudiOfSpark}, {"ORC", orcOfSpark},
		{"Delta of Weir", func(e engines) { ofWeir(e, "delta") }}, {"Iceberg of Weir", func(e engines) { ofWeir(e, "iceberg") }}} {
		t.Run(c.name, func(t *testing.T) { e.t = t; c.run(e) })
	}
}

// sample returns a query in Spark's SQL for the rows with the ids from one number up to another.
func sample(from, to int) string {
	return fmt.Sprintf(`SELECT int(id) AS id, concat('p ', id %% 2) AS p, nullif(concat('v', id %% 7), 'v0') AS v,
		timestamp_micros(1778000000000001 + id * 1000003) AS at, date_add(DATE '2026-05-06', int(id)) AS day, cast(id / 4 AS decimal(8,2)) AS price,
		if(id %% 5 = 0, NULL, named_struct('n', int(id), 'l', array_repeat(string(id), int(id %% 3)))) AS r,
		map('k', array(id, NULL)) AS m FROM range(%d, %d, 1, 1)`, from, to)
}

func deltaOfSpark(e engines) {
	path := e.dir + "/delta"
	t := "delta.`" + path + "`"
	e.spark("CREATE TABLE "+t+` USING delta PARTITIONED BY (p) TBLPROPERTIES ('delta.enableDeletionVectors' = 'true',
		'delta.columnMapping.mode' = 'name', 'delta.checkpointPolicy' = 'v2', 'delta.checkpointInterval' = '3', 'delta.enableTypeWidening' = 'true',
		'delta.enableChangeDataFeed' = 'true', 'delta.feature.timestampNtz' = 'supported') AS `+sample(0, 0), "INSERT INTO "+t+" "+sample(0, 200),
		"DELETE FROM "+t+" WHERE id % 10 = 3", "UPDATE "+t+" SET v = 'updated' WHERE id IN (4, 5)")
	e.has(path, "deletion_vector_*.bin")
	feed := func(n, from int, columns string) {
		e.t.Helper()
		query := "SELECT _change_type, _commit_version, " + columns + " FROM "
		e.same(n, e.spark(fmt.Sprintf("%stable_changes('%s', %d)", query, t, from)),
			e.weir(define("delta", path, "", fmt.Sprintf(", 'read-change-feed' = 'true', 'starting-version' = '%d'", from))+query+"t"))
	}
	feed(224, 0, "id, p, v, at, r, m")

	e.spark("ALTER TABLE "+t+" RENAME COLUMN v TO name", "ALTER TABLE "+t+" RENAME COLUMN r.n TO number",
		"ALTER TABLE "+t+" ALTER COLUMN id TYPE bigint", "ALTER TABLE "+t+" ALTER COLUMN day TYPE timestamp_ntz",
		"ALTER TABLE "+t+" ALTER COLUMN price TYPE decimal(22,4)",
		"INSERT INTO "+t+" (id, p, day, price) VALUES (5000000000, 'p 0', TIMESTAMP_NTZ '2026-01-01 10:00:00', 1.0625)")
	e.has(path, "_delta_log/_sidecars/*.parquet")
	e.same(181, e.spark("SELECT * FROM "+t), e.weir(define("delta", path, "", "")+"TABLE t"))

	// The first statement extends Spark's deletion vectors, and the second one rewrites its files.
	upsert := define("delta", path, "(id bigint, p text, name text, r row<number int, l text[]>, PRIMARY KEY (id) NOT ENFORCED)", ", 'partition-by' = 'p'")
	e.weir(upsert + `INSERT INTO t VALUES (3, 'p 1', 'back', NULL), (7, 'p 2', 'moved', ROW(1, ARRAY['x'])), (5000000000, 'p 0', 'wide', NULL);
		INSERT INTO t (id, p, name) SELECT n, 'p 0', 'many' FROM generate_series(100, 199) AS s (n)`)
	rows := e.spark("SELECT * FROM " + t)
	e.same(192, rows, e.weir(define("delta", path, "", "")+"TABLE t"))
	e.want(e.spark("SELECT id, p, name, r FROM "+t+" WHERE id IN (3, 7, 150, 5000000000)"), `{"id":3,"p":"p 1","name":"back"}`,
		`{"id":7,"p":"p 2","name":"moved","r":{"number":1,"l":["x"]}}`, `{"id":150,"p":"p 0","name":"many"}`, `{"id":5000000000,"p":"p 0","name":"wide"}`)
	e.same(88, e.spark("SELECT id, at, r.l AS l, m FROM "+t+" VERSION AS OF 1 WHERE id < 100 AND id % 10 <> 3 AND id NOT IN (6, 7)"),
		e.weir(define("delta", path, "", "")+"SELECT id, at, r.l AS l, m FROM t WHERE id < 100 AND id NOT IN (3, 6, 7)"))
	feed(5+190, 10, "id, p, name, at, day, price, r")
}

func deltaByID(e engines) {
	path := e.dir + "/delta-by-id"
	t := "delta.`" + path + "`"
	e.spark("CREATE TABLE "+t+" USING delta TBLPROPERTIES ('delta.columnMapping.mode' = 'id') AS "+sample(0, 20), "ALTER TABLE "+t+" DROP COLUMN v")
	e.weir(define("delta", path, "(id int PRIMARY KEY, m map<text, bigint[]>)", "") + "INSERT INTO t VALUES (1, MAP['new', ARRAY[1]]), (20, NULL)")
	e.same(21, e.spark("SELECT * FROM "+t), e.weir(define("delta", path, "", "")+"TABLE t"))
}

func icebergOfSpark(e engines) {
	path, t := e.dir+"/db/v3", "ice.db.v3"
	e.spark("CREATE TABLE " + t + ` USING iceberg PARTITIONED BY (bucket(2, id)) TBLPROPERTIES ('format-version' = '3',
		'write.delete.mode' = 'merge-on-read', 'write.update.mode' = 'merge-on-read') AS ` + sample(0, 100))
	e.spark("ALTER TABLE "+t+" CREATE TAG first", "ALTER TABLE "+t+" CREATE BRANCH audit", "DELETE FROM "+t+".branch_audit WHERE id % 2 = 0")
	// The change feed must be the differences between the snapshots.
	var changes []string
	before := e.spark("SELECT id, v FROM " + t)
	for _, row := range before {
		changes = append(changes, "insert "+row)
	}
	for _, sql := range []string{"DELETE FROM %s WHERE id %% 10 = 3", "UPDATE %s SET v = 'updated' WHERE id IN (4, 5)", "DELETE FROM %s WHERE id = 4"} {
		after := e.spark(fmt.Sprintf(sql, t), "SELECT id, v FROM "+t)
		for _, row := range slices.Concat(before, after) {
			if was, is := slices.Contains(before, row), slices.Contains(after, row); was != is {
				changes = append(changes, map[bool]string{true: "insert ", false: "delete "}[is]+row)
			}
		}
		before = after
	}
	e.has(path, "data/*.puffin")
	first := strings.Trim(e.spark("SELECT snapshot_id AS s FROM " + t + ".refs WHERE name = 'first'")[0], "map[s:]")
	feed := e.weir(define("iceberg", path, "", ", 'read-change-feed' = 'true', follow = '10 ms', snapshot = '"+first+"'") +
		fmt.Sprintf("SELECT _change_type, id, v FROM t LIMIT %d", len(changes)))
	for i, row := range feed {
		kind, rest, _ := strings.Cut(strings.TrimPrefix(row, "map[_change_type:"), " ")
		feed[i] = kind + " map[" + rest
	}
	slices.Sort(changes)
	e.same(115, changes, feed)

	e.call(map[string]any{"table": t, "column": "origin", "initialDefault": "unknown"})
	e.spark("ALTER TABLE "+t+" RENAME COLUMN r.n TO number", "INSERT INTO "+t+" SELECT *, nullif(v, 'v3') FROM ("+sample(100, 103)+")")
	read := func(options string) []string { return e.weir(define("iceberg", path, "", options) + "TABLE t") }
	e.same(92, e.spark("SELECT * FROM "+t), read(""))
	e.want(e.weir(define("iceberg", path, "", "")+"SELECT count(*) AS n FROM t WHERE origin = 'unknown'"), `{"n":89}`)
	e.same(100, e.spark("SELECT * FROM "+t+" VERSION AS OF 'first'"), read(", tag = 'first'"))
	e.same(50, e.spark("SELECT * FROM "+t+" VERSION AS OF 'audit'"), read(", branch = 'audit'"))
}

func hudiOfSpark(e engines) {
	path := e.dir + "/hudi"
	write := func(operation, sql string) {
		e.t.Helper()
		sql = strings.Replace(sql, "array(id, NULL)", "array(id)", 1) // Hudi's lists cannot have NULL.
		e.call(map[string]any{"sql": sql, "format": "hudi", "path": path, "options": map[string]string{"hoodie.table.name": "t",
			"hoodie.datasource.write.operation": operation, "hoodie.datasource.write.recordkey.field": "id",
			"hoodie.datasource.write.partitionpath.field": "p", "hoodie.embed.timeline.server": "false", "hoodie.metadata.enable": "false"}})
	}
	read := func(options string) []string {
		e.t.Helper()
		return e.spark("CREATE OR REPLACE TEMPORARY VIEW h USING hudi OPTIONS (path '"+path+"'"+options+")", "SELECT * FROM h")
	}
	write("insert", sample(0, 30))
	first := strings.Trim(e.weir(define("hudi", path, "", "") + "SELECT max(_hoodie_commit_time) AS i FROM t")[0], "map[i:]")
	write("upsert", strings.Replace(sample(25, 35), "concat('v',", "concat('new',", 1))
	write("delete", sample(28, 32))
	e.same(31, read(""), e.weir(define("hudi", path, "", "")+"TABLE t"))
	e.same(30, read(", 'as.of.instant' '"+first+"'"), e.weir(define("hudi", path, "", ", instant = '"+first+"'")+"TABLE t"))
	// Spark selects the commits by their completion times, which are in the names of their files.
	completed, _ := filepath.Glob(path + "/.hoodie/timeline/" + first + "_*.commit")
	if len(completed) != 1 {
		e.t.Fatalf("the first commit has the files %q", completed)
	}
	_, since, _ := strings.Cut(strings.TrimSuffix(filepath.Base(completed[0]), ".commit"), "_")
	e.same(6, read(", 'hoodie.datasource.query.type' 'incremental', 'hoodie.datasource.read.begin.instanttime' '"+since+"'"),
		e.weir(define("hudi", path, "", "")+"SELECT * FROM t WHERE _hoodie_commit_time > '"+first+"'"))
}

func orcOfSpark(e engines) {
	path := e.dir + "/orc"
	for i, codec := range []string{"zstd", "snappy", "zlib", "lz4"} {
		e.call(map[string]any{"sql": sample(2500*i, 2500*(i+1)), "format": "orc", "path": path,
			"options": map[string]string{"compression": codec, "orc.row.index.stride": "1000", "orc.bloom.filter.columns": "id,v"}})
	}
	for where, n := range map[string]int{"true": 10000, "id BETWEEN 3990 AND 4010 AND v = 'v1'": 3, "day > DATE '2053-09-01' AND price < 2499": 15} {
		e.same(n, e.spark("SELECT * FROM orc.`"+path+"` WHERE "+where), e.weir("SELECT * FROM '"+path+"/*.orc' WHERE "+where))
	}
}

// ofWeir has Spark read and change a table that Weir creates, updates and alters.
func ofWeir(e engines, format string) {
	path, t, options, alter := e.dir+"/db/of_weir", "ice.db.of_weir", ", 'delete-files' = 'position', 'merge-files' = '2'", iceberg.AlterTable
	if format == "delta" {
		path += "_delta"
		t, options, alter = "delta.`"+path+"`", ", 'delta.enableChangeDataFeed' = 'true', 'merge-files' = '3'", delta.AlterTable
	}
	d := connector.Define("t", table.Schema{}, map[string]string{"path": path, "delta.columnMapping.mode": "name", "delta.enableTypeWidening": "true"})
	e.weir(define(format, path, "(id int PRIMARY KEY, v text, gone text, r row<l int[]>)", options) +
		`INSERT INTO t SELECT n, 'first', 'x', ROW(ARRAY[n, NULL]) FROM generate_series(1, 100) AS s (n);
		INSERT INTO t (id, v, gone) VALUES (1, 'second', 'y'), (101, 'second', 'y')`)
	must(e.t, alter(e.t.Context(), d, []evolve.Change{{Kind: evolve.RenameColumn, From: "v", Column: table.Column{Name: "name"}},
		{Kind: evolve.DropColumn, Column: table.Column{Name: "gone"}}, {Kind: evolve.AlterType, Column: table.Column{Name: "id", Type: table.Int64.Of()}},
		{Kind: evolve.AddColumn, Column: table.Column{Name: "at", Type: table.Timestamp.Of()}}}))
	e.spark("DELETE FROM " + t + " WHERE id = 2")
	e.weir(define(format, path, "(id bigint PRIMARY KEY, name text, at timestamp)", options) +
		"INSERT INTO t VALUES (3, 'third', TIMESTAMP '2026-05-06 07:00'), (101, 'third', NULL), (5000000000, 'third', NULL)")
	e.same(101, e.spark("SELECT * FROM "+t), e.weir(define(format, path, "", "")+"TABLE t"))
	e.want(e.spark("SELECT * FROM "+t+" WHERE name <> 'first' OR id = 2"), `{"id":1,"name":"second"}`,
		`{"id":3,"name":"third","at":"2026-05-06T07:00:00"}`, `{"id":101,"name":"third"}`, `{"id":5000000000,"name":"third"}`)
	e.want(e.spark("SELECT r FROM "+t+" WHERE id = 50"), `{"r":{"l":[50,null]}}`)
	must(e.t, alter(e.t.Context(), d, []evolve.Change{{Kind: evolve.Truncate}}))
	e.want(e.spark("SELECT count(*) AS n FROM "+t), `{"n":0}`)
}

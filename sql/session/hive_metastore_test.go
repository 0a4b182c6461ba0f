//go:build integration

package session

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/scantest"
	"github.com/weirflow/weir/connector/hive"
	"github.com/weirflow/weir/table"
)

// inMetastore returns the catalog of a new database in the real metastore, and a function that runs a command of
// testdata/metastore.py there.
func inMetastore(t *testing.T) (h *hiveCatalog, options map[string]string, other func(command string)) {
	uri, database, dir := neighbour(t, "WEIR_METASTORE"), fmt.Sprint("test", time.Now().UnixNano()), t.TempDir()
	h = newHiveCatalog(t, uri)
	h.define = strings.Replace(h.define, ");", ", 'default-database' = '"+database+"');", 1)
	return h, map[string]string{"uri": uri, "default-database": database}, func(command string) {
		t.Helper()
		python(t, "testdata/metastore.py", command, uri, database, dir)
	}
}

// TestHiveTablesOfOthers reads the files of pyarrow, which were registered through the Thrift API.
func TestHiveTablesOfOthers(t *testing.T) {
	h, options, other := inMetastore(t)
	other("register")
	h.gives("SELECT * FROM h.mixed ORDER BY id",
		`1|p|1.50|2026-05-06 07:00:00|{1,2}|2026-05-01|a/b:c%`,
		`2|o|2.50|2026-05-06 07:00:00|{1,2}|2026-05-02|NULL`,
		`3|t|3.50|2026-05-06 07:00:00|{1,2}|2026-05-03|x y`,
		`4|NULL|NULL|NULL|NULL|2026-05-04|narrow`,
		`5|old|NULL|NULL|NULL|2026-05-05|positional`,
		`6|p|6.50|2026-05-06 07:00:00|{1,2}|NULL|elsewhere`)
	h.gives("SELECT id FROM h.mixed WHERE city IS NULL OR city LIKE 'pos%' ORDER BY 1", "2", "5")
	opened, err := hive.Driver().Open(t.Context(), connector.Define("mixed", table.Schema{}, options))
	if err != nil {
		t.Fatal(err)
	}
	scantest.Check(t, connector.ProviderOf(opened), scantest.Options{Rounds: 30})
	h.fails("TABLE h.acid", "ACID")
	h.fails("TABLE h.absent", "there is no such table")

	j := h.job()
	j.start(h.define+appending("id bigint")+"SELECT id FROM h.mixed /*+ OPTIONS(follow = '50 ms') */ WHERE dt > '2026-05-04'", 2)
	j.await("5")
	other("add")
	j.await("5", "7")
	h.fails("TABLE h.mixed", "AvroSerDe")
}

// TestHiveTablesForOthers has pyarrow read the partitions that the metastore lists.
func TestHiveTablesForOthers(t *testing.T) {
	h, _, other := inMetastore(t)
	other("register")
	const columns = "(id bigint, price numeric(9,2), at timestamp, tags int ARRAY, dt date, city text)"
	const rows = `VALUES (10, 1.25, '2026-05-06 07:00', ARRAY[1], '2026-05-01', 'a/b:c%'), (11, NULL, NULL, NULL, NULL, 'ü #''"*=?\{[]^<|>')`
	h.gives("CREATE TABLE h.mixed " + columns + "; INSERT INTO h.mixed " + rows)
	h.gives("CREATE TABLE h.created " + columns + " PARTITIONED BY (dt, city) WITH ('sink.partition-commit.policy.kind' = 'metastore,success-file');" +
		"INSERT INTO h.created " + rows)
	h.gives("CREATE TABLE h.counted (id int); INSERT INTO h.counted VALUES (1)")
	other("check")
	h.fails("CREATE TABLE h.mixed "+columns+"; INSERT INTO h.mixed (id, city) VALUES (1, 'elsewhere')", "default location")
}

// TestIcebergInMetastore commits to tables at the same time as pyiceberg's Hive catalog.
func TestIcebergInMetastore(t *testing.T) {
	h, _, other := inMetastore(t)
	other("create-iceberg")
	j := h.job()
	const sinks = "CREATE TABLE h.ours (id bigint, at timestamptz) WITH (connector = 'iceberg');" +
		"CREATE TABLE h.theirs (id bigint, note text) WITH (connector = 'iceberg', 'add-columns' = 'true');" +
		"CREATE TABLE h.unlocked (id bigint) WITH (connector = 'iceberg');"
	h.gives(sinks + "INSERT INTO h.ours VALUES (1, '2026-05-06 07:00+00'); INSERT INTO h.unlocked VALUES (1), (2)")
	j.start(h.define+sinks+j.source("e", "id bigint")+"INSERT INTO h.theirs SELECT id, 'weir' FROM e", 2)
	done := make(chan struct{})
	go func() {
		defer close(done)
		other("append-iceberg")
	}()
	const written = 25
	for id := range written { // The rows are spread over the time in which pyiceberg starts and commits.
		j.add("e", fmt.Sprintf(`{"id":%d}`, id))
		select {
		case <-done:
		case <-time.After(250 * time.Millisecond):
		}
	}
	<-done
	j.until("all rows", func() bool {
		got, err := h.ask("SELECT count(note), count(*) - count(note) FROM h.theirs")
		return err == nil && got[0] == fmt.Sprint(written, "|11")
	})
	j.stop()
	h.gives("SELECT count(*) FROM h.ours", "2")
	other("check-iceberg")
}

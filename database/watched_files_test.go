package database

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSourceWatchesCSV(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	dir := t.TempDir()
	c := s.connect()
	c.exec("CREATE SOURCE drops (id int, at timestamp, WATERMARK FOR at AS at)" + monitored(dir, "csv"))
	c.exec("ALTER SOURCE drops SET ('bad-records' = 'skip')")
	c.exec("CREATE MATERIALIZED VIEW total AS SELECT count(*), sum(id) FROM drops")
	writeFile(t, dir, "a.csv", "id,at\nx,2024-01-01\n9,\n1,2024-01-01\n")
	c.eventually("TABLE total", "1|1")
	c = s.restart()
	writeFile(t, dir, "b.csv", "at;id\n2024-01-02;2\n")
	c.eventually("TABLE total", "2|3")

	// A foreign file stops the source until it is removed.
	writeFile(t, dir, "c.csv", "name,city\nAda,London\n")
	c.eventually("SELECT error LIKE '%c.csv has the columns%' FROM weir_catalog.objects WHERE name = 'drops'", "true")
	if err := os.Remove(filepath.Join(dir, "c.csv")); err != nil {
		t.Fatal(err)
	}
	c.exec("ALTER SOURCE drops SET (ignore_changed = true)")
	writeFile(t, dir, "d.csv", "id,at\n4,2024-01-03\n")
	c.eventually("TABLE total", "3|7")
}

func TestFileOptionsReadOnlySecrets(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PLACE", dir)
	writeFile(t, dir, "a.csv", "id\n1\n")
	c := newTestServer(t, inMemory(t)).connect()
	const source = "CREATE SOURCE files (id int) WITH (connector = 'file', path = '${PLACE}')"
	c.fails(source, bindError, "the secret PLACE does not exist")
	c.exec("CREATE SECRET place AS '" + dir + "'")
	c.exec(source)
	c.want("TABLE files", "1")
	c.exec("CREATE TABLE other (id int) WITH (connector = 'file', path = '${PLACE}', format = '${PLACE}')")
	c.want("SELECT name FROM weir_catalog.objects WHERE strpos(definition, '" + dir + "') > 0")
}

func TestWatchedSourceWithHistory(t *testing.T) {
	dir := t.TempDir()
	archive := t.TempDir()
	writeFile(t, archive, "a.csv", "id\n1\n")
	writeFile(t, dir, "b.csv", "id\n2\n")
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("CREATE SECRET archive AS '" + archive + "'")
	c.exec("CREATE SOURCE s (id int)" + strings.TrimSuffix(monitored(dir, "csv"), ")") + ", history = '${archive}', 'history.overlap' = 'none')")
	c.eventually("TABLE s", "1", "2")
}

func TestWatchedSourceEnforcesNotNull(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	for _, format := range []string{"csv", "parquet", "avro", "xlsx"} {
		dir := t.TempDir()
		c.exec("CREATE SOURCE s (id int NOT NULL, note text)" + monitored(dir, format))
		c.exec("COPY (SELECT * FROM (VALUES (1, 'a'), (NULL, 'b'), (3, NULL)) v(id, note)) TO '" + dir + "/a." + format + "'")
		c.eventually("SELECT error LIKE '%is declared NOT NULL%' FROM weir_catalog.objects WHERE name = 's'", "true")
		c.exec("ALTER SOURCE s SET ('bad-records' = 'skip')")
		c.eventually("SELECT count(*), sum(id), max(note) FROM s", "2|4|a")
		c.exec("DROP SOURCE s")
	}
}

func TestWatchedSourceSkipsWorkingCopies(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a.csv", "0001.part", "a.csv~", "~$a.csv", "b.csv.part", "c.csv.filepart", "Unconfirmed 1.crdownload"} {
		writeFile(t, dir, name, "name,n\n"+name+",1\n")
	}
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("CREATE SOURCE s (name text)" + monitored(dir, "csv"))
	c.want("TABLE s", "0001.part", "a.csv")
	c.exec("CREATE SOURCE named (name text)" + monitored(dir+"/*.csv.part", "csv"))
	c.want("TABLE named", "b.csv.part")
}

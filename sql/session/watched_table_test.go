package session

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// The job starts without files, and is interrupted whenever it has a checkpoint, which may be in the middle of a file.
func TestWatchedFilesAreReadOnce(t *testing.T) {
	const rows = 30_000
	for format, pattern := range map[string]string{"csv": "", "parquet": "/", "avro": "/**/part=*/*.avro"} {
		t.Run(format, func(t *testing.T) {
			j := newLiveJob(t)
			dir := t.TempDir()
			query := fmt.Sprintf("CREATE TABLE t (id int, part int, day date) WITH (connector = 'file', path = '%s', format = '%s', "+
				"'source.monitor-interval' = '5 ms');", dir+pattern, format) + updating("n bigint, ids bigint, part int, day date") +
				"SELECT count(*), sum(id), max(part), max(day) FROM t"
			j.start(query, 1)
			j.await("0|NULL|NULL|NULL")
			for i, columns := range []string{"g::bigint AS id, date '2024-01-05' AS day", `'5 Jan 2024' AS day, 'x' AS extra, g::numeric(9, 0) AS "ID"`} {
				for _, folder := range []string{"done", fmt.Sprint("part=", i)} {
					runCases(t, fmt.Sprintf("COPY (SELECT %s FROM generate_series(1, %d) s(g)) TO '%s/%s/%d.%s'", columns, rows, dir, folder, i, format))
				}
				for parallelism := range 3 {
					j.start(query, 1+parallelism)
					j.checkpoints(1)
				}
				j.await(fmt.Sprintf("%d|%d|%d|2024-01-05", (i+1)*rows, (i+1)*rows*(rows+1)/2, i))
			}
		})
	}
}

func TestWatchedORC(t *testing.T) {
	data, err := os.ReadFile("../../connector/file/testdata/columns/old.orc")
	dir := t.TempDir()
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "a.orc"), data, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	want, err := ask(t, "SELECT * FROM '"+dir+"' LIMIT 1", Session{})
	if err != nil {
		t.Fatal(err)
	}
	runCases(t, "CREATE TABLE t WITH (connector = 'file', path = '"+dir+"/*.orc', 'source.monitor-interval' = '5 ms'); SELECT * FROM t LIMIT 1\n> "+want[0])
}

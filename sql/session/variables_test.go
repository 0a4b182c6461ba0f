package session

import "testing"

func TestVariablesInFileOptions(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, value := range map[string]string{"DIR": "hidden", "SEP": ";", "KIND": "filesystem", "FORMAT": "csv", "POLICY": "fail", "EVERY": "5 ms"} {
		t.Setenv(name, value)
	}
	runCases(t, `
		COPY (SELECT 1 AS a, 2 AS b) TO '${DIR}/a.csv' (delim '${SEP}'); SELECT * FROM read_csv('hidden/a.csv', delim = '${SEP}')
		> 1|2

		CREATE TABLE t WITH (connector = '${KIND}', path = '${DIR}/', delim = '${SEP}', 'bad-records' = '${POLICY}'); SELECT b FROM t
		> 2

		CREATE TABLE t (b int) WITH (connector = 'file', path = '${DIR}', format = '${FORMAT}', 'source.monitor-interval' = '${EVERY}',
		'bad-records' = '${POLICY}'); SELECT b FROM t LIMIT 1
		> 2

		CREATE TABLE t WITH (connector = 'file', path = '${DIR}/none.csv'); SELECT * FROM t
		! ***/none.csv

		CREATE TABLE t WITH (connector = 'file', path = '${WEIR_TEST_UNSET}'); SELECT * FROM t
		! names the variable WEIR_TEST_UNSET, which is not set`)
}

func TestExtensionOfCopy(t *testing.T) {
	t.Chdir(t.TempDir())
	runCases(t, `
		COPY (SELECT 1 AS a) TO 'a.parquet' (format csv)
		! has the extension of the format parquet, but COPY would write csv

		COPY (SELECT 1 AS a, 2 AS b) TO 'a.parquet' (partition_by (a))
		! write (format parquet)

		COPY (SELECT 1 AS a) TO 'a.XLS'
		! the format xls, which COPY cannot write

		COPY (SELECT 1 AS a) TO 'a.csv.gz' (compression zstd)
		! has the extension of gzip

		COPY (SELECT 1 AS a) TO 'a.txt' (format json); SELECT * FROM read_json('a.txt')
		> 1`)
}

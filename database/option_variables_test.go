package database

import (
	"strings"
	"testing"
)

func TestVariablesInOwnOptions(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	for name, value := range map[string]string{"keep": "3 h", "policy": "skip", "letters": "rejected", "pass": "hunter2"} {
		c.exec("CREATE SECRET " + name + " AS '" + value + "'")
	}
	c.exec("CREATE TABLE t (n int) APPEND ONLY WITH ('row-retention' = '${KEEP}')")
	c.exec("CREATE MATERIALIZED VIEW v WITH ('bad-records' = '${policy}') AS SELECT 6 / n AS share FROM t")
	c.exec("ALTER MATERIALIZED VIEW v SET (retention = '${keep}')")
	c.exec("INSERT INTO t VALUES (0), (2)")
	c.want("TABLE v", "3")
	c.exec("CREATE TABLE rejected (reason text) WITH (connector = 'file', format = 'json', path = '" + t.TempDir() + "/')")
	source := "CREATE SOURCE s (n int)" + strings.TrimSuffix(monitored(t.TempDir(), "json"), ")") + ", 'bad-records' = 'dead-letter', "
	c.fails(source+"'bad-records.table' = '${pass}')", "42P01", "${pass}")
	c.exec(source + "'bad-records.table' = '${letters}', retention = '${keep}')")
	c.want("SELECT name FROM weir_catalog.objects WHERE strpos(definition, '3h0m0s') > 0 ORDER BY name", "s", "t", "v")
	c.fails("ALTER SOURCE s SET (retention = '${pass}')", "22023", "must be a duration")
	c.fails("ALTER SOURCE s SET (retention = '${missing}')", "42704", "the secret missing does not exist")
}

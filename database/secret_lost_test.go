package database

import (
	"bytes"
	"testing"
)

// A secret that cannot be read must not look like a change of the sink's target, whose remedy is to drop the sink.
func TestSinkReportsLostKey(t *testing.T) {
	out := t.TempDir()
	s := newTestServer(t, inMemory(t))
	c := s.connect()
	c.exec("CREATE SECRET target AS '" + out + "/'; CREATE TABLE t (n int) APPEND ONLY")
	c.exec("CREATE SINK copied FROM t WITH (connector = 'file', path = '${target}', format = 'json', 'commit-interval' = '10 ms')")
	c.exec("CREATE TABLE written (n int) WITH (connector = 'file', path = '" + out + "/', format = 'json')")
	awaitSum := func(want string) {
		c.await("the output of the sink", func() bool {
			rows, err := c.try(t.Context(), "SELECT sum(n) FROM written")
			return err == nil && rows[0] == want
		})
	}
	c.exec("INSERT INTO t VALUES (1)")
	awaitSum("1")

	s.options.SecretKey = bytes.Repeat([]byte{1}, 32)
	c = s.restart()
	c.exec("INSERT INTO t VALUES (2)")
	c.eventually("SELECT error LIKE '%encrypted with another key%' FROM weir_catalog.objects WHERE kind = 'sink'", "true")
	c.exec("CREATE OR REPLACE SECRET target AS '" + out + "/'")
	awaitSum("3")
}

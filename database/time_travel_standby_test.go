package database

import "testing"

func TestTimeTravelOnStandby(t *testing.T) {
	c := newTestCluster(t, 2, inMemory(t))
	writer := c.primary.connect()
	writer.exec("CREATE DATABASE other")
	other := c.primary.connectWith(ConnOptions{Database: "other"})
	other.exec("CREATE TABLE u AS SELECT 7 AS x")
	other.Close()
	writer.exec("DROP DATABASE other")
	writer.exec("CREATE TABLE t AS SELECT 1 AS x; CREATE MATERIALIZED VIEW v AS SELECT sum(x) FROM t")
	then := writer.asOfNow()
	writer.exec("UPDATE t SET x = 2")
	writer.exec("DROP MATERIALIZED VIEW v; UPDATE t SET x = 3")
	writer.Close()
	reader := c.nodes[1].replica()
	reader.want("BEGIN"+then+"; SELECT * FROM t, v", "1|1")

	c.switchTo(c.nodes[1])
	reader.want("SELECT * FROM t, v", "1|1")
	writer = c.primary.connect()
	writer.exec("UNDROP MATERIALIZED VIEW v")
	writer.exec("UNDROP DATABASE other")
	c.nodes[0].replica().want("SELECT * FROM v"+then+" AS earlier, v", "1|3")
	c.nodes[0].connectWith(ConnOptions{Database: "other", Replica: true}).want("TABLE u", "7")
}

func TestUndropWhileTheCopyIsRemoved(t *testing.T) {
	c := newTestCluster(t, 2, inMemory(t))
	next := c.nodes[1]
	writer := c.primary.connect()
	writer.exec("CREATE DATABASE other")
	attached, err := next.attachReader("other") // It delays the removal of the standby's copy.
	if err != nil {
		t.Fatal(err)
	}
	writer.exec("DROP DATABASE other")
	writer.Close()
	c.await("the drop", func() bool { return len(next.copies()) == 1 })

	c.switchTo(next)
	undropped := next.background(t.Context(), "UNDROP DATABASE other")
	c.await("the new copy", func() bool { return len(next.copies()) == 2 })
	attached.connections.Add(-1)
	if err := undropped(); err != nil {
		t.Fatal(err)
	}
	next.connectWith(ConnOptions{Database: "other"}).want("SELECT current_database()", "other")
}

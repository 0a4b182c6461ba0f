package database

import "testing"

func TestSettingsOfJobsAreAppliedOrRejected(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("SET 'table.local-time-zone' = 'Europe/Berlin'; SET 'parallelism.default' = '2'; SET 'execution.checkpointing.mode' = 'EXACTLY_ONCE'")
	c.want("SELECT current_setting('TimeZone'), current_setting('table.local-time-zone'), current_setting('parallelism')", "Europe/Berlin|Europe/Berlin|2")
	c.exec("CREATE TABLE t (at timestamptz); CREATE MATERIALIZED VIEW days AS SELECT at::date FROM t")
	c.exec("RESET 'table.local-time-zone'; RESET 'table.exec.state.ttl'; INSERT INTO t VALUES ('2024-01-01 23:30:00+00')")
	c.want("SHOW TimeZone", "UTC")
	c.want("TABLE days", "2024-01-02")

	c.fails("SET 'table.local-time-zone' = '+02:00'", "22023", "the name of a zone")
	c.fails("SET 'table.exec.state.ttl' = '1 h'", "0A000", "filter by time")
	c.fails("SELECT set_config('table.exec.state.ttl', '1 h', false)", "0A000", "only to jobs")
	for _, key := range []string{"execution.checkpointing.dir", "state.checkpoints.dir", "execution.checkpointing.interval", "execution.checkpointing.mode",
		"execution.runtime-mode", "execution.state-recovery.path", "execution.savepoint.path", "pipeline.name"} {
		c.fails("SET '"+key+"' = 'x'", "0A000", key)
	}
	c.exec("SET pipeline.owner = 'sales'")
	c.want("SHOW pipeline.owner", "sales")
}

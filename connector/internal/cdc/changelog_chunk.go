package cdc

// warnUndivided reports a table whose chunk has exceeded its limit, because the log cannot compare the table's keys.
func (c *Changelog) warnUndivided(t *Table) {
	c.log.Warn("table " + t.Name + " is read in one piece, during which the job takes no checkpoint: an incremental snapshot " +
		"divides a table only by a key of integers, PostgreSQL's uuid or MySQL's binary strings, all of whose columns the job reads; " +
		"in SQL, declare the PRIMARY KEY so that it reads them")
}

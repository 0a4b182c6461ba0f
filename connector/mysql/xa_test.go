//go:build integration

package mysql

import (
	"maps"
	"testing"
)

// prepare leaves a prepared XA transaction in a session of its own.
func (o *owner) prepare(xid, script string) *owner {
	session := o.reconnect()
	session.run("XA START " + xid + "; " + script + "; XA END " + xid + "; XA PREPARE " + xid)
	return session
}

func TestXA(t *testing.T) {
	for _, buffer := range []string{"large buffer", "small buffer"} {
		t.Run(buffer, func(t *testing.T) {
			if buffer == "small buffer" {
				SmallXABuffer(t)
			}
			eachOwner(t, func(t *testing.T, newOwner func(*testing.T) *owner) { testXA(t, newOwner(t).replicate("t")) })
		})
	}
}

func testXA(t *testing.T, r *replicaJob) {
	r.run(plainTable + "; CREATE TABLE digits (n int); INSERT INTO digits VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9)")
	check(t, r.snapshot())
	if !r.mariadb {
		r.run("SET SESSION binlog_transaction_compression = ON")
	}
	// These rows fill several pages.
	const many = "INSERT INTO t (id, v) SELECT 10000 + a.n * 1000 + b.n * 100 + c.n * 10 + d.n, 1 " +
		"FROM digits a, digits b, digits c, digits d WHERE a.n < 5"
	check(t, r.step("XA START 'one'; "+many+"; XA END 'one'; XA COMMIT 'one' ONE PHASE"))
	r.wantEqual()

	before := maps.Clone(r.rows)
	var first, second, third, unrelated *owner
	check(t, r.follow(func() {
		first = r.prepare("'x', 'branch'", "UPDATE t SET v = 11 WHERE id = 1")
		second = r.prepare("'x'", "DELETE FROM t WHERE id = 2")
		third = r.prepare("'y', '', 7", "UPDATE t SET v = 2 WHERE id >= 10000; SAVEPOINT s; DELETE FROM t WHERE id = 10001")
		unrelated = r.prepare("'z'", "DELETE FROM digits")
	}))
	if !maps.Equal(r.rows, before) || len(r.at.Prepared) != 3 {
		t.Errorf("undecided transactions changed the replica, or the position has %d of them, want 3", len(r.at.Prepared))
	}
	// The decisions arrive after a restart, in another order and between other transactions.
	check(t, r.follow(func() {
		r.run("UPDATE t SET v = 31 WHERE id = 3; FLUSH BINARY LOGS")
		third.run("XA COMMIT 'y', '', 7")
		second.run("XA ROLLBACK 'x'")
		unrelated.run("XA COMMIT 'z'")
		r.run("UPDATE t SET v = 3 WHERE id IN (2, 10002)")
	}))
	r.wantEqual()
	check(t, r.follow(func() {
		first.run("XA COMMIT 'x', 'branch'")
		r.prepare("'x'", "DELETE FROM t WHERE id >= 10000").run("XA COMMIT 'x'")
		r.prepare("'x'", "DELETE FROM t").run("XA ROLLBACK 'x'")
	}))
	r.wantEqual()
	if len(r.at.Prepared) != 0 {
		t.Errorf("the position still has %v", r.at.Prepared)
	}
}

// TestSnapshotWaitsForXA prepares a transaction before the snapshot's position, so the job never reads its rows from
// the binlog.
func TestSnapshotWaitsForXA(t *testing.T) {
	eachOwner(t, func(t *testing.T, newOwner func(*testing.T) *owner) {
		r := newOwner(t).replicate("t")
		r.run(plainTable)
		session := r.prepare("'x'", "UPDATE t SET v = 1")
		id, err := session.one(t.Context(), "SELECT CONNECTION_ID()")
		check(t, err)
		check(t, session.Close())
		r.await("SELECT COUNT(*) = 0 FROM information_schema.PROCESSLIST WHERE ID = " + id)
		taken := make(chan error, 1)
		go func() { taken <- r.snapshot() }()
		eventually(t, func() bool { return len(taken) > 0 || r.logged.has("XA RECOVER") })
		r.run("XA COMMIT 'x'")
		check(t, <-taken)
		check(t, r.resume())
		r.wantEqual()
	})
}

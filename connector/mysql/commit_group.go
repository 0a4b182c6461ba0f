package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/commitgroup"
)

// CommitGroup implements [commitgroup.Committer]. Sinks with different TLS settings share no connection.
func (c *committer) CommitGroup() string {
	s := c.sink
	epochs := name{cmp.Or(s.epochs.database, s.database), s.epochs.table}
	return fmt.Sprintf("the MySQL database %s/%s (user %q, commit markers in %v, settings %08x)",
		s.address, s.database, s.user, epochs, crc32.ChecksumIEEE([]byte(s.parameters)))
}

// CommitTogether implements [commitgroup.Committer].
func (c *committer) CommitTogether(ctx context.Context, members []commitgroup.Member) error {
	g := groupOf(members)
	defer g.reportSlow(ctx)()
	if err := c.CommitShared(ctx, g, members); err != nil {
		return err
	}
	for i, m := range members {
		g.members[i].guard.Committed(m.Committables)
	}
	return nil
}

// RecoverTogether implements [commitgroup.Recoverer].
func (c *committer) RecoverTogether(ctx context.Context, members []commitgroup.Member, restored flow.Epoch) error {
	g := groupOf(members)
	defer g.reportSlow(ctx)()
	return c.RecoverShared(ctx, g, restored)
}

// group is the sinks of a job that share their transactions. It implements [claim.Target].
type group struct{ members []*committer }

func groupOf(members []commitgroup.Member) (g group) {
	for _, m := range members {
		g.members = append(g.members, m.Committer.(*committer))
	}
	return g
}

func (g group) Committers() (all []claim.Sharer) {
	for _, c := range g.members {
		all = append(all, c.transactionalCommitter)
	}
	return all
}

func (g group) Table(member int) string { return g.members[member].sink.table.String() }

// Begin connects, and begins a transaction. If the job disappears, the server releases its locks within a minute.
func (g group) Begin(ctx context.Context, members []int) error {
	first := g.members[members[0]].sink
	c, err := first.connect(ctx)
	if err != nil {
		return err
	}
	failed := func(s *sink, err error) error {
		return errors.Join(s.failure("writing to table "+s.table.String(), err), c.Close())
	}
	if err := first.step("connected"); err != nil {
		return failed(first, err)
	}
	// All tables are inspected first, because creating the marker table would commit an open transaction.
	linked := new([]*applier)
	for _, i := range members {
		s := g.members[i].sink
		t := &transaction{sink: s, session: c, shape: s.form.Load(), linked: linked}
		if t.shape == nil || s.keyCheck.Fails() {
			if t.shape, err = s.look(ctx, c); err == nil {
				err = s.keyCheck.Check(t.shape.table.String(), t.shape.key, g.members[i].log)
			}
			if err != nil {
				return commitgroup.Attribute(i, failed(s, err))
			}
			s.form.Store(t.shape)
		}
		g.members[i].transaction = t
	}
	if err = c.do(ctx, "SET SESSION wait_timeout = 60, SESSION innodb_lock_wait_timeout = 20", "START TRANSACTION"); err == nil {
		err = first.step("begun")
	}
	if err != nil {
		return failed(first, err)
	}
	return nil
}

// References asks for each database separately, because MariaDB would otherwise open the tables of all.
func (g group) References(ctx context.Context, members []int) (all []commitgroup.Reference, _ error) {
	if len(members) < 2 {
		return nil, nil
	}
	// The case of names may differ from the server's; see lower_case_table_names.
	folded := func(database, table string) name { return name{strings.ToLower(database), strings.ToLower(table)} }
	sinks := map[name][]int{}
	tables := map[string][]string{}
	for i, member := range members {
		n := g.members[member].transaction.shape.table
		sinks[folded(n.database, n.table)] = append(sinks[folded(n.database, n.table)], i)
		tables[n.database] = append(tables[n.database], textOf(n.table))
	}
	t := g.members[members[0]].transaction
	for database, names := range tables {
		rows, err := t.ask(ctx, "SELECT DISTINCT TABLE_NAME, REFERENCED_TABLE_SCHEMA, REFERENCED_TABLE_NAME FROM information_schema.KEY_COLUMN_USAGE"+
			" WHERE TABLE_SCHEMA = "+textOf(database)+" AND TABLE_NAME IN ("+strings.Join(names, ", ")+") AND REFERENCED_TABLE_NAME IS NOT NULL")
		if err != nil {
			return nil, t.failure("looking up the foreign keys of the tables", err)
		}
		for _, r := range rows {
			if folded(database, r[0]) == folded(r[1], r[2]) {
				continue
			}
			for _, child := range sinks[folded(database, r[0])] {
				for _, parent := range sinks[folded(r[1], r[2])] {
					all = append(all, commitgroup.Reference{Child: child, Parent: parent})
				}
			}
		}
	}
	return all, nil
}

func (g group) reportSlow(ctx context.Context) (stop func()) {
	first := g.members[0]
	return dbrow.ReportSlow(ctx, dbrow.SlowCommit, func(_ context.Context, elapsed time.Duration) {
		first.log.Warn(fmt.Sprintf("mysql: still writing to %s after %v; SHOW PROCESSLIST shows whether the sink waits for a lock",
			dbrow.Targets(first.sink.table.String(), len(g.members)), elapsed))
	})
}

package postgres

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/commitgroup"
)

// CommitGroup implements [commitgroup.Committer]. Sinks share a connection only if it is encrypted as each of them
// requires, and has the same settings, of which search_path decides what their table names mean.
func (c *committer) CommitGroup() string {
	settings := crc32.NewIEEE()
	host := func(name string, port uint16, t *tls.Config) {
		fmt.Fprintf(settings, "%q %d ", name, port)
		if t != nil {
			fmt.Fprintln(settings, t.InsecureSkipVerify, t.VerifyPeerCertificate != nil)
		}
	}
	host(c.config.Host, c.config.Port, c.config.TLSConfig)
	for _, f := range c.config.Fallbacks {
		host(f.Host, f.Port, f.TLSConfig)
	}
	fmt.Fprintf(settings, "%q", c.config.RuntimeParams) // A map is printed in the order of its keys.
	return fmt.Sprintf("the PostgreSQL database %s:%d/%s (user %q, commit markers in %s, settings %08x)",
		c.config.Host, c.config.Port, c.config.Database, c.config.User, quoted(c.epochs), settings.Sum32())
}

// group is the sinks of a job that share their transactions. Only the first has a connection.
type group []*committer

func groupOf(members []commitgroup.Member) (g group) {
	for _, m := range members {
		g = append(g, m.Committer.(*committer))
	}
	return g
}

func (g group) table(member int) string { return quoted(g[member].table) }

// transact calls fn in a transaction, and retries it. tables describes what it writes.
func (g group) transact(ctx context.Context, tables string, fn func(pgx.Tx) error) error {
	return g[0].try(ctx, func() error { return g[0].transact(ctx, tables, fn) })
}

// CommitTogether implements [commitgroup.Committer].
func (*committer) CommitTogether(ctx context.Context, members []commitgroup.Member) error {
	g := groupOf(members)
	transactions, err := claim.Transactions(members, func(data []byte) (prepared, claim.Writer, error) {
		p, err := decode(data)
		return p, claim.Writer{Origin: claim.Origin{Job: p.Job, Operator: p.Operator}, Attempt: p.Attempt, Subtask: p.Subtask}, err
	})
	if err != nil {
		all := members[commitgroup.IndexOf(err, 0)].Committables
		return fmt.Errorf("postgres: %w", flow.During(fmt.Sprintf("committing checkpoint %d", all[len(all)-1].Epoch), err))
	}
	for _, shares := range transactions {
		tables := dbrow.Targets(g.table(shares[0].Member), len(shares))
		if err := g.transact(ctx, tables, func(tx pgx.Tx) error { return g.write(ctx, tx, shares) }); err != nil {
			return g.commitFailure(shares, err)
		}
	}
	for i, m := range members {
		g[i].guard.Committed(m.Committables)
	}
	return nil
}

// commitFailure describes the error of a transaction. It concerns all sinks unless it is attributed to one, as does the
// violation of a deferred constraint.
func (g group) commitFailure(shares []claim.Share[prepared], err error) error {
	if i := slices.Index(claim.Members(shares), commitgroup.IndexOf(err, -1)); i >= 0 {
		shares = shares[i : i+1]
	}
	var last claim.Mark
	var origins []claim.Origin
	for _, s := range shares {
		origins = append(origins, s.Origin)
		if s.Last().Epoch >= last.Epoch {
			last = s.Last()
		}
	}
	member := shares[0].Member
	c := g[member]
	doing := fmt.Sprintf("committing checkpoint %d of %q to %s", last.Epoch, c.ctx.Name, dbrow.Targets(g.table(member), len(shares)))
	return &commitgroup.Error{Index: member, Err: c.stuck(origins, last, c.failure(doing, err))}
}

func (g group) write(ctx context.Context, tx pgx.Tx, shares []claim.Share[prepared]) error {
	for i, s := range shares {
		if err := g[s.Member].lockShare(ctx, tx, &shares[i]); err != nil {
			return commitgroup.Attribute(s.Member, err)
		}
	}
	pending := claim.Pending(shares, g.table)
	if len(pending) == 0 {
		return errDone
	}
	if err := g[0].step("locked"); err != nil {
		return err
	}
	references, err := g.deferReferences(ctx, tx, claim.Members(pending))
	if err != nil {
		return err
	}
	zone := timeZone(tx)
	err = commitgroup.Write(len(pending), references, func(t commitgroup.Turn) error {
		if err := setTimeZone(ctx, tx, zone); err != nil {
			return err
		}
		return g[pending[t.Index].Member].write(ctx, tx, &pending[t.Index], t)
	})
	return commitgroup.Renumber(err, claim.Members(pending))
}

func timeZone(tx pgx.Tx) string { return tx.Conn().PgConn().ParameterStatus("TimeZone") }

// setTimeZone keeps the setting of one sink (see createTemporary) from the defaults and triggers of another's table.
func setTimeZone(ctx context.Context, tx pgx.Tx, zone string) error {
	if timeZone(tx) == zone {
		return nil
	}
	_, err := tx.Exec(ctx, "SELECT set_config('TimeZone', $1, true)", zone)
	return err
}

// referencesQuery selects the foreign keys between the tables $1 or their partitions, as [commitgroup.Reference].
const referencesQuery = `WITH RECURSIVE tree (oid, root, n) AS (
		SELECT to_regclass(name)::oid, to_regclass(name)::oid, n - 1 FROM unnest($1::text[]) WITH ORDINALITY AS t (name, n)
		UNION SELECT inhrelid, root, n FROM pg_inherits JOIN tree ON inhparent = tree.oid)
	SELECT DISTINCT child.n, parent.n, condeferrable
	FROM pg_constraint JOIN tree child ON child.oid = conrelid JOIN tree parent ON parent.oid = confrelid
	WHERE contype = 'f' AND child.root <> parent.root ORDER BY 1, 2, 3`

// deferReferences returns the foreign keys between the tables of some sinks, and defers those that allow it. It cannot
// name them, because the name of a constraint need not be unique.
func (g group) deferReferences(ctx context.Context, tx pgx.Tx, members []int) ([]commitgroup.Reference, error) {
	if len(members) < 2 {
		return nil, nil
	}
	tables := make([]string, len(members))
	for i, member := range members {
		tables[i] = g.table(member)
	}
	rows, _ := tx.Query(ctx, referencesQuery, tables) // CollectRows returns its error.
	references, err := pgx.CollectRows(rows, pgx.RowToStructByPos[commitgroup.Reference])
	if err == nil && slices.ContainsFunc(references, func(r commitgroup.Reference) bool { return r.Deferrable }) {
		_, err = tx.Exec(ctx, "SET CONSTRAINTS ALL DEFERRED")
	}
	if err != nil {
		return nil, fmt.Errorf("looking up the foreign keys of the tables: %w", err)
	}
	return references, nil
}

// RecoverTogether implements [commitgroup.Recoverer]. It checks the tables, and claims the sinks.
func (*committer) RecoverTogether(ctx context.Context, members []commitgroup.Member, restored flow.Epoch) error {
	g := groupOf(members)
	order := make([]int, len(g))
	before := make([]claim.Mark, len(g))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return claim.Compare(g[a].Own, g[b].Own) })
	err := g.transact(ctx, dbrow.Targets(g.table(0), len(g)), func(tx pgx.Tx) error {
		for _, i := range order {
			if err := g[i].explain(ctx, tx); err != nil {
				return commitgroup.Attribute(i, err)
			}
		}
		for _, i := range order {
			if err := g[i].claim(ctx, tx, restored, &before[i]); err != nil {
				return commitgroup.Attribute(i, err)
			}
		}
		return nil
	})
	if err != nil {
		c := g[commitgroup.IndexOf(err, 0)]
		return c.failure(fmt.Sprintf("starting sink %q", c.ctx.Name), err)
	}
	for i, c := range g {
		c.Claimed = true
		if c.ctx.Anew && c.ctx.Tell != nil && len(c.keys) == 0 {
			c.greet(ctx, g[0].conn, before[i].Epoch > 0)
		}
	}
	return g[0].step("claimed")
}

// errDone ends a transaction that has nothing to do.
var errDone = errors.New("already written")

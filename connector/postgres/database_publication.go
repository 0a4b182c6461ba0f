package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// publishTables adds tables to the source's own publication, which it creates if necessary.
func (c *databaseCatalog) publishTables(ctx context.Context, tables []*foundTable, exists bool) error {
	if !exists {
		create := fmt.Sprintf("CREATE PUBLICATION %s WITH (%s)", quoted(pgx.Identifier{c.source.publication}), publicationOptions(c.conn))
		byHand := fmt.Sprintf("CREATE PUBLICATION %s FOR ALL TABLES WITH (%s), or the same FOR TABLE with a list",
			quoted(pgx.Identifier{c.source.publication}), publicationOptions(c.conn))
		if err := runPublicationDDL(ctx, c.conn, create, byHand); err != nil {
			return err
		}
		c.checkAgain()
	}
	for _, f := range tables {
		add, limit := c.source.addTable(f.state), "SET LOCAL lock_timeout = 100; " // The other tables wait meanwhile.
		if c.starting {
			limit = ""
		}
		switch err := runPublicationDDL(ctx, c.conn, limit+add, add, f.state); {
		case err == nil, hasCode(err, "55P03", "42P01", "42710", "40P01"):
			c.checkAgain()
		case mends(err):
			return err
		default:
			if err := c.block(f, err); err != nil {
				return err
			}
		}
	}
	return nil
}

// byHand returns the statement with which an administrator publishes a table.
func (c *databaseCatalog) byHand(t *tableState) string {
	if t.Publication == "" {
		return fmt.Sprintf("CREATE PUBLICATION %s FOR TABLE ONLY %s WITH (%s)", quoted(pgx.Identifier{c.source.publication}), t.Name,
			publicationOptions(c.conn))
	}
	return c.source.addTable(t)
}

func (c *databaseCatalog) unpublishTables(ctx context.Context, tables []listedTable) error {
	var names []string
	for _, t := range tables {
		if t.Listed && !c.starting {
			names = append(names, qualified(t.name()))
		}
	}
	return c.unpublish(ctx, names)
}

// unpublishOthers leaves only its own tables in the publication of a supervised source. Other jobs may return to a savepoint.
func (w *watcher) unpublishOthers(ctx context.Context, tables []*tableState) error {
	if !slices.ContainsFunc(w.source.tables, func(t *sourceTable) bool { return t.Supervised }) {
		return nil
	}
	var own []int64
	for _, t := range tables {
		own = append(own, int64(t.OID), int64(t.Named))
	}
	rows, _ := w.conn.Query(ctx, `SELECT prrelid::regclass::text FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid
		WHERE pubname = $1 AND prrelid::int8 <> ALL ($2::int8[])`, w.source.publication, own)
	names, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return err
	}
	return w.unpublish(ctx, names)
}

// unpublish removes tables from the source's own publication, because PostgreSQL rejects the application's updates of a
// published table without a replica identity. A publication that another job is known to use stays as it is.
func (w *watcher) unpublish(ctx context.Context, names []string) error {
	s := w.source
	for _, name := range names {
		if s.publication != s.slot || w.kept[name] {
			continue
		}
		drop := "ALTER PUBLICATION " + quoted(pgx.Identifier{s.publication}) + " DROP TABLE ONLY " + name
		var comment string
		err := w.conn.QueryRow(ctx, "SELECT coalesce(min(obj_description(oid, 'pg_publication')), '') FROM pg_publication WHERE pubname = $1",
			s.publication).Scan(&comment)
		keeps := w.standby || strings.Contains(withOwner(comment, s.slot, ""), ownerComment)
		if err == nil && !keeps {
			_, err = w.conn.Exec(ctx, "SET LOCAL lock_timeout = 100; "+drop)
		}
		switch {
		case keeps, hasCode(err, "42501"):
			w.kept[name] = true
			w.log.Warn(fmt.Sprintf("table %s is not replicated but still published, so its updates fail if it has no replica identity; "+
				"unless another job reads it, run %s", name, drop))
		case err == nil, hasCode(err, "55P03", "42P01", "3F000", "42704", "40P01"):
			w.checkAgain()
		default:
			return err
		}
	}
	return nil
}

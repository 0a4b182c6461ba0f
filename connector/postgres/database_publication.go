package postgres

import (
	"context"
	"fmt"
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

// unpublishTables removes tables from the source's own publication, because PostgreSQL rejects the application's updates of a
// published table without a replica identity. A publication that another job is known to use stays as it is.
func (c *databaseCatalog) unpublishTables(ctx context.Context, tables []listedTable) error {
	s := c.source
	for _, t := range tables {
		if !t.Listed || s.publication != s.slot || c.starting || c.kept[t.OID] {
			continue
		}
		drop := "ALTER PUBLICATION " + quoted(pgx.Identifier{s.publication}) + " DROP TABLE ONLY " + qualified(t.name())
		var comment string
		err := c.conn.QueryRow(ctx, "SELECT coalesce(min(obj_description(oid, 'pg_publication')), '') FROM pg_publication WHERE pubname = $1",
			s.publication).Scan(&comment)
		keeps := c.standby || strings.Contains(withOwner(comment, s.slot, ""), ownerComment)
		if err == nil && !keeps {
			_, err = c.conn.Exec(ctx, "SET LOCAL lock_timeout = 100; "+drop)
		}
		switch {
		case keeps, hasCode(err, "42501"):
			c.kept[t.OID] = true
			c.log.Warn(fmt.Sprintf("table %s is not replicated but still published, so its updates fail if it has no replica identity; "+
				"unless another job reads it, run %s", t.name(), drop))
		case err == nil, hasCode(err, "55P03", "42P01", "3F000", "42704", "40P01"):
			c.checkAgain()
		default:
			return err
		}
	}
	return nil
}

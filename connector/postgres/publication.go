package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
)

// checkPublication returns an error unless the source's publication sends all changes that the job reads.
func (s *source) checkPublication(tables []*tableState) error {
	name := quoted(pgx.Identifier{s.publication})
	other := "name another publication with " + s.optionName("postgres.Publication", "publication")
	for i, t := range tables {
		p := &t.Published
		fields := dbrow.Columns(s.tables[i].Fields)
		omitted := func(c columnState) bool { return slices.Contains(fields, c.Name) && !slices.Contains(p.Columns, c.Num) }
		add := s.addTable(t)
		replace := fmt.Sprintf("ALTER PUBLICATION %s DROP TABLE %s; %s", name, t.Name, add)
		switch {
		case t.Publication == "":
			return flow.CodeSourceChanged.Wrap(userFailure("publication %s was dropped", name), dbrow.Resnapshot)
		case !p.DML || !p.Truncate && !s.skipTruncate:
			return userFailure("publication %s omits some changes: "+
				"run ALTER PUBLICATION %[1]s SET (publish = 'insert, update, delete, truncate'), or %s", name, other)
		case t.Kind == "p" && !p.ViaRoot:
			return userFailure("publication %s omits some changes, because it sends those of partitions under their own names: "+
				"run ALTER PUBLICATION %[1]s SET (publish_via_partition_root = true), or %s", name, other)
		case p.AsParent:
			return userFailure("publication %s sends the changes of partition %s as those of its parent: capture the parent, or %s",
				name, t.Name, other)
		case !p.Included:
			return userFailure("publication %s does not include table %s: run %s, or %s", name, t.Name, add, other)
		case p.Filtered:
			return userFailure("publication %s filters out rows of table %s that the snapshot would include: run %s, or %s",
				name, t.Name, replace, other)
		case p.Columns != nil && slices.ContainsFunc(t.Columns, omitted):
			return userFailure("publication %s omits columns of table %s that the job reads: run %s, or %s", name, t.Name, replace, other)
		}
	}
	return nil
}

// addTable returns the statement that adds a table to the source's publication.
func (s *source) addTable(t *tableState) string {
	return "ALTER PUBLICATION " + quoted(pgx.Identifier{s.publication}) + " ADD TABLE ONLY " + t.Name
}

// publish ensures that the source has a publication with all its tables. It creates a missing one, and adds tables to
// the one that has the default name. A job without checkpoints does neither under that name, which belongs to the job
// that owns the slot; it creates a temporary publication instead.
func (c *capture) publish(ctx context.Context, conn *pgx.Conn, tables []*tableState) (err error) {
	missing := slices.DeleteFunc(slices.Clone(tables), func(t *tableState) bool { return t.Published.Included })
	switch byDefault := c.publication == c.slot; {
	case len(missing) == 0:
	case byDefault && !c.job.Durable:
		err = c.createPublication(ctx, conn, c.temporary+"p", tables)
	case tables[0].Publication == "":
		err = c.createPublication(ctx, conn, c.publication, tables)
	case byDefault:
		var statements []string
		for _, t := range missing {
			statements = append(statements, c.addTable(t))
		}
		add := strings.Join(statements, "; ")
		err = runPublicationDDL(ctx, conn, add, add, missing...)
	}
	if err == nil && len(missing) > 0 {
		tables, _, err = c.describeTables(ctx, conn)
	}
	if err != nil {
		return err
	}
	return c.checkPublication(tables)
}

// temporaryComment is the comment of a temporary publication, without the process id of its creator.
const temporaryComment = "Weir: temporary publication of process "

func publicationOptions(conn *pgx.Conn) string {
	options := "publish_via_partition_root = true"
	if serverMajor(conn) >= 18 { // Otherwise the server rejects updates of a table with generated columns and a full identity.
		options += ", publish_generated_columns = stored"
	}
	return options
}

func (c *capture) createPublication(ctx context.Context, conn *pgx.Conn, name string, tables []*tableState) error {
	var list []string
	for _, t := range tables {
		list = append(list, "ONLY "+t.Name)
	}
	options := publicationOptions(conn)
	create := func(name string) string {
		return fmt.Sprintf("CREATE PUBLICATION %s FOR TABLE %s WITH (%s)", quoted(pgx.Identifier{name}), strings.Join(list, ", "), options)
	}
	statement := create(name)
	if name != c.publication {
		statement += fmt.Sprintf("; COMMENT ON PUBLICATION %s IS '%s%d'", quoted(pgx.Identifier{name}), temporaryComment, conn.PgConn().PID())
	}
	err := runPublicationDDL(ctx, conn, statement, create(c.publication), tables...)
	if hasCode(err, "23505", "42710") {
		return nil // Another job has created it meanwhile. The caller checks it.
	}
	if err == nil && c.publication == c.slot {
		c.created = name
	}
	if err == nil {
		renamed := *c.source
		renamed.publication = name
		c.source = &renamed
	}
	return err
}

// checkPublishable returns an error if only an administrator may decide to publish the table.
func (t *tableState) checkPublishable(byHand string) error {
	// A new partition inherits the primary key, but not REPLICA IDENTITY FULL.
	if t.Kind == "p" && (t.Key.Constraint == 0 || t.Deferrable) {
		return userFailure("the partitioned table %s has no primary key, or a deferrable one, so once it is published PostgreSQL will reject "+
			"UPDATE and DELETE in each new partition until that has REPLICA IDENTITY FULL: add a primary key or, to accept this, run %s",
			t.Name, byHand)
	}
	return nil
}

// runPublicationDDL runs a statement that publishes tables. byHand is its equivalent for an administrator.
func runPublicationDDL(ctx context.Context, conn *pgx.Conn, statement, byHand string, tables ...*tableState) error {
	for _, t := range tables {
		if err := t.checkPublishable(byHand); err != nil {
			return err
		}
	}
	if isStandby(conn.PgConn()) {
		return userFailure("the server is a standby, on which the source cannot publish the tables: on the primary, run %s", byHand)
	}
	_, err := conn.Exec(ctx, statement)
	if hasCode(err, "42501") {
		return userFailure("the user is not allowed to publish the tables: have their owner run %s; and grant the user SELECT on them: %w",
			byHand, err)
	}
	return err
}

// dropAbandonedPublications drops the temporary publications of jobs that were killed. A running job has either the
// session that is named in the comment, or a slot whose name differs from the publication's in the last letter.
func dropAbandonedPublications(ctx context.Context, conn *pgx.Conn) error {
	if isStandby(conn.PgConn()) {
		return nil
	}
	rows, _ := conn.Query(ctx, `SELECT pubname::text FROM pg_publication p, obj_description(p.oid, 'pg_publication') AS comment
		WHERE starts_with(comment, $1) AND pg_has_role(pubowner, 'USAGE')
			AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE comment = $1 || pid)
			AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE starts_with(slot_name, left(pubname, -1)))`, temporaryComment)
	names, err := pgx.CollectRows(rows, pgx.RowTo[string])
	for _, name := range names {
		if err == nil {
			err = dropPublication(ctx, conn, name)
		}
	}
	return err
}

func dropPublication(ctx context.Context, conn *pgx.Conn, name string) error {
	_, err := conn.Exec(ctx, "DROP PUBLICATION IF EXISTS "+quoted(pgx.Identifier{name}))
	return err
}

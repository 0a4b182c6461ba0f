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

// checkPublication returns an error unless the source's publication sends all changes of some columns of a table.
func (s *source) checkPublication(t *tableState, fields []string) error {
	name := quotedName(s.publication)
	other := "name another publication with " + s.optionName("postgres.Publication", "publication")
	p := &t.Published
	omitted := func(c columnState) bool { return slices.Contains(fields, c.Name) && !slices.Contains(p.Columns, c.Num) }
	add := s.addStatement(t)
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
	return nil
}

// describePublished is like describeTables, and also checks the publication.
func (s *source) describePublished(ctx context.Context, conn *pgx.Conn) ([]*tableState, xidSnapshot, error) {
	tables, seen, err := s.describeTables(ctx, conn)
	for i := 0; i < len(tables) && err == nil; i++ {
		err = s.checkPublication(tables[i], dbrow.Columns(s.tables[i].Fields))
	}
	return tables, seen, err
}

// publicationLost returns the error of a source whose publication was dropped after its slot was created.
func (s *source) publicationLost() error {
	if s.temporarySlot {
		return temporarySlotLost()
	}
	return flow.CodePositionLost.Wrap(userFailure("publication %s was dropped, so changes are missing", quotedName(s.publication)),
		dbrow.Resnapshot.Prefix("run SELECT pg_drop_replication_slot('%s'), and ", s.slot))
}

// ownsPublication reports whether the source adds and removes tables itself, which it does under the default name.
func (s *source) ownsPublication() bool { return s.publication == s.slot }

func (s *source) addStatement(tables ...*tableState) string {
	return "ALTER PUBLICATION " + quotedName(s.publication) + " ADD " + tableList(tables...)
}

func tableList(tables ...*tableState) string {
	var list []string
	for _, t := range tables {
		list = append(list, "ONLY "+t.Name)
	}
	return "TABLE " + strings.Join(list, ", ")
}

// createStatement returns the statement that creates a publication. objects is its FOR clause, or "".
func createStatement(conn *pgx.Conn, name, objects string) string {
	options := "publish_via_partition_root = true"
	if serverMajor(conn) >= 18 { // Otherwise the server rejects updates of a table with generated columns and a full identity.
		options += ", publish_generated_columns = stored"
	}
	return fmt.Sprintf("CREATE PUBLICATION %s %s WITH (%s)", quotedName(name), objects, options)
}

// briefLockWait precedes a statement for which the other tables wait.
const briefLockWait = "SET LOCAL lock_timeout = 100; "

// publish adds the tables that the source's own publication lacks. settings is briefLockWait or "".
func (s *source) publish(ctx context.Context, conn *pgx.Conn, settings string, tables ...*tableState) error {
	missing := slices.DeleteFunc(slices.Clone(tables), func(t *tableState) bool { return t.Published.Included })
	if len(missing) == 0 || !s.ownsPublication() {
		return nil
	}
	add := s.addStatement(missing...)
	return runPublicationDDL(ctx, conn, settings+add, add, missing...)
}

// temporaryComment is the comment of a temporary publication, without the process id of its creator.
const temporaryComment = "Weir: temporary publication of process "

// preparePublication creates or extends the publication of a new snapshot. A job without checkpoints does neither under the
// default name, which belongs to the job that owns the slot; it creates a temporary publication instead.
func (c *capture) preparePublication(ctx context.Context, conn *pgx.Conn, tables []*tableState) error {
	name := c.publication
	objects := "FOR " + tableList(tables...)
	comment := ""
	if c.ownsPublication() && !c.job.Durable && slices.ContainsFunc(tables, func(t *tableState) bool { return !t.Published.Included }) {
		name = c.temporary + "p"
		comment = fmt.Sprintf("; COMMENT ON PUBLICATION %s IS '%s%d'", quotedName(name), temporaryComment, conn.PgConn().PID())
	} else if tables[0].Publication != "" {
		return c.publish(ctx, conn, "", tables...)
	}
	err := runPublicationDDL(ctx, conn, createStatement(conn, name, objects)+comment, createStatement(conn, c.publication, objects), tables...)
	if hasCode(err, "23505", "42710") {
		return nil // Another job has created it meanwhile. The caller checks it.
	}
	if err == nil && c.ownsPublication() {
		c.created = name
		c.source = new(*c.source)
		c.publication = name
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

// readListed returns the names of the tables that the publication lists, by their OIDs.
func (w *watcher) readListed(ctx context.Context) (listed map[uint32]string, err error) {
	err = w.conn.QueryRow(ctx, `SELECT json_object_agg(c.oid, format('%I.%I', nspname, relname)) FROM pg_publication p
		JOIN pg_publication_rel ON prpubid = p.oid JOIN pg_class c ON c.oid = prrelid JOIN pg_namespace n ON n.oid = relnamespace
		WHERE pubname = $1`, w.source.publication).Scan(&listed)
	return listed, err
}

// staysPublished reports whether a table of the job remains in the publication; see [watcher.unpublish].
func (t *tableState) staysPublished(blocked bool) bool {
	return !blocked || !slices.ContainsFunc(t.Partitions, func(p partitionState) bool { return !p.Full && len(p.Identity) == 0 })
}

// unpublish removes tables from the source's own publication, because PostgreSQL rejects the application's updates of a
// published table without a replica identity. A publication that another job is known to use stays as it is.
func (w *watcher) unpublish(ctx context.Context, tables map[uint32]string) error {
	s := w.source
	for _, name := range tables {
		if !s.ownsPublication() || w.kept[name] {
			continue
		}
		drop := "ALTER PUBLICATION " + quoted(pgx.Identifier{s.publication}) + " DROP TABLE ONLY " + name
		var comment string
		err := w.conn.QueryRow(ctx, "SELECT coalesce(min(obj_description(oid, 'pg_publication')), '') FROM pg_publication WHERE pubname = $1",
			s.publication).Scan(&comment)
		keeps := w.standby || strings.Contains(withOwner(comment, s.slot, ""), ownerComment)
		if err == nil && !keeps {
			_, err = w.conn.Exec(ctx, briefLockWait+drop)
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

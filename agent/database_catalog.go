package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/internal/node/sqljob"
	"github.com/weirflow/weir/internal/node/sqljob/remote"
	"github.com/weirflow/weir/internal/node/sqljob/sqlserver"
)

// maxViewRow bounds the memory that a result takes in the agent.
const maxViewRow = 4 << 20

// Query implements web.Database.
func (s *sqlServer) Query(ctx context.Context, from, password string, q *api.DatabaseQuery, tables bool, show func(*api.SQLView) error) error {
	return s.inSession(from, password, q.Database, func(o remote.Options) error { return sqljob.ViewDatabase(ctx, o, q.Text, tables, show) })
}

// Watch implements web.Database.
func (s *sqlServer) Watch(ctx context.Context, from, password string, q *api.DatabaseQuery, show func(*api.SQLView) error) error {
	return s.inSession(from, password, q.Database, func(o remote.Options) error { return sqljob.WatchDatabase(ctx, o, q.Text, show) })
}

// inSession calls run with the options of a client's session, if the limit on queries allows another.
func (s *sqlServer) inSession(from, password, name string, run func(remote.Options) error) error {
	select {
	case s.queries <- struct{}{}:
		defer func() { <-s.queries }()
	default:
		return api.Errorf(api.CodeTooMany, "%d queries are already running on this server", maxDatabaseQueries).WithHint("stop a query, or use a PostgreSQL client")
	}
	dial := func(ctx context.Context) (net.Conn, error) { return s.Dial(ctx, from) }
	return run(remote.Options{Dial: dial, Database: name, Password: password, MaxRow: maxViewRow})
}

// Catalog implements web.Database.
func (s *sqlServer) Catalog(ctx context.Context) (api.Catalog, error) {
	all, err := s.describeAll(ctx)
	if err == nil {
		all.Standbys = s.standbys(ctx, s.otherServers())
	}
	return all, err
}

func (s *sqlServer) describeAll(ctx context.Context) (api.Catalog, error) {
	all := api.Catalog{Agent: s.agent.node.Name, Databases: []api.Database{}}
	err := s.eachDatabase(ctx, func(name string) error {
		d, err := s.describe(ctx, name)
		if err == nil {
			all.Databases = append(all.Databases, d)
		}
		return err
	})
	return all, err
}

// eachDatabase calls read for each database, and skips those that are dropped meanwhile.
func (s *sqlServer) eachDatabase(ctx context.Context, read func(name string) error) error {
	names, err := s.readCatalog(ctx, database.DefaultName, "SELECT name FROM weir_catalog.objects WHERE kind = 'database' ORDER BY name")
	if err != nil {
		return api.Errorf(api.CodeUnavailable, "the SQL server is unavailable: %v", err)
	}
	for _, name := range append([][]string{{database.DefaultName}}, names...) {
		if err := read(name[0]); err != nil && !isUnknownDatabase(err) {
			return api.Errorf(api.CodeUnavailable, "cannot read the catalog of the database %q: %v", name[0], err)
		}
	}
	return nil
}

func isUnknownDatabase(err error) bool {
	e, ok := errors.AsType[*remote.Error](err)
	return ok && e.Code == "3D000"
}

// readCatalog returns the rows of some queries, which see one checkpoint.
func (s *sqlServer) readCatalog(ctx context.Context, name, queries string) ([][]string, error) {
	dial := func(context.Context) (net.Conn, error) { return s.dialChild(sqlserver.Monitor) }
	session, err := remote.Connect(ctx, remote.Options{Dial: dial, Database: name, Password: s.ownPassword, MaxRow: maxViewRow})
	if err != nil {
		return nil, err
	}
	defer session.Close()
	return session.Rows(ctx, queries)
}

// catalogQueries name their relation in the first column.
const catalogQueries = `
SELECT 'status', checkpoint, (extract(epoch FROM committed_at) * 1000000)::bigint, left(error, 4000) FROM weir_catalog.status;
SELECT 'object', id, coalesce("schema", 'public'), name, kind, state, left(error, 4000), "rows", bytes, state_bytes, (extract(epoch FROM changed_at) * 1000000)::bigint,
	lag_seconds, busy_seconds, rows_in, rows_out, backfill_rows, backfill_total, left(definition, 8000),
	warning, bad_records, last_bad_record, late_records, (extract(epoch FROM "watermark") * 1000000)::bigint, watermark_held_by,
	backlog_records, backlog_bytes, blocking_seconds, last_late_record
FROM weir_catalog.objects WHERE "schema" IS NOT NULL AND kind <> 'secret' OR kind = 'job' ORDER BY "schema", name LIMIT 10000;
SELECT 'dependency', id, depends_on FROM weir_catalog.dependencies ORDER BY id, depends_on LIMIT 100000`

func (s *sqlServer) describe(ctx context.Context, name string) (api.Database, error) {
	d := api.Database{Name: name, Objects: []api.DatabaseObject{}}
	rows, err := s.readCatalog(ctx, name, catalogQueries)
	index := map[string]int{}
	for _, row := range rows {
		switch row[0] {
		case "status":
			err = errors.Join(err, parseRow(row[1:], &d.Checkpoint, &d.Committed, &d.Error))
		case "object":
			o := api.DatabaseObject{Inputs: []string{}}
			err = errors.Join(err, parseRow(row[1:], &o.ID, &o.Schema, &o.Name, &o.Kind, &o.State, &o.Error, &o.Rows, &o.Bytes, &o.StateBytes, &o.Changed,
				&o.LagSeconds, &o.BusySeconds, &o.RowsIn, &o.RowsOut, &o.BackfillRows, &o.BackfillTotal, &o.Definition,
				&o.Warning, &o.BadRecords, &o.LastBadRecord, &o.LateRecords, &o.Watermark, &o.WatermarkHeldBy,
				&o.BacklogRecords, &o.BacklogBytes, &o.BlockingSeconds, &o.LastLateRecord))
			index[o.ID], d.Objects = len(d.Objects), append(d.Objects, o)
		case "dependency":
			_, listed := index[row[2]]
			if i, ok := index[row[1]]; ok && listed {
				d.Objects[i].Inputs = append(d.Objects[i].Inputs, row[2])
			}
		}
	}
	return d, err
}

// parseRow parses the values of a row. NULL leaves its target as it is.
func parseRow(row []string, targets ...any) (err error) {
	for i, text := range row {
		if text == "" {
			continue
		}
		switch to := targets[i].(type) {
		case *string:
			*to = text
		case *int64:
			*to, err = strconv.ParseInt(text, 10, 64)
		case **int64:
			*to = new(int64)
			**to, err = strconv.ParseInt(text, 10, 64)
		case **float64:
			*to = new(float64)
			**to, err = strconv.ParseFloat(text, 64)
		case *float64:
			*to, err = strconv.ParseFloat(text, 64)
		}
		if err != nil {
			return fmt.Errorf("column %d: %w", i+1, err)
		}
	}
	return nil
}

package database

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/pgcatalog"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// monitoringRelations are the names that [resolver.monitoringRelation] knows.
var monitoringRelations = []string{"objects", "dependencies", "status", "failing_rows", "columns", "operators", "stream_usage", "cdc"}

func isSystemRelation(schema, name string) bool {
	return pgcatalog.Has(schema, name) || schema == monitoringSchema && slices.Contains(monitoringRelations, name)
}

// systemRelation returns the relation of a system schema that has a name, or nil. r.conn is set.
func (r *resolver) systemRelation(ctx context.Context, name []string) (none logical.Table, _ error) {
	if name = r.conn.withoutDatabase(name); len(name) == 1 {
		name = []string{r.schemaOf(name[0]), name[0]}
	}
	switch {
	case len(name) != 2 || !isSystemRelation(name[0], name[1]):
		return none, nil
	case name[0] == monitoringSchema && r.d.server.jobsAreRemote() && slices.Contains(jobRelations, name[1]):
		return r.primaryRelation(ctx, name[1])
	case name[0] == monitoringSchema:
		return r.monitoringRelation(name)
	}
	rows, err := r.systemSnapshot().Relation(name[0], name[1])
	if err != nil {
		return nil, err
	}
	return rows, nil
}

// schemaOf returns the first schema of the search path that has an object or a system relation with a name, or "".
func (r *resolver) schemaOf(name string) string {
	has := func(schema string) bool {
		s := r.conn.schema(r.catalog, schema)
		return s != nil && r.catalog.In(s.ID, name) != nil || isSystemRelation(schema, name)
	}
	path := r.conn.settings.searchPath
	if r.conn.hasTemporary && has("pg_temp") {
		return "pg_temp"
	} else if !slices.Contains(path, pgcatalog.CatalogSchema) && has(pgcatalog.CatalogSchema) {
		return pgcatalog.CatalogSchema
	} else if i := slices.IndexFunc(path, has); i >= 0 {
		return path[i]
	}
	return ""
}

// Function implements [session.Database].
func (r *resolver) Function(name string) *logical.Function {
	switch {
	case !pgcatalog.HasFunction(name):
		return nil
	case r.conn == nil || r.job != nil:
		return pgcatalog.JobFunction(name)
	}
	return r.systemSnapshot().Function(name)
}

// systemSnapshot returns the system catalog of the statement. Its functions may run in a job, so they get copies of the connection's state.
func (r *resolver) systemSnapshot() *pgcatalog.Snapshot {
	if r.system != nil {
		return r.system
	}
	c := r.conn
	ctx := r.ctx
	catalog := r.catalog
	stats := r.snapshot.stats
	settings := c.allSettings()
	e := pgcatalog.Environment{
		Catalog: catalog, Databases: c.d.server.databaseObjects(), Database: c.d.name, User: c.options.User, ReadOnly: c.options.ReadOnly,
		Backends: backends{c, ctx}, ProcessID: int(c.id), TemporarySchema: c.temporarySchema(), SearchPath: slices.Clone(c.settings.searchPath),
		Settings: func() map[string]string { return settings },
		Set: func(name, value string, local bool) (string, error) {
			err := c.set(name, value, local)
			settings = c.allSettings()
			return c.settings.value(name), err
		},
		Size: func(o *metadata.Object) (rows, bytes int64) {
			return stats.of(o.Storage).Rows, stats.of(o.Storage).Bytes
		},
	}
	if i := slices.Index(e.SearchPath, "$user"); i >= 0 {
		e.SearchPath[i] = c.options.User
	}
	for _, name := range monitoringRelations {
		e.Monitoring = append(e.Monitoring, pgcatalog.Unstored{Name: name, Columns: func() []table.Column {
			empty := &resolver{d: r.d, snapshot: r.snapshot, catalog: metadata.New()}
			t, _ := empty.monitoringRelation([]string{monitoringSchema, name}) // Only an object can make it fail.
			return t.Schema().Columns
		}})
	}
	if list := c.d.server.o.Streams; list != nil {
		e.Streams = func() (all []pgcatalog.Unstored, _ error) {
			names, err := list(ctx)
			revisions := sync.OnceValue(func() map[string]string { return c.d.server.schemaRevisions(ctx) })
			for _, name := range names {
				all = append(all, pgcatalog.Unstored{Name: name, Columns: func() []table.Column { return r.streamColumns(ctx, name, revisions()[name]) }})
			}
			if err != nil {
				return nil, Errorf(stateOf(err, "58000"), "the streams cannot be listed: %v", err).WithHint("try again when the stream storage is available")
			}
			return all, nil
		}
	}
	r.system = pgcatalog.New(ctx, e)
	return r.system
}

// streamColumns returns the columns that a query of a stream has. One stream with an unusable schema must not keep a client from
// listing the others, so it is reported as a warning.
func (r *resolver) streamColumns(ctx context.Context, name, revision string) []table.Column {
	if o := r.catalog.In(metadata.Public, name); o != nil {
		return o.TableColumns()
	}
	if columns := r.d.server.schemas.get(name, revision); columns != nil {
		return columns
	}
	n, _ := r.detachedSession() // The time zone was checked.
	columns, err := n.Columns(ctx, &parse.Describe{Table: &parse.Table{Name: []string{name}}})
	if err != nil {
		r.conn.notify("WARNING", "01000", "the stream %s is listed without columns: %v", name, jobError(n.Mask(err)))
	} else if revision != "" {
		r.d.server.schemas.put(name, revision, columns)
	}
	return columns
}

// allSettings returns the values of all parameters, including the user's own, by their names.
func (c *Conn) allSettings() map[string]string {
	all := maps.Clone(c.settings.values)
	for _, name := range c.settingNames() {
		delete(all, strings.ToLower(name))
		all[name], _ = c.setting(name)
	}
	for alias := range jobAliases {
		all[alias] = c.settings.value(alias)
	}
	return all
}

// databaseObjects returns an object for each database.
func (s *Server) databaseObjects() []*metadata.Object {
	others := slices.DeleteFunc(s.first.catalog().Objects(), func(o *metadata.Object) bool { return o.Kind != metadata.Database })
	return append([]*metadata.Object{{ID: firstDatabase, Kind: metadata.Database, Name: DefaultName}}, others...)
}

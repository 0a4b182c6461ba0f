package mysql

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/mysql/internal/ddl"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// schema holds the definitions of the captured tables as of a decoder's position.
type schema struct {
	ddl.Tracker
	// catalog holds the server's current definitions, in the order of Tables, if the position lacks some: it was written
	// by an earlier release, or the job reads a column for the first time. They apply from the position catalogAt on.
	catalog   []*ddl.Table
	catalogAt place

	// listObjects queries the server's views, triggers and stored routines.
	listObjects func() ([]ddl.Object, error)
	// writers caches the objects that may write to each table, until the next DDL.
	writers map[ddl.Name]map[string]bool
	warned  bool // about statement format
}

func (n name) qualified() ddl.Name { return ddl.Name{Database: n.database, Table: n.table} }

func (a *about) dialect() ddl.Server {
	return ddl.Server{MariaDB: a.mariadb, FoldCase: a.fold, ImplicitNotNull: a.settings["explicit_defaults_for_timestamp"] == "OFF"}
}

// captured returns the columns that the job reads.
func (t *sourceTable) captured() ddl.Captured {
	all := ddl.Captured{}
	for i, f := range t.Fields {
		_, field := dbrow.PlaceOf(t.Row, f)
		asText := field.Kind() == reflect.String || field.Kind() == reflect.Slice || reflect.PointerTo(field).Implements(scannerType)
		if t.SQL() {
			kind := t.Declared[i].Type.Kind
			asText = kind == table.Text || kind == table.Bytes || kind == table.JSON
		}
		all[strings.ToLower(f.Column)] = ddl.Use{AsText: asText}
	}
	return all
}

// describe reads the definition of t, or of a shadow table of t. Unlike information_schema, SHOW CREATE TABLE reveals
// foreign keys to a MariaDB user who has only the SELECT privilege.
func (s *source) describe(ctx context.Context, c *session, t *sourceTable, n name) (*ddl.Definition, error) {
	rows, err := c.ask(ctx, "SHOW CREATE TABLE "+n.String())
	if err == nil && (len(rows) == 0 || len(rows[0]) < 2) {
		err = errShort
	}
	if err != nil {
		return nil, fmt.Errorf("reading the definition of table %v: %w", n, err)
	}
	return s.about.dialect().ParseDefinition(rows[0][1], t.captured()), nil
}

// checkCascades rejects a table whose rows a foreign key changes. The storage engine makes those changes below the
// layer that writes the binlog.
func (s *source) checkCascades(t *sourceTable) error {
	if t.definition.Cascade == "" || s.skipCascades {
		return nil
	}
	return userFailure("rows of table %v are deleted or updated by its foreign key %s (ON DELETE or ON UPDATE), and the binlog does not "+
		"record these changes: change the key's action to RESTRICT, or set %s to accept that they are missed",
		t.name, quoted(t.definition.Cascade), t.option(skipCascadesOption))
}

// readCatalog returns the definitions of the resolved tables, with those of any online schema changes in progress.
func (s *source) readCatalog(ctx context.Context, c *session) ([]*ddl.Table, error) {
	dialect := s.about.dialect()
	all := make([]*ddl.Table, len(s.tables))
	for i, t := range s.tables {
		all[i] = &ddl.Table{Name: t.name.qualified(), Definition: t.definition}
		rows, err := c.ask(ctx, "SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = "+textOf(t.name.database)+
			" AND TABLE_NAME LIKE '!_%' ESCAPE '!'")
		if err != nil {
			return nil, err
		}
		for _, r := range rows {
			if !dialect.IsShadow(r[0], t.name.table) {
				continue
			}
			shadow := name{t.name.database, r[0]}
			d, err := s.describe(ctx, c, t, shadow)
			if my, ok := errors.AsType[*gomysql.MyError](err); ok && (my.Code == 1146 || my.Code == 1142) {
				continue // It is gone or hidden. A cut-over to an unknown table stops the job.
			}
			if err != nil {
				return nil, err
			}
			dialect.AddShadow(all[i], shadow.qualified(), d)
		}
	}
	return all, nil
}

// encodeSchema returns the value of place.Schema.
func encodeSchema(tables []*ddl.Table) (string, error) {
	byName := map[string]*ddl.Table{}
	for _, t := range tables {
		byName[t.Name.String()] = t
	}
	b, err := json.Marshal(byName)
	return string(b), err
}

func (d *decoder) storeSchema() (err error) {
	d.Schema, err = encodeSchema(d.schema.Tables)
	return err
}

// loadSchema restores the definitions from the position.
func (d *decoder) loadSchema() error {
	var stored map[string]*ddl.Table
	if err := json.Unmarshal([]byte(cmp.Or(d.Schema, "{}")), &stored); err != nil {
		return flow.CodeStateUnusable.Wrap(userFailure("the table definitions in the job's checkpoint cannot be decoded: %w", err),
			dbrow.Resnapshot)
	}
	d.schema.Server = d.about.dialect()
	for _, t := range d.tables {
		tracked := cmp.Or(stored[t.name.String()], &ddl.Table{})
		tracked.Name, tracked.Captured, tracked.Definition = t.name.qualified(), t.captured(), cmp.Or(tracked.Definition, &ddl.Definition{})
		maps.DeleteFunc(tracked.Shadows, func(_ string, d *ddl.Definition) bool { return d == nil })
		for _, definition := range append(slices.Collect(maps.Values(tracked.Shadows)), tracked.Definition) {
			maps.DeleteFunc(definition.Columns, func(name string, _ ddl.Column) bool {
				_, ok := tracked.Captured[name]
				return !ok
			})
		}
		d.schema.Tables = append(d.schema.Tables, tracked)
	}
	return d.storeSchema()
}

// completeSchema reads the server's catalog if the position lacks the definition of a captured column.
func (d *decoder) completeSchema(ctx context.Context, c *session) (err error) {
	complete := true
	for _, t := range d.schema.Tables {
		missing := t.Undefined()
		if len(missing) > 0 && t.Definition.Engine != "" {
			d.logger.Warn("mysql: the job reads columns that its snapshot did not include, so unchanged rows lack their values; "+
				"to read them, "+dbrow.Resnapshot.String(), "table", t.Name.String(), "columns", strings.Join(missing, ","))
		}
		complete = complete && len(missing) == 0
	}
	if complete {
		return nil
	}
	if d.schema.catalog, err = d.readCatalog(ctx, c); err != nil {
		return err
	}
	d.schema.catalogAt, err = c.position(ctx, &d.about)
	return err
}

// adoptCatalog completes the definitions once the decoder has read all DDL that the catalog reflects.
func (d *decoder) adoptCatalog() error {
	if d.schema.catalog == nil || !d.covers(d.schema.catalogAt) {
		return nil
	}
	for i, t := range d.schema.Tables {
		t.Complete(d.schema.catalog[i])
	}
	d.schema.catalog = nil
	return d.storeSchema()
}

// listObjects returns the views, triggers and stored routines that the user may see.
func (s *server) listObjects(ctx context.Context) ([]ddl.Object, error) {
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	var objects []ddl.Object
	for _, query := range []string{
		"SELECT TABLE_NAME, VIEW_DEFINITION FROM information_schema.VIEWS WHERE TABLE_SCHEMA",
		"SELECT EVENT_OBJECT_TABLE, ACTION_STATEMENT FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA",
		"SELECT ROUTINE_NAME, ROUTINE_DEFINITION FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA",
	} {
		rows, err := c.ask(ctx, query+" NOT IN ('sys', 'mysql')")
		if err != nil {
			return nil, err
		}
		for _, r := range rows {
			objects = append(objects, ddl.Object{Name: r[0], Body: r[1]})
		}
	}
	return objects, nil
}

package mysql

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/mysql/internal/ddl"
	"github.com/weirflow/weir/table"
)

// schema holds the definitions of the captured tables as of a decoder's position.
type schema struct {
	ddl.Tracker
	// stored indicates that the definitions have not changed since they were last encoded.
	stored bool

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

// encodeSchema returns the value of place.Schema.
func encodeSchema(tables []*ddl.Table) string {
	byName := map[string]*ddl.Table{}
	for _, t := range tables {
		byName[t.Name.String()] = t
	}
	b, _ := json.Marshal(byName) // These types cannot cause an error.
	return string(b)
}

// restore makes a stored definition, which may be nil, the tracked one. It drops the columns that the job no longer reads.
func (t *sourceTable) restore(stored *ddl.Table) {
	t.tracked = cmp.Or(stored, &ddl.Table{})
	t.tracked.Name = t.name.qualified()
	t.tracked.Captured = t.captured()
	t.tracked.Definition = cmp.Or(t.tracked.Definition, &ddl.Definition{})
	maps.DeleteFunc(t.tracked.Shadows, func(_ string, d *ddl.Definition) bool { return d == nil })
	for _, definition := range append(slices.Collect(maps.Values(t.tracked.Shadows)), t.tracked.Definition) {
		maps.DeleteFunc(definition.Columns, func(name string, _ ddl.Column) bool { return !t.reads(name) })
	}
}

// follow makes the decoder read the rows and statements of a table. It must be called between transactions.
func (d *decoder) follow(t *sourceTable) {
	d.followed[d.about.canonical(t.name)] = t
	d.schema.Tables = append(d.schema.Tables, t.tracked)
	d.schema.writers = nil
	d.schema.stored = false
	clear(d.of)
}

// followedTable returns the followed table with a name, or nil.
func (d *decoder) followedTable(n ddl.Name) *sourceTable {
	return d.followed[d.about.canonical(name{n.Database, n.Table})]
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

package mysql

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/mysql/internal/ddl"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// source is what sources of all types of rows have in common.
type source struct {
	*server
	err          error
	tables       []*sourceTable
	skipTruncate bool
	skipAlter    bool
	skipCascades bool
	reusedKey    []string // see [dbrow.ReusedKey]
	// bounded says that the tables are read, and not followed.
	bounded bool
	// pushdown applies to the only table of a bounded source; it may be nil.
	pushdown *dbrow.Pushdown
	// sqlDatabase is set if SQL replicates the database.
	sqlDatabase bool
	loading     cdc.Options

	about about // what the server has said; see identify
}

// sourceTable is a table that is read.
type sourceTable struct {
	dbrow.Table
	name       name
	configured name // as the user has written it

	// These are set by [source.look].
	found   *foundTable
	types   map[string]string // the DATA_TYPE of each column, by its lower-case name
	columns []column          // of the fields

	// tracked is the definition at the position in the binlog.
	tracked *ddl.Table
	// state is set while a [changelog] follows the table.
	state *cdc.Table
	// replicated is set in a replication, which reads all columns.
	replicated *replicatedTable
}

// Changes captures the changes of a table (CDC): it reads a snapshot of the table and then streams all changes from the
// same point, so that no row is lost or duplicated. The URL has the form "mysql://user:password@host:3306/database",
// and the table is "table" or "database.table". T is a struct. A field is mapped to the column that its tag
// `mysql:"name"` names, or else to its own name in snake case; `mysql:"-"` excludes it. A field that is not a pointer
// is zero if the column is NULL.
//
// The snapshot is consistent as of one point in time. The job completes no checkpoint until it has read the whole
// snapshot, and takes a new snapshot if it fails before then; see [IncrementalSnapshot] for the alternative. The event time of a
// change is its commit time. An update includes the old row. The guide docs/guide/mysql.md lists the server requirements.
func Changes[T any](url, table string, opts ...SourceOption) operator.Source[flow.Change[T]] {
	s := newSource(url, false)
	s.addOne(table, reflect.TypeFor[T]())
	return cdc.Changes[T](s.with(opts).driver())
}

// AllChanges is like [Changes] for several tables, which it reads over one connection and in commit order. T has one
// pointer field per table, which points to the struct for that table's rows. Exactly one of the fields is set in each
// record.
//
//	type Shop struct {
//		Orders    *Order    `mysql:"orders"`
//		Customers *Customer `mysql:"sales.customers"`
//	}
//
// sdk.MapRows extracts the changes of one table.
func AllChanges[T any](url string, opts ...SourceOption) operator.Source[flow.Change[T]] {
	s := newSource(url, false)
	names, tables, err := dbrow.Tables(reflect.TypeFor[T](), "mysql")
	s.reject(err)
	for i, t := range tables {
		s.add(names[i], t)
	}
	return cdc.Changes[T](s.with(opts).driver())
}

// Table is a bounded source that reads the current contents of a table or a view. See [Changes] for T.
func Table[T any](url, table string) operator.Source[T] {
	s := newSource(url, true)
	s.addOne(table, reflect.TypeFor[T]())
	return cdc.Rows[T](s.driver())
}

func newSource(url string, bounded bool) *source {
	s := &source{bounded: bounded}
	var err error
	s.server, err = parseURL(url)
	s.reject(err)
	return s
}

func (s *source) reject(err error) {
	if s.err == nil && err != nil {
		s.err = userFailure("%w", err)
	}
}

func (s *source) addOne(table string, row reflect.Type) {
	t, err := dbrow.NewTable(row, "mysql")
	s.reject(err)
	s.add(table, t)
}

func (s *source) add(table string, t dbrow.Table) {
	n, err := parseName("the table", table)
	s.reject(err)
	added := &sourceTable{name: n, configured: n, Table: t}
	if s.server != nil {
		added.name.database = cmp.Or(n.database, s.database)
	}
	s.tables = append(s.tables, added)
}

func (s *source) with(opts []SourceOption) *source {
	for _, o := range opts {
		o.source(s)
	}
	return s
}

func (s *source) driver() *cdc.Driver[lane, place] {
	if len(s.tables) == 0 {
		s.reject(errors.New("there is no table to read"))
	}
	s.loading.Supervised = !slices.ContainsFunc(s.tables, func(t *sourceTable) bool { return !t.Supervised })
	d := &cdc.Driver[lane, place]{Err: s.err, Options: s.loading, Start: placeOf, Open: s.openChangelog}
	d.Fields = func(p *place) (*string, *bool) { return &p.Loads, &p.Behind }
	d.Enumerator = func() (operator.Enumerator, func(operator.Enumerator) operator.Enumerator) { return s.snapshot(), nil }
	d.Pieces = func(task *operator.ReaderContext) func(context.Context, lane) (cdc.Piece[lane], error) {
		return func(ctx context.Context, at lane) (cdc.Piece[lane], error) { return s.copy(ctx, at, task.Log) }
	}
	var names []string
	for _, t := range s.tables {
		names = append(names, strings.ReplaceAll(t.configured.String(), "`", ""))
		d.Tables = append(d.Tables, cdc.Table{Name: t.name.String(), Table: t.Table})
	}
	attrs := []graph.Attr{{Key: "table", Value: strings.Join(names, ","), Role: graph.Reads}}
	if s.server != nil {
		attrs = append(attrs, graph.Attr{Key: "database", Value: s.address + "/" + s.database})
	}
	d.Info = operator.SourceInfo{Kind: "mysql", Assign: operator.AssignSpread, Attrs: append(attrs, dbrow.ReusedKey(s.reusedKey)...)}
	return d
}

package mysql

import (
	"context"
	"reflect"
	"strings"

	"github.com/weirflow/weir/connector/hybrid"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/mysql/internal/ddl"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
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
	// progress is set in the copy that belongs to one reader of a CDC source.
	progress *dbrow.Progress

	about about // what the server has said; see resolve
}

// sourceTable is a table that is read.
type sourceTable struct {
	dbrow.Table
	name name

	// What the server has said of it.
	there   map[string]bool   // its columns, in small letters
	types   map[string]string // the DATA_TYPE of each of them
	kind    string            // "BASE TABLE", or that of a view
	columns []column          // of the fields
	size    int64             // about how many bytes it has
	rows    int64             // an estimate

	definition *ddl.Definition // nil for a bounded source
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
// snapshot, and takes a new snapshot if it fails before then. The event time of a change is its commit time. An update
// includes the old row. The guide docs/guide/mysql.md lists the server requirements.
func Changes[T any](url, table string, opts ...SourceOption) operator.Source[flow.Change[T]] {
	s := newSource(url, false)
	s.addOne(table, reflect.TypeFor[T]())
	return follow[T](s.with(opts))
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
	s.refuse(err)
	for i, t := range tables {
		s.add(names[i], t)
	}
	return follow[T](s.with(opts))
}

// Table is a bounded source that reads the current contents of a table or a view. See [Changes] for T.
func Table[T any](url, table string) operator.Source[T] {
	s := newSource(url, true)
	s.addOne(table, reflect.TypeFor[T]())
	return readTable[T]{s}
}

func newSource(url string, bounded bool) *source {
	s := &source{bounded: bounded}
	var err error
	s.server, err = parseURL(url)
	s.refuse(err)
	return s
}

func (s *source) refuse(err error) {
	if s.err == nil && err != nil {
		s.err = userFailure("%w", err)
	}
}

func (s *source) addOne(table string, row reflect.Type) {
	t, err := dbrow.NewTable(row, "mysql")
	s.refuse(err)
	s.add(table, t)
}

func (s *source) add(table string, t dbrow.Table) {
	n, err := parseName("the table", table)
	s.refuse(err)
	s.tables = append(s.tables, &sourceTable{name: n, Table: t})
}

func (s *source) with(opts []SourceOption) *source {
	for _, o := range opts {
		o.source(s)
	}
	if len(s.tables) == 0 {
		s.refuse(errNoTable)
	}
	return s
}

// Validate says what is wrong with the options or the types, before the job runs.
func (s *source) Validate() error { return s.err }

func (s *source) info() operator.SourceInfo {
	names := make([]string, len(s.tables))
	for i, t := range s.tables {
		names[i] = strings.ReplaceAll(t.name.String(), "`", "")
	}
	info := operator.SourceInfo{Kind: "mysql", Unbounded: !s.bounded, Assign: operator.AssignSpread,
		Attrs: []graph.Attr{{Key: "table", Value: strings.Join(names, ","), Role: graph.Reads}}}
	if s.server != nil {
		info.Attrs = append(info.Attrs, graph.Attr{Key: "database", Value: s.address + "/" + s.database})
	}
	if !s.bounded {
		info.Changes = flow.AllChanges
		info.Transactional = true
		info.Snapshot = true
	}
	info.Attrs = append(info.Attrs, dbrow.ReusedKey(s.reusedKey)...)
	return info
}

// follow is the snapshot, and then the log.
func follow[T any](s *source) operator.Source[flow.Change[T]] {
	return &changes[T]{s, phases[T](s)}
}

// phases returns the two phases of a CDC source.
func phases[T any](s *source) *hybrid.Source[flow.Change[T]] {
	return hybrid.New[flow.Change[T]](snapshotSource[T]{s}, hybrid.After(func(_ context.Context, read table.Version) (operator.Source[flow.Change[T]], error) {
		return &logSource[T]{s, read}, nil
	}))
}

type changes[T any] struct {
	*source
	*hybrid.Source[flow.Change[T]]
}

func (c *changes[T]) Info() operator.SourceInfo { return c.info() }
func (c *changes[T]) Validate() error           { return c.err }

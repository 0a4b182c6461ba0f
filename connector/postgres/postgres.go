// Package postgres writes records to tables of PostgreSQL, reads tables and follows their changes, each exactly once.
//
// # Writing
//
// Its words: a row is what a record, a struct, becomes: its fields are columns. A
// staged file holds the rows of one subtask and epoch, in the binary form of
// PostgreSQL's COPY, beside the job's checkpoint. The mark is the row of the table
// weir_epochs that says which epoch of a job's sink was written last.
//
// Invariants:
//
//  1. The rows of an epoch and its mark are written in one transaction, after the
//     epoch was committed: all of it is seen, or nothing. A repeat sees the mark and
//     writes nothing.
//  2. No transaction is open while an epoch is filled.
//  3. A value that its column cannot take is an error where it is written, before
//     its epoch is committed: what can't be known here the server is asked. What only
//     the table can tell (constraints, policies) is an error of the commit, which is not
//     tried for ever, and says how the job can go on.
//  4. Memory is bounded: rows are staged and copied in pieces.
//
// With [Key] rows are upserted: of rows with the same key the last one stays, in the
// order in which one subtask wrote them; let records of one key come to one subtask.
// Rows with NULL in a key are no other's, as the server's own unique indexes have it.
// Without it they are appended, also by a second run of the same job over the same input: the end of a run
// says if the table had rows before, and nothing of it is ever deleted.
//
// # Reading
//
// A snapshot is the state of tables at one time, held by a connection of the job's side: subtasks take it up, and read pieces of
// the tables side by side. The slot keeps the server's log from that time on; see [Changes].
//
// Invariants:
//
//  1. The slot begins where the snapshot was taken, and there is one that outlives its connection only once all of the snapshot was read.
//     No epoch begins before: a snapshot can't be taken again.
//  2. No change is read before the rows of the snapshot have gone through the job.
//  3. The server is told of a position once the epoch that has read up to there is committed, and not before.
//  4. Where the server does not have all that comes behind the job's position, the job fails with [ErrGap].
//
// The guide docs/guide/postgres.md says which rights the user needs, which types fit, and what
// holds for databases behind PgBouncer or in another encoding than UTF8.
//
// Writers belong to their task's goroutine, committers to the one that calls them. While the log is read a goroutine tells the server
// that the job lives; it ends with the connection.
package postgres

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Option is a setting of a sink.
type Option interface{ apply(*options) }

type option func(*options)

func (o option) apply(opts *options) { o(opts) }

type options struct {
	url    string
	config *pgx.ConnConfig
	table  pgx.Identifier
	keys   []string
	epochs pgx.Identifier
	err    error
	reads  bool // it is a source's
	// changes says that records are changes: the sink's rows are in them, and some are to be deleted.
	changes bool

	testing struct {
		step func(step string) error // called between the steps of a commit
	}
}

func (o *options) refuse(format string, args ...any) {
	if o.err == nil {
		o.err = &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("postgres: "+format, args...)}
	}
}

// Key makes the sink update the row that has the same values in these columns, if
// there is one. The table needs a primary key or a unique index of them. A row with NULL
// in one of them is added.
func Key(columns ...string) Option {
	return option(func(o *options) {
		if len(columns) == 0 {
			o.refuse("Key() names no column; leave it out to append rows")
		}
		o.keys = slices.Clone(columns)
	})
}

// EpochTable sets where the sink keeps its mark: "table" or "schema.table". It is
// made if it is not there. The default is weir_epochs.
func EpochTable(table string) Option {
	return option(func(o *options) { o.epochs = o.identifier("EpochTable", table) })
}

func (o *options) identifier(what, name string) pgx.Identifier {
	id := pgx.Identifier(strings.Split(name, "."))
	if len(id) > 2 || slices.Contains(id, "") {
		o.refuse(`%s is %q; it must be "table" or "schema.table"`, what, name)
	}
	return id
}

// Sink writes structs to a table, "table" or "schema.table", of the database that
// the URL names ("postgres://user:password@host/database"). A field is the column
// that its tag `pg:"name"` names, or else its own name in lower case with
// underscores; `pg:"-"` leaves it out. A nil pointer is NULL. Columns may have any
// type that pgx can make of the field's; those for times without a zone get UTC. A
// string fits all types that the server can read it as, such as numeric, uuid and ltree.
func Sink[T any](url, table string, opts ...Option) operator.Sink[T] {
	return newSink[T](url, table, reflect.TypeFor[T](), nil, opts)
}

// ChangeSink writes changes to a table: a row that was inserted or updated replaces the one with the same [Key], which must be given, and one that was
// deleted is deleted there. Of the changes of a key within an epoch the table gets the last one. All else is as with [Sink].
func ChangeSink[T any](url, table string, opts ...Option) operator.Sink[flow.Change[T]] {
	s := newSink[flow.Change[T]](url, table, reflect.TypeFor[T](), []int{0}, opts)
	s.changes = true
	if len(s.keys) == 0 {
		s.refuse("ChangeSink needs postgres.Key, to know which row a change is of")
	}
	return s
}

// newSink is a sink of records that have the row at an index.
func newSink[T any](url, table string, row reflect.Type, at []int, opts []Option) *sink[T] {
	s := &sink[T]{record: reflect.TypeFor[T]()}
	s.url = url
	s.table = s.identifier("the table", table)
	s.epochs = pgx.Identifier{"weir_epochs"}
	for _, o := range opts {
		o.apply(&s.options)
	}
	config, err := parseConfig(url)
	if err != nil {
		s.refuse("the URL can't be read: %w", err) // it shows no password
	}
	s.config = config
	if s.fields, err = dbrow.Fields(row, "pg"); err != nil {
		s.refuse("%w", err)
	}
	for i := range s.fields {
		s.fields[i].Index = slices.Concat(at, s.fields[i].Index)
	}
	for _, k := range s.keys {
		if !slices.ContainsFunc(s.fields, func(f dbrow.Field) bool { return f.Column == k }) {
			s.refuse("Key names the column %q, which no field of %s has", k, row)
		}
	}
	return s
}

type sink[T any] struct {
	options
	fields []dbrow.Field
	// record is the type that the fields are in. It is T, unless records makes what turns a T into one.
	record  reflect.Type
	records func() recordsOf[T]
}

// recordsOf is a slice of records, which is good until the next call.
type recordsOf[T any] func([]T) reflect.Value

// Validate says what is wrong with the options or the type, before the job runs.
func (s *sink[T]) Validate() error { return s.err }

func (s *sink[T]) Info() operator.SinkInfo {
	mode := "append"
	if len(s.keys) > 0 {
		mode = "upsert by " + strings.Join(s.keys, ",")
	}
	attrs := []graph.Attr{{Key: "table", Value: strings.Join(s.table, ".")}, {Key: "mode", Value: mode}}
	if s.config != nil {
		attrs = append(attrs, graph.Attr{Key: "database", Value: fmt.Sprintf("%s:%d/%s", s.config.Host, s.config.Port, s.config.Database)})
	}
	info := operator.SinkInfo{Kind: "postgres", Attrs: attrs, Guarantee: graph.ExactlyOnce}
	if s.changes {
		info.Takes = flow.AllChanges
	}
	return info
}

func (s *sink[T]) Writer(ctx *operator.WriterContext) (operator.Writer[T], error) {
	if s.err != nil {
		return nil, s.err
	}
	if ctx.Staging == nil {
		return nil, errors.New("postgres: this run has no place to stage rows until their epoch is committed")
	}
	return newWriter[T](s, ctx)
}

func (s *sink[T]) Committer(ctx *operator.CommitterContext) (operator.Committer, error) {
	if s.err != nil {
		return nil, s.err
	}
	return newCommitter(&s.options, s.columns(), ctx), nil
}

// columns are the names of the fields' columns.
func (s *sink[T]) columns() []string {
	return dbrow.Columns(s.fields)
}

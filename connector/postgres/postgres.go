// Package postgres writes records to PostgreSQL tables, reads tables, and captures their changes (CDC), each with
// exactly-once semantics.
//
// # Writing
//
// Each record is a struct and becomes a row whose columns are the struct's fields. A staged file holds the rows of one
// subtask for one checkpoint, in the binary format of PostgreSQL's COPY, in the job's checkpoint storage. The commit
// marker is the row of the table weir_epochs that records the last checkpoint that a job's sink has written.
//
// Invariants:
//
//  1. The rows of a checkpoint and its commit marker are written in one transaction, after the checkpoint has
//     completed, so that either all of them are visible or none. A repeated commit finds the marker and writes nothing.
//     The sinks of a job that have the same URL and marker table share that transaction and its connection.
//  2. No transaction is open between checkpoints.
//  3. A value that its column cannot hold is an error in the writer, before the checkpoint completes. The writer asks
//     the server to validate what it cannot check itself. A violation that only the table can detect (constraints,
//     policies) is an error of the commit, which is not retried indefinitely and explains how the job can resume.
//  4. Memory is bounded: rows are staged and copied in chunks.
//
// With [Key], rows are upserted: among rows with the same key, the last one that a subtask wrote wins, so records with
// the same key must reach the same subtask. Rows with NULL in a key column are distinct from all others, as in the
// server's own unique indexes. Without Key, rows are appended, also by a second run of the same job over the same
// input. The run summary reports if the table already had rows; they are not deleted.
//
// # Reading
//
// A snapshot is the state of the tables at one point in time. A connection of the enumerator exports it, and the
// subtasks import it and read chunks of the tables in parallel. The replication slot retains the server's WAL from that
// point on; see [Changes].
//
// Invariants:
//
//  1. The slot starts at the LSN of the snapshot, and becomes permanent only after the whole snapshot has been read. No
//     checkpoint starts before then, because the same snapshot cannot be taken again.
//  2. No change is read before the rows of the snapshot have passed through the job.
//  3. An LSN is confirmed to the server only after the checkpoint that covers it has completed.
//  4. If the server no longer has all WAL after the job's position, the job fails with [ErrGap]. So it does if the
//     position is not in the history of the server's timeline, as after the promotion of a standby that lagged.
//  5. Tables are identified by OID. A transaction is decoded only after the system catalogs, at a time after its commit,
//     have been compared with the baselines in the job's position. An operation that may have changed rows without
//     logging them therefore stops the job before it receives a later change.
//  6. A slot is dropped only by the job that it belongs to. A job without checkpoints uses only temporary slots.
//
// The guide docs/guide/postgres.md lists the required privileges and the supported types, and covers databases behind
// PgBouncer or with an encoding other than UTF8.
//
// Writers belong to their task's goroutine, and committers to the goroutine that calls them. While the WAL is being
// read, a goroutine sends keepalive messages to the server; it ends with the connection.
package postgres

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Option is an option of a sink.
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
	changes   bool
	staleRows resync.Policy
	sqlSink   bool // the sink is a SQL table
	keyCheck  *dbrow.KeyCheck
	replica   bool // it is the target of a replication

	testing struct {
		step func(step string) error // called between the steps of a commit
	}
}

func (o *options) reject(format string, args ...any) {
	if o.err == nil {
		o.err = &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("postgres: "+format, args...)}
	}
}

// Key makes the sink upsert: it updates the row that has the same values in these columns, if one exists. The table
// must have a primary key or a unique index on the columns. A row with NULL in any of them is inserted.
func Key(columns ...string) Option {
	return option(func(o *options) {
		if len(columns) == 0 {
			o.reject("Key() names no column; omit it to append rows")
		}
		o.keys = slices.Clone(columns)
	})
}

// EpochTable sets the table in which the sink stores its commit marker: "table" or "schema.table". The table is created
// if it does not exist. The default is weir_epochs.
func EpochTable(table string) Option {
	return option(func(o *options) { o.epochs = o.identifier("EpochTable", table) })
}

func (o *options) identifier(what, name string) pgx.Identifier {
	id := pgx.Identifier(strings.Split(name, "."))
	if len(id) > 2 || slices.Contains(id, "") {
		o.reject(`%s is %q; it must be "table" or "schema.table"`, what, name)
	}
	return id
}

// Sink writes structs to a table, "table" or "schema.table", in the database that the URL names
// ("postgres://user:password@host/database"). A field is mapped to the column that its tag `pg:"name"` names, or else
// to its own name in snake case; `pg:"-"` excludes it. A nil pointer is NULL. A column may have any type to which pgx
// can convert the field's type; columns without a time zone receive UTC. A string can be written to any type that the
// server can parse it as, such as numeric, uuid and ltree.
func Sink[T any](url, table string, opts ...Option) operator.Sink[T] {
	s := newSink[T](url, table, reflect.TypeFor[T](), nil, opts)
	if s.staleRows != resync.Auto {
		s.reject("DeleteStaleRows and KeepStaleRows apply only to ChangeSink")
	}
	return s
}

// ChangeSink writes a changelog stream to a table. An inserted or updated row replaces the row with the same [Key],
// which is required, and a deleted row is deleted from the table. If a key changes several times between two
// checkpoints, only the last change is applied. After a new CDC snapshot the sink deletes the rows that the snapshot
// lacks; see [DeleteStaleRows]. In all other respects it behaves like [Sink].
func ChangeSink[T any](url, table string, opts ...Option) operator.Sink[flow.Change[T]] {
	s := newSink[flow.Change[T]](url, table, reflect.TypeFor[T](), []int{0}, opts)
	s.changes = true
	if len(s.keys) == 0 {
		s.reject("ChangeSink requires postgres.Key to identify the row that a change applies to")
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
		s.reject("the URL cannot be parsed: %w", err) // it shows no password
	}
	s.config = config
	if s.fields, err = dbrow.Fields(row, "pg"); err != nil {
		s.reject("%w", err)
	}
	for i := range s.fields {
		s.fields[i].Index = slices.Concat(at, s.fields[i].Index)
	}
	for _, k := range s.keys {
		if !slices.ContainsFunc(s.fields, func(f dbrow.Field) bool { return f.Column == k }) {
			s.reject("Key names the column %q, which matches no field of %s", k, row)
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
		return nil, errors.New("postgres: this run has no storage in which to stage rows until their checkpoint completes")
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

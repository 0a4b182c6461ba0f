package mysql

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/connector/internal/txsink"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Option is an option of a sink.
type Option interface{ apply(*sink) }

type option func(*sink)

func (o option) apply(s *sink) { o(s) }

// Key makes the sink upsert: it updates the row that has the same values in these columns, if one exists. The table
// must have a primary key or a unique index on the columns.
func Key(columns ...string) Option {
	return option(func(s *sink) {
		if len(columns) == 0 {
			s.reject(errors.New("Key() names no column; omit it to append rows"))
		}
		s.keys = slices.Clone(columns)
	})
}

// EpochTable sets the table in which the sink stores its commit marker: "table" or "database.table". The table is
// created if it does not exist. The default is weir_epochs.
func EpochTable(table string) Option {
	return option(func(s *sink) {
		var err error
		s.epochs, err = parseName("EpochTable", table)
		s.reject(err)
	})
}

// Sink writes structs to a table. See [Changes] for the URL, the table name and the mapping of fields. A nil pointer is
// NULL. The rows of a checkpoint are written in one transaction when the checkpoint completes, which the sinks of a job
// share if they have the same URL and [EpochTable].
func Sink[T any](url, table string, opts ...Option) operator.Sink[T] {
	s := newSink(url, table, reflect.TypeFor[T](), nil, opts)
	if s.staleRows != resync.Auto {
		s.reject(errors.New("DeleteStaleRows and KeepStaleRows apply only to ChangeSink"))
	}
	return sinkOf[T](s, nil)
}

// ChangeSink writes a changelog stream to a table. An inserted or updated row replaces the row with the same [Key],
// which is required, and a deleted row is deleted from the table. If a key changes several times between two
// checkpoints, only the last change is applied. After a new CDC snapshot the sink deletes the rows that the snapshot
// lacks; see [DeleteStaleRows]. In all other respects it behaves like [Sink].
func ChangeSink[T any](url, table string, opts ...Option) operator.Sink[flow.Change[T]] {
	s := newSink(url, table, reflect.TypeFor[T](), []int{0}, opts)
	s.changes = true
	if len(s.keys) == 0 {
		s.reject(errors.New("ChangeSink requires mysql.Key to identify the row that a change applies to"))
	}
	return sinkOf[flow.Change[T]](s, nil)
}

// sink is what sinks of all types of rows have in common.
type sink struct {
	*server
	err    error
	table  name
	epochs name
	keys   []string
	fields []dbrow.Field // by their index in a record
	// changes says that records are changes.
	changes   bool
	staleRows resync.Policy
	sqlSink   bool // the sink is a SQL table
	keyCheck  *dbrow.KeyCheck
	form      atomic.Pointer[shape] // what the server has said of the table, until something goes wrong

	testing struct {
		step func(step string) error // called between the steps of a transaction
	}
}

func newSink(url, table string, row reflect.Type, at []int, opts []Option) *sink {
	s := &sink{epochs: name{table: "weir_epochs"}}
	var err error
	s.server, err = parseURL(url)
	s.reject(err)
	s.table, err = parseName("the table", table)
	s.reject(err)
	for _, o := range opts {
		o.apply(s)
	}
	s.fields, err = dbrow.Fields(row, "mysql")
	s.reject(err)
	for i := range s.fields {
		s.fields[i].Index = slices.Concat(at, s.fields[i].Index)
	}
	for _, k := range s.keys {
		if !slices.ContainsFunc(s.fields, func(f dbrow.Field) bool { return f.Column == k }) {
			s.reject(fmt.Errorf("Key names the column %q, which matches no field of %s", k, row))
		}
	}
	return s
}

func (s *sink) reject(err error) {
	if s.err == nil && err != nil {
		s.err = userFailure("%w", err)
	}
}

// recordsOf is a slice of records, which is good until the next call.
type recordsOf[T any] func([]T) reflect.Value

// sinkOf has records of type T, unless records makes what turns a T into one.
func sinkOf[T any](s *sink, records func() recordsOf[T]) operator.Sink[T] {
	keyOf := func(row T) string { return s.keyOf(reflect.ValueOf(&row).Elem()) }
	if records != nil {
		loaders := sync.Pool{New: func() any { return records() }}
		keyOf = func(row T) string {
			load := loaders.Get().(recordsOf[T])
			defer loaders.Put(load)
			return s.keyOf(load([]T{row}).Index(0))
		}
	} else {
		records = func() recordsOf[T] { return func(values []T) reflect.Value { return reflect.ValueOf(values) } }
	}
	k := typedSink[T]{sink: s, records: records}
	// Begin makes the writers stage their rows. The committer has its own connection.
	begin := func(context.Context) (connector.Transaction[T], error) { return nil, errors.ErrUnsupported }
	k.Sink = connector.Sink[T]{Kind: "mysql", Attrs: s.attrs(), Err: s.err, Begin: begin}
	if len(s.keys) > 0 {
		k.Key = keyOf
	}
	if s.changes {
		k.Takes = flow.AllChanges
	}
	return k
}

// typedSink is a sink with the type of its records.
type typedSink[T any] struct {
	connector.Sink[T]
	sink    *sink
	records func() recordsOf[T]
}

// Committer rejects the dead-letter policy, because the table rejects rows only when a checkpoint is committed.
func (k typedSink[T]) Committer(ctx *operator.CommitterContext) (operator.Committer, error) {
	if err := ctx.DeadLetters(); err != nil {
		return nil, fmt.Errorf("mysql: %w; skip bad records instead", err)
	}
	stage, err := k.Sink.Committer(ctx)
	if err != nil {
		return nil, err
	}
	load := k.records()
	return newCommitter(k.sink, ctx, stage.(txsink.Stage), func(rows *flow.Rows) reflect.Value { return load(flow.BatchOf[T](rows).Values) }), nil
}

func (s *sink) attrs() []graph.Attr {
	mode := "append"
	if len(s.keys) > 0 {
		mode = "upsert by " + strings.Join(s.keys, ",")
	}
	attrs := []graph.Attr{{Key: "table", Value: strings.ReplaceAll(s.table.String(), "`", "")}, {Key: "mode", Value: mode}}
	if s.server != nil {
		attrs = append(attrs, graph.Attr{Key: "database", Value: s.address + "/" + s.database})
	}
	return attrs
}

// keyOf is the key of a record, "" where it is no other's.
func (s *sink) keyOf(record reflect.Value) string {
	var key []byte
	for _, f := range s.fields {
		if !slices.Contains(s.keys, f.Column) {
			continue
		}
		from := len(key)
		var err error
		if key, err = appendLiteral(key, record.FieldByIndex(f.Index), true); err != nil || string(key[from:]) == null {
			return "" // it is rejected where it is written
		}
		key = append(key, ',')
	}
	return string(key)
}

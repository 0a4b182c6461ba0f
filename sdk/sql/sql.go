// Package sql embeds SQL in a pipeline: streams are tables, the result of a query is a stream, and Go functions are
// user-defined functions (UDFs).
//
//	totals := sql.Query[Total](p, `SELECT shop, sum(euros(cents)) AS euros FROM orders GROUP BY shop`,
//		sql.Table("orders", orders), sql.Function("euros", euros))
//
// The dialect is the same as for weir sql: see docs/reference/sql.md. The fields of a struct are columns, as described
// in [table.FieldsOf]. Records of any other type form a single column, which is called value in a table. A nil pointer
// is NULL, and NULL is read as the zero value into a non-pointer field.
//
// A query is planned while the pipeline is built, and its errors are reported by [sdk.Pipeline.Graph]. Its plan nodes
// are ordinary operators whose state is in the job's checkpoints, together with the plan. When a query is edited, the
// operators that still compute the same rows keep their state, and an edit that would lose state is rejected when the
// job starts: see docs/guide/sql-edits.md.
package sql

import (
	"context"
	"fmt"
	"reflect"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/table"
)

// Option registers something that a query can refer to: a table, a function or connectors. An Option can be passed to
// several queries.
type Option struct {
	stream sdk.AnyStream // nil unless it is a table
	add    func(s *session.Session, g *graph.Graph, edges []graph.Edge) error
}

// Table registers a stream as an append-only table. The table is bounded if the stream's sources are.
func Table[T any](name string, s *sdk.Stream[T]) Option { return TimedTable(name, s, "") }

// TimedTable is like [Table], but exposes the event time of the records as a column, which is added or replaces the
// field of that name. The stream's watermarks close the windows on this column.
func TimedTable[T any](name string, s *sdk.Stream[T], column string) Option {
	return streamTable(name, s, column, false, func(v *T) (*T, bool) { return v, false })
}

// ChangeTable registers a changelog stream, such as CDC from a database, as an updating table. The changes must be
// keyed by the primary key. [sdk.Newest], which receives opts, stores the rows so that retractions carry the complete
// old row.
func ChangeTable[K comparable, T any](name string, changes *sdk.Keyed[K, sdk.Change[T]], opts ...sdk.Option) Option {
	return streamTable(name, sdk.Newest(changes, opts...), "", true, func(c *sdk.Change[T]) (*T, bool) { return &c.Row, !c.Kind.There() })
}

func streamTable[T, R any](name string, s *sdk.Stream[T], time string, changes bool, row func(*T) (*R, bool)) Option {
	return Option{s, func(n *session.Session, g *graph.Graph, edges []graph.Edge) error {
		t, err := session.StreamTable(g, edges, time, changes, row)
		if err != nil {
			return fmt.Errorf("the table %s: %w", name, err)
		}
		return register[session.Table](n.Given, "tables", name, t)
	}}
}

// register adds a table or function under a name that must be new. SQL folds unquoted names to lower case.
func register[V any](all map[string]V, what, name string, v V) error {
	name = strings.ToLower(name)
	if _, exists := all[name]; exists {
		return fmt.Errorf("two %s are named %s", what, name)
	}
	all[name] = v
	return nil
}

// Connectors registers connectors that CREATE TABLE can use in addition to file, for example kafka.Driver().
func Connectors(drivers ...connector.Driver) Option {
	return Option{add: func(n *session.Session, _ *graph.Graph, _ []graph.Edge) error {
		n.Drivers = append(n.Drivers, drivers...)
		return nil
	}}
}

// Function registers a user-defined scalar function. If In is a struct, its fields are the arguments, in order. If a
// non-pointer argument is NULL, the result is NULL and f is not called.
//
// f must be deterministic, because retractions are produced by computing the row again. Several subtasks call it
// concurrently.
func Function[In, Out any](name string, f func(In) Out) Option {
	return TryFunction(name, func(in In) (Out, error) { return f(in), nil })
}

// Function2 is like [Function], for a function of two arguments.
func Function2[A, B, Out any](name string, f func(A, B) Out) Option {
	type arguments struct {
		First  A
		Second B
	}
	return Function(name, func(in arguments) Out { return f(in.First, in.Second) })
}

// TryFunction is like [Function], for a function that can fail. An error fails the job.
func TryFunction[In, Out any](name string, f func(In) (Out, error)) Option {
	return function(session.NewUDF(name, f))
}

// Aggregate registers a user-defined aggregate function. The aggregator must have a Merge function. In is interpreted
// as for [Function]; rows in which a non-pointer argument is NULL are skipped, and the result for no rows is NULL. If
// the input has retractions, the query stores all values of each group and recomputes the aggregate from them.
func Aggregate[In, Acc, Out any](name string, a sdk.Aggregator[In, Acc, Out]) Option {
	return function(session.NewUDAF(name, a))
}

func function(f *session.Function, err error) Option {
	return Option{add: func(n *session.Session, _ *graph.Graph, _ []graph.Edge) error {
		switch {
		case err != nil:
			return err
		case session.ReservedFunction(strings.ToLower(f.Name)):
			return fmt.Errorf("SQL already has a function %s; give yours another name", f.Name)
		}
		return register(n.Functions, "functions", f.Name, f)
	}}
}

// Query returns the stream of a query's result rows, in no particular order. Statements before the query may define
// views, and tables over files and [Connectors], and may SET the state TTL and the time zone. Each field of T receives
// the column with the same name; a field with the tag `table:",time"` becomes the record's event time. T may be [Row].
//
// A query whose result has retractions is rejected, with an error that names the operator that causes them: see
// [Changes].
func Query[T any](p *sdk.Pipeline, text string, opts ...Option) *sdk.Stream[T] {
	return splice(p, text, opts, false, func(r *T, _ flow.ChangeKind) *T { return r })
}

// Changes is like [Query], for a query whose result has retractions, such as a non-windowed aggregation over a stream.
// A row is emitted as [sdk.Inserted], and its retraction as [sdk.Deleted]. If fields of T have the tag `table:",key"`,
// a new row for a key is emitted as [sdk.UpdatedTo] and replaces the previous one, as upsert sinks expect.
func Changes[T any](p *sdk.Pipeline, text string, opts ...Option) *sdk.Stream[sdk.Change[T]] {
	return splice(p, text, opts, true, func(c *sdk.Change[T], kind flow.ChangeKind) *T { c.Kind = kind; return &c.Row })
}

// Chunks returns the result of any query in the engine's columnar form, which is the fastest, together with its
// columns. Each chunk flags its retracted rows.
func Chunks(p *sdk.Pipeline, text string, opts ...Option) (s *sdk.Stream[table.Chunk], columns []table.Column) {
	s = sdk.Splice[table.Chunk](p, "sql", streamsOf(opts), func(g *graph.Graph, edges [][]graph.Edge) (*graph.Operator, error) {
		query, err := compileQuery(g, edges, text, opts, table.Schema{}, false)
		if err != nil {
			return nil, err
		}
		columns = query.Columns()
		return session.Chunks(g, query)
	})
	return s, columns
}

func streamsOf(opts []Option) (in []sdk.AnyStream) {
	for _, o := range opts {
		if o.stream != nil {
			in = append(in, o.stream)
		}
	}
	return in
}

// compileQuery compiles a text. Its result is converted to the columns of records, if there are any. edges has an entry for
// each option that is a table.
func compileQuery(g *graph.Graph, edges [][]graph.Edge, text string, opts []Option, records table.Schema, appendOnly bool) (*session.Embedded, error) {
	n := &session.Session{Options: session.Options{Given: map[string]session.Table{}, Functions: map[string]*session.Function{}}}
	for _, o := range opts {
		var own []graph.Edge
		if o.stream != nil {
			own = edges[0]
			edges = edges[1:]
		}
		if o.add != nil {
			if err := o.add(n, g, own); err != nil {
				return nil, err
			}
		}
	}
	return n.Embed(context.Background(), text, records, appendOnly)
}

// splice adds a query whose records of type T contain rows of type R. row sets a record's change kind and returns its row.
func splice[T, R any](p *sdk.Pipeline, text string, opts []Option, changes bool, row func(*T, flow.ChangeKind) *R) *sdk.Stream[T] {
	return sdk.Splice[T](p, "sql", streamsOf(opts), func(g *graph.Graph, edges [][]graph.Edge) (*graph.Operator, error) {
		r, err := resultOf(g, edges, text, opts, reflect.TypeFor[R](), !changes)
		if err != nil {
			return nil, err
		}
		inserted, kinds := flow.Inserted, flow.Appends
		if r.query.Retracting() {
			if !changes {
				what, at := r.query.RetractionCause()
				return nil, session.Errorf(at, "", "%s emits rows and retracts them later", what).
					Instead("group by a window, or call sql.Changes instead of sql.Query")
			}
			kinds |= 1 << flow.Deleted
			if len(r.schema.Key) > 0 {
				inserted = flow.UpdatedTo
				kinds = flow.AllChanges
			}
		}
		last, err := session.Into(g, r.query, func(c *table.Chunk, i int, to *T) error {
			if c.Back(i) {
				return r.fill(c, i, reflect.ValueOf(row(to, flow.Deleted)).Elem())
			}
			return r.fill(c, i, reflect.ValueOf(row(to, inserted)).Elem())
		})
		if err == nil && changes {
			last.Outputs[0].Changes = kinds
		}
		return last, err
	})
}

// result is a query that was compiled for a row type.
type result struct {
	query  *session.Embedded
	schema table.Schema
	fill   func(c *table.Chunk, i int, row reflect.Value) error
}

func resultOf(g *graph.Graph, edges [][]graph.Edge, text string, opts []Option, row reflect.Type, appendOnly bool) (r *result, err error) {
	r = &result{}
	var fields []table.Binding
	if row != reflect.TypeFor[Row]() {
		if r.schema, fields, err = table.Bind(row); err != nil {
			return nil, err
		}
	}
	if r.query, err = compileQuery(g, edges, text, opts, r.schema, appendOnly); err != nil {
		return nil, err
	}
	if fields == nil {
		r.fill, err = rowFiller(r.query.Columns())
		return r, err
	}
	r.fill = func(c *table.Chunk, i int, row reflect.Value) error {
		for j := range fields {
			if err := fields[j].Get(&c.Columns[j], i, row); err != nil {
				return fmt.Errorf("the column %q: %w", r.query.Columns()[j].Name, err)
			}
		}
		return nil
	}
	return r, nil
}

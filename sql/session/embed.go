package session

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/exec"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/sql/internal/physical"
	"github.com/weirflow/weir/table"
)

// This file has what sdk/sql needs to embed a query in a pipeline.

// Table is a table that a program supplies.
type Table = logical.Table

// Function is a user-defined function or aggregate.
type Function = logical.Function

// Embedded is a compiled query that becomes a part of a program's job graph.
type Embedded struct {
	plan    *physical.Plan
	records table.Schema
}

// Columns returns the columns of the query's result.
func (e *Embedded) Columns() []table.Column { return e.plan.Sinks()[0].Columns() }

// Retracting reports whether the result has retractions.
func (e *Embedded) Retracting() bool { return e.plan.Sinks()[0].Retracting() }

// RetractionCause returns the first operator that emits retractions, and its position in the text.
func (e *Embedded) RetractionCause() (what string, at Position) {
	return e.plan.Sinks()[0].RetractionCause()
}

// Errorf returns an error at a position in SQL text.
func Errorf(at Position, word, format string, args ...any) *Error {
	return parse.Errorf(at, word, format, args...)
}

// NewUDF returns a scalar function that calls f.
func NewUDF[In, Out any](name string, f func(In) (Out, error)) (*Function, error) {
	return eval.NewUDF(name, f)
}

// NewUDAF returns an aggregate function that uses a.
func NewUDAF[In, Acc, Out any](name string, a operator.Aggregator[In, Acc, Out]) (*Function, error) {
	return eval.NewUDAF(name, a)
}

// StreamTable returns a table over the records that arrive on edges of g. row returns a record's row, and whether the
// record is a retraction. If time is not empty, it names a column with the records' event time.
func StreamTable[T, R any](g *graph.Graph, edges []graph.Edge, time string, retracting bool, row func(*T) (*R, bool)) (Table, error) {
	return exec.FeedOf(g, edges, time, retracting, row)
}

// Chunks adds a query to g, and returns the operator that emits its result as chunks.
func Chunks(g *graph.Graph, e *Embedded) (last *graph.Operator, err error) {
	err = exec.Build(g, e.plan, exec.Env{Targets: []exec.Target{exec.ChunkStream(&last)}})
	return last, err
}

// Into adds a query to g, and returns the operator that emits its result as records, which fill completes.
func Into[T any](g *graph.Graph, e *Embedded, fill func(*table.Chunk, int, *T) error) (last *graph.Operator, err error) {
	time := -1
	if e.records.Time != "" {
		time = e.records.Find(e.records.Time)
	}
	err = exec.Build(g, e.plan, exec.Env{Targets: []exec.Target{exec.RecordStream(&last, time, fill)}})
	return last, err
}

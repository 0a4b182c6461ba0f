package session

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// This file has what sdk/sql needs to embed a query in a pipeline.

// Table is a table that a program supplies.
type Table = logical.Table

// Function is a user-defined function or aggregate.
type Function = logical.Function

// Embedded is a compiled query that becomes a part of a program's job graph.
type Embedded struct {
	sql     jobSQL
	plan    *physical.Plan // of a fresh start
	records table.Schema
	// target returns the target of the query's rows, which stores its operator in last.
	target func(last **graph.Operator) exec.Target
	part   *embeddedPart // in the program's graph
}

// embeddedPart is the part of a graph that runs one query.
type embeddedPart struct {
	operators []*graph.Operator
	last      *graph.Operator // emits the result
	// implements maps each operator of the plan that has a state id to the graph operator that has this id.
	implements map[*physical.Operator]*graph.Operator
}

// unpinnedOutput is the state id of the sink of a query of version 1 that emits chunks. It has no operator of its own.
const unpinnedOutput = "sink-rows"

// build adds a plan of the query to g. With pinned, the operators that read the program's streams and the one that emits
// the result have their state ids, so that an edit does not change the derived ids of the program's operators.
func (e *Embedded) build(g *graph.Graph, p *physical.Plan, pinned bool, edges func(*exec.Feed) []graph.Edge) (*embeddedPart, error) {
	part := &embeddedPart{implements: map[*physical.Operator]*graph.Operator{}}
	before := len(g.Operators)
	built := p.Clone()
	original := map[*physical.Operator]*physical.Operator{}
	streams := e.streams()
	for i, o := range built.Operators {
		original[o] = p.Operators[i]
		if !pinned && streams[o.Identity] != nil || o.StateID == unpinnedOutput {
			o.StateID = ""
		}
	}
	err := exec.Build(g, built, exec.Env{Targets: []exec.Target{e.target(&part.last)}, StreamEdges: edges,
		Identified: func(o *physical.Operator, by *graph.Operator) { part.implements[original[o]] = by }})
	part.operators = slices.Clone(g.Operators[before:])
	return part, err
}

// add adds the query to a program's graph, with the plan of a fresh start.
func (e *Embedded) add(g *graph.Graph) (_ *graph.Operator, err error) {
	var queries []*Embedded
	if g.SQL != nil {
		queries = g.SQL.Impl.([]*Embedded)
	}
	e.plan.Sinks()[0].StateID = fmt.Sprintf("sql-output-%d", len(queries)+1)
	if e.part, err = e.build(g, e.plan, true, nil); err != nil {
		return nil, err
	}
	for planned, built := range e.part.implements { // An earlier query may have taken an id.
		planned.StateID = string(built.ID)
	}
	queries = append(queries, e)
	versions := make([]*version, len(queries))
	for i, q := range queries {
		versions[i] = &version{q.sql.query(), q.plan}
	}
	sql, err := storedSQL(versions...)
	if err != nil {
		return nil, err
	}
	sql.Reconcile, sql.Impl, g.SQL = reconcileProgram, queries, sql
	return e.part.last, nil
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
func Chunks(g *graph.Graph, e *Embedded) (*graph.Operator, error) {
	e.target = exec.ChunkStream
	return e.add(g)
}

// Into adds a query to g, and returns the operator that emits its result as records, which fill completes.
func Into[T any](g *graph.Graph, e *Embedded, fill func(*table.Chunk, int, *T) error) (*graph.Operator, error) {
	time := -1
	if e.records.Time != "" {
		time = e.records.Find(e.records.Time)
	}
	e.target = func(last **graph.Operator) exec.Target { return exec.RecordStream(last, time, fill) }
	return e.add(g)
}

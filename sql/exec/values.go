package exec

import (
	"context"

	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// valuesSource is the source of a VALUES list.
type valuesSource struct{ *logical.Values }

const onlySplit = "rows"

// Info implements [operator.Source].
func (g *valuesSource) Info() operator.SourceInfo { return operator.SourceInfo{Kind: "values"} }

// Enumerator returns an enumerator of one split.
func (g *valuesSource) Enumerator() (operator.Enumerator, error) { return &singleSplit{}, nil }

// Reader returns a reader that evaluates the rows.
func (g *valuesSource) Reader(*operator.ReaderContext) (operator.Reader[table.Chunk], error) {
	return &valuesReader{node: g.Values}, nil
}

type singleSplit struct{ found bool }

func (e *singleSplit) Discover(context.Context) (operator.Discovery, error) {
	d := operator.Discovery{Done: true}
	if !e.found {
		d.Splits = []operator.Split{{ID: onlySplit, Size: 1}}
	}
	e.found = true
	return d, nil
}

func (*singleSplit) Finished([]string) {}
func (*singleSplit) Close() error      { return nil }

func (e *singleSplit) Snapshot() ([]byte, error) {
	if e.found {
		return []byte{1}, nil
	}
	return nil, nil
}

func (e *singleSplit) Restore(data []byte) error { e.found = len(data) > 0; return nil }

type valuesReader struct {
	node  *logical.Values
	split *operator.Split
}

func (r *valuesReader) Add(s operator.Split) error { r.split = &s; return nil }

func (r *valuesReader) Read(into *operator.Records[table.Chunk], _ int) (operator.Status, error) {
	if r.split == nil {
		return operator.WaitForWake, nil
	}
	into.Split = onlySplit
	into.Done = true
	into.Progress = 1
	r.split = nil
	rows, err := EvaluateValues(r.node)
	into.Values = append(into.Values, rows)
	return operator.More, err
}

// EvaluateValues returns the rows of a VALUES list.
func EvaluateValues(n *logical.Values) (table.Chunk, error) {
	types := logical.ColumnTypes(n.Schema)
	b := rowenc.NewBuilder(types)
	one := table.Chunk{Rows: 1}
	for _, row := range n.Rows {
		for i, e := range row {
			p, err := eval.Compile(e, false)
			if err != nil {
				return table.Chunk{}, err
			}
			v, err := p(&one, nil)
			if err != nil {
				return table.Chunk{}, err
			}
			store := types[i].Kind.Store()
			at := b.Columns[i].Grow(store)
			if v.Null(0) {
				b.Columns[i].SetNull(at, at+1)
			} else {
				function.Copy(store, &b.Columns[i], at, v, 0)
			}
		}
		b.Rows++
	}
	return b.Take(), nil
}

func (r *valuesReader) Where() string { return "the rows of the query" }

func (r *valuesReader) Snapshot() ([]operator.Split, error) {
	if r.split == nil {
		return nil, nil
	}
	return []operator.Split{*r.split}, nil
}

func (r *valuesReader) Pause(string, bool) {}
func (r *valuesReader) Close() error       { return nil }

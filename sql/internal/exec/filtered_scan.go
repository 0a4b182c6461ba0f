package exec

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/table"
)

// Sifter is a table that may leave out rows while it reads them.
type Sifter interface {
	// Sifts reports whether it does.
	Sifts() bool
	// Sift is Scan of the rows that pass the sieves, which are made for each reader. Of the columns only those that are wanted have values.
	Sift(columns []string, wanted []bool, sieves func() []table.Sieve) operator.Source[table.Chunk]
}

// sifter is the table that can apply a filter by itself, or nil.
func (b *build) sifter(n logical.Node) Sifter {
	if f, ok := n.(*logical.Filter); ok && b.brief {
		if scan, ok := f.Input.(*logical.Scan); ok {
			if t, ok := scan.Table.(Sifter); ok && t.Sifts() {
				return t
			}
		}
	}
	return nil
}

// sift has a table apply a filter. wanted are the places of the columns that are needed behind it; nil: all.
func (b *build) sift(n *logical.Filter, wanted []int) ([]graph.Edge, error) {
	if _, err := eval.CompilePredicate(n.Predicate); err != nil {
		return nil, err
	}
	scan := n.Input.(*logical.Scan)
	is := make([]bool, len(scan.Projection))
	for i := range is {
		is[i] = wanted == nil
	}
	for _, c := range wanted {
		is[c] = true
	}
	return b.read(scan, b.sifter(n).Sift(namesOf(scan), is, func() (sieves []table.Sieve) {
		for _, c := range logical.Conditions(n.Predicate) {
			choose := eval.Must(eval.CompilePredicate(c.Expr))
			sieves = append(sieves, table.Sieve{Columns: c.Columns, Choose: func(c *table.Chunk) ([]int32, error) { return choose(c, eval.Selection(c)) }})
		}
		return sieves
	}))
}

// below builds what a step that computes columns reads. A table that applies a filter gives none that only the filter needs.
func (b *build) below(n *logical.Project) ([]graph.Edge, error) {
	if b.sifter(n.Input) == nil {
		return b.node(n.Input)
	}
	wanted := []int{}
	for _, item := range n.Items {
		wanted = append(wanted, logical.ColumnsUsed(item.Expr)...)
	}
	return b.sift(n.Input.(*logical.Filter), wanted)
}

package exec

import (
	"slices"
	"sync"

	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// prunedSource is a source whose readers skip the row groups that the results of build stages rule out.
type prunedSource struct {
	lender
	predicates []logical.ScanPredicate
	conditions func(p logical.ScanPredicate, column int) []table.Condition
}

// prunedByStages returns the source of a scan, with pruning if its predicates read build stages.
func (b *build) prunedByStages(n *logical.Scan, src operator.Source[table.Chunk]) operator.Source[table.Chunk] {
	predicates := slices.DeleteFunc(slices.Clone(n.Predicates), func(p logical.ScanPredicate) bool { return len(logical.BuildsOf(p.Expr)) == 0 })
	if l, ok := src.(lender); ok && len(predicates) > 0 {
		return prunedSource{l, predicates, b.stages.Conditions}
	}
	return src
}

func (s prunedSource) LendingReader(ctx *operator.ReaderContext) (operator.Reader[table.Chunk], error) {
	reader, err := s.lender.LendingReader(ctx)
	r, ok := reader.(interface {
		Restrict(column string, conditions func() []table.Condition, filter table.RowFilter)
	})
	if err != nil || !ok {
		return reader, err
	}
	for _, p := range s.predicates {
		for i, column := range p.Columns {
			r.Restrict(column.Name, sync.OnceValue(func() []table.Condition { return s.conditions(p, i) }), nil)
		}
	}
	return reader, nil
}

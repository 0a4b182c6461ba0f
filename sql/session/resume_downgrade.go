package session

import (
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/session/host"
)

// restorable returns the SQL with only those choices that every release which may restore the job can read. An operator
// keeps them for as long as it has its state.
func (q jobSQL) restorable(s host.State) jobSQL {
	if s.ExportRows == nil || !s.ExportRows() {
		return q
	}
	unrestricted := q.compile
	q.compile = func(o compile.Options) (*physical.Plan, error) {
		o.Rules.Stable = true
		p, err := unrestricted(o)
		if err != nil {
			return nil, err
		}
		for _, op := range p.Operators {
			op.Sliced = false
			op.Blocks = false
		}
		return p, nil
	}
	return q
}

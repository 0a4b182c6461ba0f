package session

import (
	"context"
	"errors"

	"github.com/weirflow/weir/sql/internal/bind"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/optimize"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// Function finds one of the program's.
func (n *Session) Function(name string) *logical.Function { return n.Functions[name] }

// Plan plans a text for a program, which runs it as a part of its own job: statements that define, and a query. Its rows get the columns of the program's
// records, unless these are nil.
func (n *Session) Plan(ctx context.Context, text string, columns []table.Column) (_ logical.Node, _ *logical.Analysis, err error) {
	defer n.substituted.maskIn(&err)
	all, err := parse.Parse(text)
	if err != nil {
		return nil, nil, err
	}
	if len(all) == 0 {
		return nil, nil, errors.New("the text has no query")
	}
	for _, s := range all[:len(all)-1] {
		t, isTable := s.(*parse.CreateTable)
		if _, isView := s.(*parse.CreateView); !isView && (!isTable || t.Options == nil) {
			return nil, nil, parse.Errorf(s.At(), "", "stands before the query, where tables and views are defined").Instead("write CREATE VIEW, or CREATE TABLE … WITH (…)")
		}
		if err := n.Run(ctx, s, nil); err != nil {
			return nil, nil, err
		}
	}
	q, ok := all[len(all)-1].(*parse.Query)
	if !ok {
		return nil, nil, parse.Errorf(all[len(all)-1].At(), "", "is the last statement, and gives no rows").Instead("end the text with SELECT")
	}
	steps, err := bind.Unsorted(ctx, q, n)
	if err == nil && columns != nil {
		steps, err = bind.Fit(steps, columns)
	}
	if err != nil {
		return nil, nil, err
	}
	steps = optimize.Streaming(optimize.Optimize(steps))
	streams, err := logical.Analyze(steps)
	return steps, streams, err
}

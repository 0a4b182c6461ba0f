package mysql

import (
	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Supervised returns the source of the column id of the tables t and n, of which the latter is supervised.
func Supervised(url string, generation func() int64) operator.Source[flow.Change[dbrow.Held]] {
	s := newSource(url, false)
	t := dbrow.ShapeOf([]table.Column{{Name: "id", Type: table.Int64.Of()}}, "mysql").Table()
	s.add("t", t)
	t.Supervised = true
	t.Wanted = generation
	s.add("n", t)
	return cdc.Changes[dbrow.Held](s.driver())
}

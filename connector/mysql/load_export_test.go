package mysql

import (
	"fmt"
	"reflect"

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

// Numbered returns the incremental source of the column id of the tables m0, m1 and so on.
func Numbered(url string, tables int) operator.Source[flow.Change[struct{ ID int }]] {
	s := newSource(url, false)
	for i := range tables {
		s.addOne(fmt.Sprint("m", i), reflect.TypeFor[struct{ ID int }]())
	}
	return cdc.Changes[struct{ ID int }](s.with([]SourceOption{IncrementalSnapshot(0)}).driver())
}

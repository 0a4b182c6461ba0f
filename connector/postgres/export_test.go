package postgres

import (
	"context"
	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
	"reflect"
)

// ErrKilled ends a commit as the death of its process would.
var ErrKilled = errKilled

// Step is called between the steps of a commit.
func Step(fn func(step string) error) Option {
	return option(func(o *options) { o.testing.step = fn })
}

// ReleasedPosition returns a CDC source without a snapshot, at a position that has only an LSN.
func ReleasedPosition[T any](url, name, slot, lsn string) operator.Source[flow.Change[T]] {
	s := newSource(url, false)
	s.addOne(name, reflect.TypeFor[T]())
	d := s.with([]SourceOption{Slot(slot)}).driver()
	d.Enumerator = func() (operator.Enumerator, func(operator.Enumerator) operator.Enumerator) { return &noSnapshot{}, nil }
	d.Start = func(table.Version) (place, error) { return startOf(table.Version{After: table.Position{"": lsn}}) }
	return cdc.Changes[T](d)
}

type noSnapshot struct{ snapshot }

func (*noSnapshot) Discover(context.Context) (operator.Discovery, error) {
	return operator.Discovery{Done: true}, nil
}

// Supervised returns the source of the column id of the tables t and n, of which the latter is supervised.
func Supervised(url, slot string, generation func() int64) operator.Source[flow.Change[dbrow.Held]] {
	s := newSource(url, false)
	t := dbrow.ShapeOf([]table.Column{{Name: "id", Type: table.Int64.Of()}}, "pg").Table()
	s.add("t", t)
	t.Supervised = true
	t.Wanted = generation
	s.add("n", t)
	return cdc.Changes[dbrow.Held](s.with([]SourceOption{Slot(slot)}).driver())
}

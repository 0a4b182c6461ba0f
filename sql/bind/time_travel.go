package bind

import (
	"cmp"
	"context"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// TimeTravelCatalog is a catalog whose relations can be read as they were at an earlier time.
type TimeTravelCatalog interface {
	// Travels reports whether FOR SYSTEM_TIME AS OF can mean time travel for a name.
	Travels(name []string) bool
	// PastName returns the name under which the catalog has a table as of its clause.
	PastName(ctx context.Context, t *parse.Table) ([]string, error)
}

func (p *binder) canTravel(t *parse.Table) bool {
	c, ok := p.catalog.(TimeTravelCatalog)
	return ok && c.Travels(t.Name) && (len(t.Name) > 1 || p.with[t.Name[0]] == nil)
}

// isTemporal reports whether the right side of a join makes it a temporal join. Its time is then that of each row, or the
// processing time. Any other time is the same for all rows, and means time travel.
func (p *binder) isTemporal(t *parse.Table) bool {
	if t.AsOf == nil {
		return false
	}
	varies := parse.Some(t.AsOf, func(e parse.Expr) bool {
		_, isColumn := e.(*parse.Name)
		call, isCall := e.(*parse.Call)
		return isColumn || isCall && call.Name == "proctime"
	})
	if varies || !p.canTravel(t) {
		return true
	} else if parse.HasQuery(t.AsOf) {
		return false
	}
	at, err := p.open(&scope{}).bind(t.AsOf)
	return err == nil && (logical.IsNow(at) || logical.IsClock(at))
}

// pastTable binds a table with FOR SYSTEM_TIME AS OF outside a temporal join.
func (p *binder) pastTable(t *parse.Table) (logical.Node, *scope, error) {
	if !p.canTravel(t) {
		return nil, nil, parse.Errorf(t.AsOf.At(), parse.Print(t.AsOf),
			"is in FOR SYSTEM_TIME AS OF, which is supported only on the right side of a join, and for the relations of a database").
			Instead("join the table, or remove the clause")
	}
	name, err := p.catalog.(TimeTravelCatalog).PastName(p.ctx, t)
	if err != nil {
		return nil, nil, err
	}
	past := *t
	past.AsOf = nil
	past.Name = name
	past.Alias.Name = cmp.Or(t.Alias.Name, t.Name[len(t.Name)-1])
	defer func(outer bool) { p.inPast = outer }(p.inPast)
	p.inPast = true
	return p.table(&past)
}

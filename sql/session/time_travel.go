package session

import (
	"context"

	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/parse"
)

// Travels implements [bind.TimeTravelCatalog] for a [Database] that does.
func (n *Session) Travels(name []string) bool {
	c, ok := n.Database.(bind.TimeTravelCatalog)
	return ok && c.Travels(name)
}

// PastName implements [bind.TimeTravelCatalog]. It requires that [Session.Travels] has reported true.
func (n *Session) PastName(ctx context.Context, t *parse.Table) ([]string, error) {
	return n.Database.(bind.TimeTravelCatalog).PastName(ctx, t)
}

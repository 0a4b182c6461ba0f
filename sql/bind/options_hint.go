package bind

import (
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// HintedCatalog is a catalog whose tables take the hint OPTIONS.
type HintedCatalog interface {
	// WithOptions returns the catalog as it is with the options of a hint.
	WithOptions(t *parse.Table) (Catalog, error)
}

// hintedTable binds a table with an OPTIONS hint. Its scan keeps the hint, so that a stored plan reads the same rows.
func (p *binder) hintedTable(t *parse.Table) (_ logical.Node, _ *scope, err error) {
	c, ok := p.catalog.(HintedCatalog)
	if !ok || len(t.Name) == 1 && p.with[t.Name[0]] != nil {
		return nil, nil, parse.Errorf(t.Place, logical.WrittenName(t.Name...), "has no options").Instead("remove the hint")
	}
	defer func(plain Catalog) { p.catalog = plain }(p.catalog)
	if p.catalog, err = c.WithOptions(t); err != nil {
		return nil, nil, err
	}
	plain := *t
	plain.Options = nil
	n, s, err := p.table(&plain)
	if err != nil {
		return nil, nil, err
	}
	logical.Walk(n, func(n logical.Node) {
		if scan, ok := n.(*logical.Scan); ok && scan.From.Name != nil { // A scan of files has all its options.
			scan.From.Options = t.Options
		}
	})
	return n, s, nil
}

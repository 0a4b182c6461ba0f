package catalog

import (
	"github.com/weirflow/weir/sql/parse"
)

// Attach runs CREATE CATALOG. The names of external catalogs are apart from those of relations.
func (c *Catalog[M]) Attach(s *parse.CreateCatalog) error {
	switch {
	case s.Name == connectorSchema:
		return parse.Errorf(s.Place, s.Name, "is a reserved name").Instead("choose another name")
	case c.attached[s.Name] == nil:
		if c.attached == nil {
			c.attached = map[string]*parse.CreateCatalog{}
		}
		c.attached[s.Name] = s
	case !s.IfNotExists:
		return parse.Errorf(s.Place, s.Name, "is already the name of a catalog").Instead("run DROP CATALOG %s first, or choose another name", s.Name)
	}
	return nil
}

// detach runs DROP CATALOG. Tables that were defined in the catalog keep their options.
func (c *Catalog[M]) detach(s *parse.Drop) error {
	name := Name(s.Name)
	if c.attached[name] == nil && !s.IfExists {
		return parse.Errorf(s.Place, name, "is not a known catalog").Instead("use DROP CATALOG IF EXISTS")
	}
	delete(c.attached, name)
	return nil
}

// CatalogOf returns the external catalog with which a qualified name begins, or nil.
func (c *Catalog[M]) CatalogOf(name []string) *parse.CreateCatalog {
	if len(name) < 2 {
		return nil
	}
	return c.attached[name[0]]
}

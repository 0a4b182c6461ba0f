package database

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/parse"
)

// temporaryPrefix begins the name of a connection's temporary schema.
const temporaryPrefix = "pg_temp_"

func (c *Conn) temporarySchema() string { return fmt.Sprint(temporaryPrefix, c.id) }

func isTemporarySchema(o *metadata.Object) bool {
	return o.Kind == metadata.Schema && strings.HasPrefix(o.Name, temporaryPrefix)
}

// schema returns the schema with a name, or nil.
func (c *Conn) schema(catalog *metadata.Catalog, name string) *metadata.Object {
	switch name {
	case "$user":
		name = c.options.User
	case "pg_temp":
		name = c.temporarySchema()
	}
	return catalog.Named(metadata.Schema, name)
}

// withoutDatabase removes the name of the connection's database from a name with three parts.
func (c *Conn) withoutDatabase(name []string) []string {
	if len(name) == 3 && name[0] == c.d.name {
		return name[1:]
	}
	return name
}

// withoutPublic removes the schema public from a name. Streams are in that schema.
func (c *Conn) withoutPublic(name []string) []string {
	if short := c.withoutDatabase(name); len(short) == 2 && short[0] == "public" {
		return short[1:]
	}
	return name
}

// lookup returns the object of a schema that a name refers to, or nil.
func (c *Conn) lookup(catalog *metadata.Catalog, name []string) *metadata.Object {
	in := func(schema, object string) *metadata.Object {
		if s := c.schema(catalog, schema); s != nil {
			return catalog.In(s.ID, object)
		}
		return nil
	}
	switch name = c.withoutDatabase(name); {
	case len(name) > 1 && catalog.Named(metadata.ExternalCatalog, name[0]) != nil:
		return catalog.In(metadata.Public, strings.Join(name, "."))
	case len(name) == 2:
		return in(name[0], name[1])
	case len(name) > 2:
		return nil
	case c.hasTemporary && in("pg_temp", name[0]) != nil:
		return in("pg_temp", name[0])
	}
	for _, schema := range c.settings.searchPath {
		if o := in(schema, name[0]); o != nil {
			return o
		}
	}
	return nil
}

// kindsOf returns the kinds of objects that a statement means by a word.
func kindsOf(word parse.ObjectKind) []metadata.Kind {
	if word == "table" || word == "source" {
		return []metadata.Kind{metadata.Kind(word), metadata.External}
	}
	return []metadata.Kind{metadata.Kind(word)}
}

// missingCodes has the SQLSTATE for a missing object of the kinds that are in no schema.
var missingCodes = map[metadata.Kind]string{metadata.Database: "3D000", metadata.Schema: "3F000", metadata.Secret: "42704",
	metadata.ExternalCatalog: "42704", metadata.Job: "42704"}

// find returns the object with a name, which must have one of some kinds if there are any.
func (r *resolver) find(at parse.Place, name []string, kinds ...metadata.Kind) (*metadata.Object, error) {
	what := "relation"
	if len(kinds) > 0 {
		what = string(kinds[0])
		if missingCodes[kinds[0]] != "" {
			catalog := r.catalog
			if kinds[0] == metadata.Database {
				catalog = r.d.server.first.catalog()
			}
			if o := catalog.Named(kinds[0], name[len(name)-1]); o != nil {
				return o, nil
			}
			return nil, errorAt(at, missingCodes[kinds[0]], "%s %q does not exist", what, strings.Join(name, "."))
		}
	}
	switch o := r.lookup(name); {
	case o == nil:
		return nil, errorAt(at, "42P01", "%s %q does not exist", what, strings.Join(name, "."))
	case len(kinds) > 0 && !slices.Contains(kinds, o.Kind):
		article := "a"
		if strings.ContainsAny(what[:1], "aeiou") {
			article = "an"
		}
		return nil, errorAt(at, "42809", "%s is not %s %s", r.catalog.Describe(o), article, what)
	default:
		return o, nil
	}
}

// isMissing reports whether an error of [resolver.find] is for an object that does not exist.
func isMissing(err error) bool { return err != nil && clientError(err, "", "").Code != "42809" }

// newObject returns an object for CREATE, or nil if IF NOT EXISTS skips the statement.
func (r *resolver) newObject(at parse.Place, kind metadata.Kind, name []string, temporary, ifNotExists bool) (*metadata.Object, error) {
	c := r.conn
	if name = c.withoutDatabase(name); len(name) > 2 {
		return nil, errorAt(at, "0A000", "cross-database references are not implemented: %s", strings.Join(name, "."))
	}
	o := &metadata.Object{Kind: kind, Name: name[len(name)-1]}
	schemas := c.settings.searchPath
	if len(name) == 2 {
		schemas = name[:1]
	}
	if temporary || schemas[0] == "pg_temp" {
		if err := r.createTemporarySchema(); err != nil {
			return nil, err
		}
		schemas = []string{"pg_temp"}
	}
	if i := slices.IndexFunc(schemas, func(s string) bool { return c.schema(r.catalog, s) != nil }); i >= 0 {
		o.Schema = c.schema(r.catalog, schemas[i]).ID
	} else if len(name) == 2 {
		return nil, errorAt(at, "3F000", "schema %q does not exist", name[0])
	} else {
		return nil, errorAt(at, "3F000", "no schema has been selected to create in").Instead("qualify the name, or set search_path")
	}
	o.ID = r.d.newID()
	o.Created = r.snapshot.epoch
	return r.unlessExists(o, ifNotExists), nil
}

// unlessExists returns nil if IF NOT EXISTS skips the creation of an object.
func (r *resolver) unlessExists(o *metadata.Object, ifNotExists bool) *metadata.Object {
	if existing := r.catalog.Conflict(o); existing != nil && ifNotExists {
		r.conn.notify("NOTICE", "42P07", "%s already exists, skipping", r.catalog.Describe(existing))
		return nil
	}
	return o
}

func (r *resolver) createTemporarySchema() error {
	r.conn.hasTemporary = true
	if r.conn.schema(r.catalog, "pg_temp") != nil {
		return nil
	}
	return r.edit(create(&metadata.Object{ID: r.d.newID(), Kind: metadata.Schema, Name: r.conn.temporarySchema()}))
}

// edit changes the catalog of the transaction, and of the statement.
func (r *resolver) edit(f edit) error {
	err := r.conn.txn.edit(f)
	r.catalog = r.conn.txn.catalog
	return err
}

// maxName is the greatest length of a name in bytes.
const maxName = 255

// create returns the edit that adds an object, or gives it its name.
func create(o *metadata.Object) edit {
	return func(c *metadata.Catalog) error {
		existing := c.Conflict(o)
		switch {
		case len(o.Name) > maxName:
			return Errorf("42622", "the name %.40q… has more than %d bytes", o.Name, maxName)
		case o.Schema != 0 && c.Get(o.Schema) == nil:
			return Errorf("3F000", "the schema of %s was dropped", o.Name)
		case existing != nil && existing.Implicit:
			return Errorf("42P07", "%q is the name of a stream that other objects read", o.Name).WithHint("choose another name")
		case existing != nil:
			codes := map[metadata.Kind]string{metadata.Database: "42P04", metadata.Schema: "42P06", metadata.Secret: "42710",
				metadata.ExternalCatalog: "42710", metadata.Job: "42710"}
			if code := codes[o.Kind]; code != "" {
				return Errorf(code, "%s %q already exists", o.Kind, o.Name)
			}
			return Errorf("42P07", "relation %q already exists", o.Name)
		case slices.ContainsFunc(o.Depends, func(id metadata.ID) bool { return c.Get(id) == nil }):
			return errConcurrentDefinition
		}
		c.Put(o)
		return nil
	}
}

var errConcurrentDefinition = Errorf("40001", "another transaction has dropped or changed an object that the statement refers to").
	WithHint("run the transaction again")

// update returns the edit that changes an object.
func update(id metadata.ID, f func(*metadata.Catalog, *metadata.Object) error) edit {
	return func(c *metadata.Catalog) (err error) {
		if c.Get(id) == nil {
			return errConcurrentDefinition
		}
		c.Update(id, func(o *metadata.Object) { err = f(c, o) })
		return err
	}
}

package metadata

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/sql/parse"
)

// Catalog is the set of a database's objects.
type Catalog struct {
	objects map[ID]*Object
	names   map[name]ID
	dropped IDMap[Object]
}

// name is unique in a catalog. The objects of a schema share one namespace, and each other kind has its own.
type name struct {
	schema ID
	kind   Kind
	name   string
}

func nameOf(o *Object) name {
	if o.Schema != 0 {
		return name{schema: o.Schema, name: o.Name}
	}
	return name{kind: o.Kind, name: o.Name}
}

// New returns a catalog of some objects.
func New(objects ...*Object) *Catalog {
	c := &Catalog{objects: map[ID]*Object{}, names: map[name]ID{}}
	for _, o := range objects {
		c.Put(o)
	}
	return c
}

// Clone returns a catalog that can be modified.
func (c *Catalog) Clone() *Catalog {
	return &Catalog{maps.Clone(c.objects), maps.Clone(c.names), c.dropped.Clone()}
}

// With returns a clone in which some ids have other objects, or none if those are nil.
func (c *Catalog) With(objects map[ID]*Object) *Catalog {
	next := c.Clone()
	for id := range objects { // Objects may have exchanged their names.
		next.Delete(id)
	}
	for _, o := range objects {
		if o != nil {
			next.Put(o)
		}
	}
	return next
}

// Get returns the object with an id, or nil.
func (c *Catalog) Get(id ID) *Object { return c.objects[id] }

// In returns the object of a schema that has a name, or nil.
func (c *Catalog) In(schema ID, object string) *Object {
	return c.objects[c.names[name{schema: schema, name: object}]]
}

// Named returns the database, schema, secret or external catalog with a name, or nil.
func (c *Catalog) Named(kind Kind, object string) *Object {
	return c.objects[c.names[name{kind: kind, name: object}]]
}

// Conflict returns the other object that has the name of o, or nil.
func (c *Catalog) Conflict(o *Object) *Object {
	if id := c.names[nameOf(o)]; id != o.ID {
		return c.objects[id]
	}
	return nil
}

// Objects returns all objects in the order of their ids.
func (c *Catalog) Objects() []*Object { return slices.SortedFunc(maps.Values(c.objects), byID) }

// Put adds an object, or replaces the one with its id.
func (c *Catalog) Put(o *Object) {
	c.Delete(o.ID)
	if o.Dropped != nil {
		c.dropped.Set(o.ID, o)
		return
	}
	c.objects[o.ID], c.names[nameOf(o)] = o, o.ID
}

// Update replaces an object by a copy that f has modified. f must not modify the elements of its slices.
func (c *Catalog) Update(id ID, f func(*Object)) {
	o := *c.objects[id]
	if o.Next != nil {
		o.Next = new(*o.Next)
	}
	f(&o)
	c.Put(&o)
}

// Delete removes an object, if it exists.
func (c *Catalog) Delete(id ID) {
	c.dropped.Set(id, nil)
	if o := c.objects[id]; o != nil {
		delete(c.objects, id)
		delete(c.names, nameOf(o))
	}
}

// Stored returns the version with a storage id and its object, or nil.
func (c *Catalog) Stored(storage ID) (*Object, *Version) {
	for _, o := range c.objects {
		if v := o.VersionIn(storage); v != nil {
			return o, v
		}
	}
	return nil, nil
}

// Dependents returns the objects that need an object: those whose definitions name it, or that are in it.
func (c *Catalog) Dependents(id ID) []*Object {
	return slices.DeleteFunc(c.Objects(), func(o *Object) bool {
		return o.Schema != id && !slices.ContainsFunc(o.Versions(), func(v *Version) bool { return slices.Contains(v.Depends, id) })
	})
}

// AllDependents returns the direct and indirect dependents of an object.
func (c *Catalog) AllDependents(id ID) []*Object {
	all := c.Dependents(id)
	for i := 0; i < len(all); i++ {
		for _, o := range c.Dependents(all[i].ID) {
			if !slices.Contains(all, o) {
				all = append(all, o)
			}
		}
	}
	return all
}

// Upstream returns the stored relations from which the current version of an object is computed, directly or not.
func (c *Catalog) Upstream(o *Object) (all []*Object) {
	for next := 0; ; next++ {
		for _, id := range o.Inputs {
			if !slices.Contains(all, c.objects[id]) {
				all = append(all, c.objects[id])
			}
		}
		if next == len(all) {
			return all
		}
		o = all[next]
	}
}

// Indexes returns the indexes of a relation, in the order of their ids.
func (c *Catalog) Indexes(relation ID) (all []*Object) {
	for _, o := range c.objects {
		if o.Kind == Index && o.Inputs[0] == relation {
			all = append(all, o)
		}
	}
	slices.SortFunc(all, byID)
	return all
}

func byID(a, b *Object) int { return cmp.Compare(a.ID, b.ID) }

// Failed returns the object whose failure keeps a version of o from being current: o itself, one upstream, or nil.
func (c *Catalog) Failed(o *Object) *Object {
	if o.Failure != nil {
		return o
	}
	for _, input := range c.Upstream(o) {
		if input.Failure != nil {
			return input
		}
	}
	return nil
}

// QualifiedName returns the name of an object as SQL text. It omits the schema public.
func (c *Catalog) QualifiedName(o *Object) string { return parse.QuoteName(c.path(o)...) }

func (c *Catalog) path(o *Object) []string {
	if schema := c.Entry(o.Schema); schema != nil && schema.ID != Public {
		return []string{schema.Name, o.Name}
	}
	return []string{o.Name}
}

// Describe returns the kind and the name of an object, for messages.
func (c *Catalog) Describe(o *Object) string { return string(o.Kind) + " " + c.QualifiedName(o) }

// Reference returns the name by which a stored query refers to a relation, so that it is affected neither by a change of the
// name nor by added columns. Its parts are @id/columns and the name that the query has used, which is the default alias.
// Messages and plans show only the latter: see logical.WrittenName.
func Reference(o *Object, written string) []string {
	return []string{fmt.Sprintf("@%d/%d", o.ID, len(o.Columns)), written}
}

// Referenced is the inverse of [Reference]. id is 0 for any other name.
func Referenced(parts []string) (id ID, columns int) {
	if len(parts) != 2 || !strings.HasPrefix(parts[0], "@") {
		return 0, 0
	}
	left, right, _ := strings.Cut(parts[0][1:], "/")
	n, err := strconv.ParseUint(left, 10, 32)
	if columns, _ = strconv.Atoi(right); err != nil || columns < 1 {
		return 0, 0
	}
	return ID(n), columns
}

// QueryText returns a stored query with the current names of its relations.
func (c *Catalog) QueryText(stored string) (string, error) {
	q, tables, err := parse.ParseReferences(stored)
	if err != nil {
		return "", err
	}
	for _, t := range tables {
		id, _ := Referenced(t.Name)
		if o := c.objects[id]; o != nil {
			if written := t.Name[1]; t.Alias.Name == "" && written != o.Name {
				t.Alias.Name = written
			}
			t.Name = c.path(o)
		}
	}
	return parse.Print(q), nil
}

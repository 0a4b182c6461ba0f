package database

import (
	"context"
	"slices"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/parse"
)

// copiedDefinition is what the LIKE elements of CREATE TABLE contribute, besides columns.
type copiedDefinition struct {
	key     []string
	indexes [][]string
}

// addLike appends the columns of another relation to a new table.
func (r *resolver) addLike(ctx context.Context, o *metadata.Object, like *parse.TableLike, copied *copiedDefinition) error {
	from, err := r.likeObject(ctx, like)
	if err != nil {
		return err
	}
	includes := func(what string) bool {
		for _, rule := range slices.Backward(like.Rules) {
			if rule[1] == what || rule[1] == "all" {
				return rule[0] == "including"
			}
		}
		return false
	}
	for _, c := range from.Columns {
		if !includes("defaults") {
			c.Default = ""
		}
		if !includes("identity") {
			c.Identity, c.Always = false, false
		}
		if !includes("comments") {
			c.Comment = ""
		}
		o.Columns = append(o.Columns, c)
	}
	if !includes("indexes") {
		return nil
	}
	names := func(key []int) (all []string) {
		for _, i := range key {
			all = append(all, from.Columns[i].Name)
		}
		return all
	}
	if from.Unique && from.Kind != metadata.View && from.Kind != metadata.MaterializedView {
		if copied.key != nil {
			return errorAt(like.Place, "42P16", "multiple primary keys for table %q are not allowed", o.Name)
		}
		copied.key = names(from.Key)
	}
	for _, index := range r.catalog.Indexes(from.ID) {
		copied.indexes = append(copied.indexes, names(index.Key))
	}
	return nil
}

// expandLike replaces both forms of LIKE in the definition of a table with a connector by what they copy.
func (r *resolver) expandLike(ctx context.Context, s *parse.CreateTable) (*parse.CreateTable, error) {
	t := *s
	t.Columns = nil
	for _, c := range s.Columns {
		if c.Like == nil {
			t.Columns = append(t.Columns, c)
			continue
		}
		var from metadata.Object
		copied := copiedDefinition{key: t.Key}
		if err := r.addLike(ctx, &from, c.Like, &copied); err != nil {
			return nil, err
		}
		t.Columns = append(t.Columns, columnDefinitions(c.Place, from.Columns)...)
		t.Key = copied.key
	}
	if t.Like == nil {
		return &t, nil
	}
	from, err := r.likeDefinition(ctx, t.Like)
	if err != nil {
		return nil, err
	}
	return catalog.Like(&t, from), nil
}

// likeObject returns the relation that LIKE names, which may be a stream or a table of an external catalog.
func (r *resolver) likeObject(ctx context.Context, like *parse.TableLike) (*metadata.Object, error) {
	if r.lookup(like.Table) == nil {
		if o, err := r.discover(ctx, like.Place, like.Table); o != nil || err != nil {
			return o, err
		}
	}
	o, err := r.find(like.Place, like.Table)
	if err == nil && (!o.IsRelation() || len(o.Columns) == 0) {
		return nil, errorAt(like.Place, "42809", "%s has no columns to copy", r.catalog.Describe(o))
	}
	return o, err
}

// likeDefinition returns what LIKE after the options can copy.
func (r *resolver) likeDefinition(ctx context.Context, like *parse.TableLike) (*parse.CreateTable, error) {
	o, err := r.likeObject(ctx, like)
	if err != nil {
		return nil, err
	}
	if !o.HasConnector() {
		t := &parse.CreateTable{Columns: columnDefinitions(like.Place, o.Columns)}
		if o.Unique && o.Kind == metadata.Table {
			for _, i := range o.Key {
				t.Key = append(t.Key, o.Columns[i].Name)
			}
		}
		return t, nil
	}
	t, err := r.d.definitionOf(o)
	if err != nil {
		return nil, err
	}
	t.Place = like.Place
	t.Options = parsedOptions(like.Place, o.Options) // They lack the slot that the database has chosen.
	return t, nil
}

func parsedOptions(at parse.Place, stored []metadata.Option) (options []parse.Option) {
	for _, o := range stored {
		options = append(options, parse.Option{Place: at, Key: o.Key, Value: o.Value})
	}
	return options
}

func columnDefinitions(at parse.Place, columns []metadata.Column) (all []parse.ColumnDefinition) {
	for _, c := range columns {
		typ, _ := parse.TypeNamed(c.Type.Declaration(), at) // Every declaration parses.
		all = append(all, parse.ColumnDefinition{Place: at, Name: c.Name, Type: typ, NotNull: c.NotNull})
	}
	return all
}

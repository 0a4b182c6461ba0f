package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/parse"
)

// ExpandLike returns a definition in which the LIKE clause, if there is one, is replaced by what it copies. The table's own
// columns, key, watermark and options take precedence.
func (c *Catalog[M]) ExpandLike(t *parse.CreateTable) (*parse.CreateTable, error) {
	if t.Like == nil {
		return t, nil
	}
	from := c.Table(Name(t.Like.Table))
	if from == nil {
		return nil, parse.Errorf(t.Like.Place, Name(t.Like.Table), "is not a known table with a connector").Instead("see SHOW TABLES")
	}
	return Like(t, from), nil
}

// Like is [Catalog.ExpandLike] for a known definition of the other table.
func Like(t, from *parse.CreateTable) *parse.CreateTable {
	rules := map[string]string{}
	for _, r := range t.Like.Rules {
		rules[r[1]] = r[0]
	}
	excludes := func(part string) bool { return cmp.Or(rules[part], rules["all"]) == "excluding" }
	expanded := *t
	expanded.Like = nil
	expanded.Columns = append(slices.DeleteFunc(slices.Clone(from.Columns), func(c parse.ColumnDefinition) bool {
		return c.As != nil && excludes("generated") || c.From != "" && excludes("metadata") ||
			slices.ContainsFunc(t.Columns, func(own parse.ColumnDefinition) bool { return own.Name == c.Name })
	}), t.Columns...)
	expanded.Options = slices.DeleteFunc(slices.Clone(from.Options), func(o parse.Option) bool {
		derived := o.Place == from.Place && strings.HasSuffix(o.Key, "schema-id") // of the schema from which the columns come
		return derived || excludes("options") && o.Key != "partition-by" || excludes("partitions") && o.Key == "partition-by"
	})
	if t.Key == nil && !excludes("constraints") {
		expanded.Key = from.Key
	}
	if t.Watermark == nil && !excludes("watermarks") {
		expanded.Watermark = from.Watermark
	}
	return WithOptions(&expanded, t.Options)
}

// WithOptions returns a definition in which some options are added or replaced.
func WithOptions(t *parse.CreateTable, options []parse.Option) *parse.CreateTable {
	changed := *t
	changed.Options = append(slices.DeleteFunc(slices.Clone(t.Options), func(o parse.Option) bool {
		return slices.ContainsFunc(options, func(other parse.Option) bool { return other.Key == o.Key })
	}), options...)
	return &changed
}

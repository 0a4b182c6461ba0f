package database

import (
	"slices"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/parse"
)

// copiedDefinition is what the LIKE elements of CREATE TABLE contribute, besides columns.
type copiedDefinition struct {
	key     []string
	indexes [][]string
}

// addLike appends the columns of another relation to a new table.
func (r *resolver) addLike(o *metadata.Object, like *parse.TableLike, copied *copiedDefinition) error {
	from, err := r.find(like.Place, like.Table)
	if err != nil {
		return err
	} else if !from.IsRelation() || len(from.Columns) == 0 {
		return errorAt(like.Place, "42809", "%s has no columns to copy", r.catalog.Describe(from))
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

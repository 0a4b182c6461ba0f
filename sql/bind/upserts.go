package bind

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// The hidden columns of a table whose rows are upserts and deletions by primary key. They are adjacent, in this order.
const (
	DeletedColumn    = "$deleted"
	ChangeTimeColumn = "$timestamp"
	PartitionColumn  = "$partition"
)

// IsChangeColumn reports whether a name is that of a hidden column of a table of upserts.
func IsChangeColumn(name string) bool {
	return name == DeletedColumn || name == ChangeTimeColumn || name == PartitionColumn
}

// normalizeUpserts applies the upserts of a table that has the hidden columns, and removes these columns.
func (p *binder) normalizeUpserts(n logical.Node, s *scope, v *parse.CreateView) logical.Node {
	schema := table.Schema{Columns: n.Columns()}
	c, ok := p.catalog.(Versioned)
	if !ok || c.Key(v) == nil || schema.Find(DeletedColumn) < 0 {
		return n
	}
	current := &logical.ChangelogNormalize{Place: v.Place, Input: n, Deleted: schema.Find(DeletedColumn),
		Time: schema.Find(ChangeTimeColumn), Partition: schema.Find(PartitionColumn)}
	for _, name := range c.Key(v) {
		current.Key = append(current.Key, schema.Find(name))
	}
	s.names = slices.Delete(s.names, current.Deleted, current.Partition+1)
	return &logical.Project{Input: current, Items: slices.Delete(logical.Identity(schema.Columns), current.Deleted, current.Partition+1)}
}

// upsertsOf undoes normalizeUpserts: it returns all upserts of a table, followed by two columns that say whether each is
// a deletion, and when it was written. It returns nil for any other relation.
func upsertsOf(n logical.Node) logical.Node {
	visible, ok := n.(*logical.Project)
	if !ok {
		return nil
	}
	current, ok := visible.Input.(*logical.ChangelogNormalize)
	if !ok {
		return nil
	}
	all := logical.Identity(current.Columns())
	return &logical.Project{Input: current.Input, Items: append(slices.Clip(visible.Items), all[current.Deleted], all[current.Time])}
}

// readsUpserts reports whether a plan reads a table whose rows change, even if it is bounded.
func readsUpserts(n logical.Node) (reads bool) {
	logical.Walk(n, func(n logical.Node) { reads = reads || upsertsOf(n) != nil })
	return reads
}

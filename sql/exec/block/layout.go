package block

import (
	"slices"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// Layout describes rows that have their key among their columns.
type Layout struct {
	Types []table.Type
	Key   []int
}

// KeyTypes returns the types of the key.
func (l Layout) KeyTypes() []table.Type {
	types := make([]table.Type, len(l.Key))
	for i, column := range l.Key {
		types[i] = l.Types[column]
	}
	return types
}

// KeyOf returns the key of a chunk, and reuses to.
func (l Layout) KeyOf(c *table.Chunk, to []*table.Vector) []*table.Vector {
	to = to[:0]
	for _, column := range l.Key {
		to = append(to, &c.Columns[column])
	}
	return to
}

// Only returns a layout that stores only the key and some other columns.
func (l Layout) Only(columns []int) Layout {
	types := make([]table.Type, len(l.Types))
	for _, column := range slices.Concat(l.Key, columns) {
		types[column] = l.Types[column]
	}
	return Layout{Types: types, Key: l.Key}
}

// Keyer appends a column to chunks for each part of a key that is not already one. A key is thus evaluated once, however
// often its row is partitioned.
type Keyer struct {
	// Layout describes the extended chunks.
	Layout
	programs []eval.Program
	columns  []table.Vector
	extended table.Chunk
}

// NewKeyer compiles a key over some columns.
func NewKeyer(columns []table.Column, key []logical.Expr) (k *Keyer, err error) {
	k = &Keyer{Layout: Layout{Types: logical.ColumnTypes(columns)}}
	var computed []logical.Expr
	for _, e := range key {
		if c, ok := e.(*logical.Column); ok {
			k.Key = append(k.Key, c.Index)
			continue
		}
		k.Key = append(k.Key, len(k.Types))
		k.Types = append(k.Types, e.Type())
		computed = append(computed, e)
	}
	k.programs, err = eval.CompileAllEncoded(computed)
	return k, err
}

// Extend returns a chunk with the key. It is valid as long as c is, and until the next call.
func (k *Keyer) Extend(c *table.Chunk) (*table.Chunk, error) {
	if len(k.programs) == 0 {
		return c, nil
	}
	k.columns = append(k.columns[:0], c.Columns[:len(k.Types)-len(k.programs)]...)
	for _, p := range k.programs {
		v, err := p(c, c.Chosen)
		if err != nil {
			return nil, err
		}
		k.columns = append(k.columns, *v)
	}
	k.extended = table.Chunk{Rows: c.Rows, Chosen: c.Chosen, Columns: k.columns, Lent: true}
	return &k.extended, nil
}

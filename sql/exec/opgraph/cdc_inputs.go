package opgraph

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
)

// MarkCDC records that b.Op is a table scan that emits a snapshot of its table, and then all changes in order.
func (b *Builder) MarkCDC() { b.cdc[b.Op] = true }

// cdcInputs names, for each input of b.Op, the CDC tables from which all of its retractions come through stateless
// operators. The name is "" for any other input.
func (b *Builder) cdcInputs() (names []string) {
	for _, in := range b.Op.Inputs {
		tables, _ := b.cdcTables(in.From)
		slices.Sort(tables)
		names = append(names, strings.Join(slices.Compact(tables), " or "))
	}
	return names
}

func (b *Builder) cdcTables(o *physical.Operator) (tables []string, direct bool) {
	switch scan, _ := o.Node.(*logical.Scan); {
	case !o.Retracting():
		return nil, true
	case b.cdc[o]:
		return []string{scan.TableName()}, true
	case o.StateID != "" || len(o.Inputs) == 0:
		return nil, false
	}
	for _, in := range o.Inputs {
		more, direct := b.cdcTables(in.From)
		if !direct {
			return nil, false
		}
		tables = append(tables, more...)
	}
	return tables, true
}

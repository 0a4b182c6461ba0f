package base

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/rows"
)

// ExportRows registers the conversion of the operator's tables to the states of release 0.3.0: see [rows.Exporter]. The
// times of an entry expiry are not converted, so the TTL of the rows starts again when such a snapshot is restored.
func (s *stateTTL) ExportRows(write func(state.Store, flow.OperatorID, func(name string) *rows.Table) error, omit ...string) {
	store, ok := s.ctx.State.(interface{ AddExporter(rows.Exporter) })
	if !ok {
		return
	}
	e := rows.Exporter{Operator: s.ctx.Operator, Write: write, Omit: omit}
	for input := range s.ttl {
		for _, omitted := range EntryExpiryStates(input) {
			e.Omit = append(e.Omit, omitted.Name)
		}
	}
	store.AddExporter(e)
}

package lsm

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/memory"
	"github.com/weirflow/weir/state/portable"
	"github.com/weirflow/weir/state/rows"
)

// AddExporter registers the conversion of an operator's tables for [Options.ExportRows].
func (s *Store) AddExporter(e rows.Exporter) { s.exporters = append(s.exporters, e) }

// Exports returns the current answer of [Options.ExportRows].
func (s *Store) Exports() bool { return s.opts.ExportRows != nil && s.opts.ExportRows() }

// export is the part of a portable snapshot that exporters write.
type export struct {
	exporters []rows.Exporter
	states    []state.Stored // in the order of their declaration
}

// planExport returns nil unless the next snapshot must convert tables.
func (s *Store) planExport() (x *export, err error) {
	if len(s.exporters) == 0 || !s.Exports() {
		return x, nil
	}
	x = &export{exporters: s.exporters}
	declared, err := x.run(s.opts.MaxParallelism, func(state.Descriptor) *rows.Table { return rows.EmptyTable(s.opts.MaxParallelism) })
	for _, r := range declared {
		x.states = append(x.states, state.Stored{Descriptor: r.Descriptor(), Schema: r.Schema()})
	}
	return x, err
}

// run returns the states into which the exporters convert some tables.
func (x *export) run(maxParallelism int, table func(state.Descriptor) *rows.Table) ([]state.Resident, error) {
	to := memory.New(memory.Options{MaxParallelism: maxParallelism})
	for _, e := range x.exporters {
		named := func(name string) *rows.Table { return table(state.Descriptor{Operator: e.Operator, Name: name}) }
		if err := e.Write(to, e.Operator, named); err != nil {
			return nil, fmt.Errorf("converting the rows of %s for an earlier release: %w", e.Operator, err)
		}
	}
	return to.Residents(), nil
}

// replaces reports whether a state is left out of the snapshot. x may be nil.
func (x *export) replaces(st *savedState) bool {
	if x == nil {
		return false
	}
	d := st.Descriptor
	omits := func(e rows.Exporter) bool {
		return e.Operator == d.Operator && (st.Rows || slices.Contains(e.Omit, d.Name))
	}
	declared := func(other state.Stored) bool { return sameState(other.Descriptor, d) }
	return slices.ContainsFunc(x.exporters, omits) || slices.ContainsFunc(x.states, declared)
}

// visibleStates returns the states that the snapshot has for its readers.
func (z *snapshot) visibleStates() (all []portable.State) {
	for _, st := range z.meta.States {
		if !z.export.replaces(&st) {
			all = append(all, portable.State{ID: st.ID, Stored: st.visible()})
		}
	}
	if z.export != nil {
		for i, st := range z.export.states {
			all = append(all, portable.State{ID: z.meta.NextID + uint16(i), Stored: st})
		}
	}
	return all
}

// writeExport converts the tables of one key group, in memory.
func (z *snapshot) writeExport(w *portable.Writer, g flow.KeyGroup) error {
	if z.export == nil {
		return nil
	}
	var readers []*rows.Reader
	converted, err := z.export.run(z.meta.MaxParallelism, func(d state.Descriptor) *rows.Table {
		i := slices.IndexFunc(z.meta.States, func(st savedState) bool { return sameState(st.Descriptor, d) })
		r := z.rowReader(z.view, z.meta.States[i].ID)
		readers = append(readers, r)
		return r.Table(g)
	})
	for _, r := range readers {
		err = errors.Join(r.Err(), err)
		r.Close()
	}
	if err != nil {
		return err
	}
	for i, r := range converted {
		frozen, err := r.Freeze(z.meta.MaxParallelism, flow.KeyGroupRange{First: g, End: g + 1})
		if err == nil {
			err = frozen.Each(g, func(key, value []byte) error { return w.Add(g, z.meta.NextID+uint16(i), key, value) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

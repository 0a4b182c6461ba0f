package aggregate

import (
	"encoding/binary"
	"slices"

	"github.com/weirflow/weir/sql/accumulator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// The plans of earlier releases exchange and log one record for each group. Their state is partitioned by the hash of that
// record's key, and the job may return to its release, so such a plan keeps this form. This file
// converts between records and sets. docs/format/sql-aggregation.md specifies the records.

// countedValue is the row count of a partial whose Values the accumulator of a DISTINCT aggregate already has.
const countedValue = -1

// writeRecords passes a record for each group to a function.
func writeRecords(spec *hashSpec, groups *groupSet, send func(rowenc.Encoded) error) (err error) {
	candidates := make([][][]string, len(spec.Aggregates))
	for _, v := range groups.values {
		if v.list {
			continue
		}
		if candidates[v.members[0]], err = encodeCandidates(v, groups.table.Len()); err != nil {
			return err
		}
	}
	spelled := slices.ContainsFunc(groups.keys, rowenc.Variable)
	keys := groups.table.FlatKeys(0, groups.table.Len())
	var arena rowenc.Arena
	var key, spelling, row []byte
	for id := 0; id < groups.table.Len() && err == nil; id++ {
		key = rowenc.AppendKeys(key[:0], groups.keys, keys, id)
		if spelled {
			spelling = rowenc.AppendRow(spelling[:0], groups.keys, keys, id)
		}
		row = rowenc.AppendText(row[:0], rowenc.Lent(spelling))
		for j := range spec.Aggregates {
			if call, merged := slices.BinarySearch(spec.merged, j); merged {
				row = groups.states.AppendPartial(row, call, id)
				continue
			}
			var p eval.Partial
			if candidates[j] != nil {
				p.Values = candidates[j][id]
			}
			row = p.Append(row)
		}
		err = send(rowenc.Encoded{Key: arena.Copy(key), Row: arena.Copy(row)})
	}
	return err
}

// encodeCandidates returns the distinct values that each group has yet to count, each after its mark.
func encodeCandidates(values *groupSet, groups int) ([][]string, error) {
	candidates := make([][]string, groups)
	var arena rowenc.Arena
	var b []byte
	for from, to := range inChunks(values.table.Len()) {
		marks, _, err := values.states.Finish(from)
		if err != nil {
			return nil, err
		}
		columns := values.table.FlatKeys(from, to)
		for i, owner := range columns[0].Integers {
			mark := uncounted(marks, i)
			if mark == 0 {
				continue
			}
			b = rowenc.AppendValue(binary.AppendUvarint(b[:0], uint64(mark)), values.keys[1], columns[1], i)
			candidates[owner] = append(candidates[owner], arena.Copy(b))
		}
	}
	return candidates, nil
}

// recordReader adds records to the groups of a merger.
type recordReader struct {
	spec   *hashSpec
	merger *blockMerger
	keys   *rowenc.Builder
	// values collects the keys and the marks for each nested set. The first set has the partials of the deferred aggregates.
	values  []*rowenc.Builder
	partial eval.Partial
	arena   rowenc.Arena
	// Scratch space.
	deferred, row []byte
}

func newRecordReader(spec *hashSpec, m *blockMerger) *recordReader {
	r := &recordReader{spec: spec, merger: m, keys: rowenc.NewBuilder(m.groups.keys)}
	for _, v := range m.groups.values {
		r.values = append(r.values, rowenc.NewBuilder(slices.Concat(v.keys, v.states.InputTypes())))
	}
	return r
}

// export passes on records that are equivalent to those which have been read.
func (r *recordReader) export(send func(rowenc.Encoded) error) error {
	m := r.merger
	if m.store == nil {
		return r.exportSet(m.groups, send)
	}
	if err := m.flush(); err != nil {
		return err
	}
	if err := m.trim(); err != nil {
		return err
	}
	return m.export(func(_ int, block string) error {
		defer m.groups.reset()
		m.groups.stage(block, m.limits)
		if err := m.groups.absorb(); err != nil {
			return err
		}
		return r.exportSet(m.groups, send)
	})
}

// exportSet passes on a record for each group, and then one for each deferred partial and each counted value.
func (r *recordReader) exportSet(groups *groupSet, send func(rowenc.Encoded) error) error {
	if groups.table.Len() == 0 {
		return nil
	}
	if err := writeRecords(r.spec, groups, send); err != nil {
		return err
	}
	keys := groups.table.FlatKeys(0, groups.table.Len())
	for _, v := range groups.values {
		for from, to := range inChunks(v.table.Len()) {
			marks, _, err := v.states.Finish(from)
			columns := v.table.FlatKeys(from, to)
			for i := 0; i < to-from && err == nil; i++ {
				if row := r.rowOfValue(v, columns[1], marks, i); row != nil {
					key := rowenc.AppendKeys(nil, groups.keys, keys, int(columns[0].Integers[i]))
					err = send(rowenc.Encoded{Key: rowenc.Lent(key), Row: rowenc.Lent(row)})
				}
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// rowOfValue returns the row of the record for value i of a nested set, or nil if the record of its group suffices.
func (r *recordReader) rowOfValue(set *groupSet, values *table.Vector, marks []*table.Vector, i int) []byte {
	if !set.list && marks[1].Integers[i] == 0 {
		return nil
	}
	row := rowenc.AppendText(nil, "")
	if !set.list {
		name := rowenc.AppendKey(binary.LittleEndian.AppendUint16(nil, uint16(set.members[0])), set.keys[1], values, i)
		return appendCounted(row, len(r.spec.Aggregates), rowenc.Lent(name), uint64(marks[1].Integers[i]))
	}
	partials := values.Texts[i]
	for j := range r.spec.Aggregates {
		var p eval.Partial
		if slices.Contains(r.spec.deferred, j) {
			partials = p.Read(partials)
		}
		row = p.Append(row)
	}
	return row
}

// addBuilt adds the rows of a builder to a set. It returns their groups, and the columns that follow the keys.
func addBuilt(to *groupSet, b *rowenc.Builder) (others []*table.Vector, rows, ids []int32) {
	c := b.Lend()
	var columns []*table.Vector
	for i := range c.Columns {
		columns = append(columns, &c.Columns[i])
	}
	rows = eval.Selection(&c)
	return columns[len(to.keys):], rows, to.find(columns[:len(to.keys)], rows, false)
}

func (r *recordReader) read(records []rowenc.Encoded) error {
	groups := r.merger.groups
	for _, record := range records {
		spelling, _ := rowenc.CutText(record.Row)
		if spelling == "" {
			r.row, _ = appendKeysAsRow(r.row[:0], groups.keys, record.Key)
			spelling = r.arena.Copy(r.row)
		}
		r.keys.Read(spelling, 0, len(groups.keys))
		r.keys.Rows++
	}
	_, _, ids := addBuilt(groups, r.keys)
	for i, record := range records {
		_, partials := rowenc.CutText(record.Row)
		if err := r.readPartials(int(ids[i]), partials); err != nil {
			return err
		}
	}
	for i, v := range groups.values {
		if err := v.states.Update(addBuilt(v, r.values[i])); err != nil {
			return err
		}
	}
	return r.merger.relieve(r.spec.limits.tableRows)
}

func (r *recordReader) readPartials(id int, partials string) error {
	p := &r.partial
	r.deferred = r.deferred[:0]
	accumulated := false
	for j, a := range r.spec.Aggregates {
		partials = p.Read(partials)
		switch call, merged := slices.BinarySearch(r.spec.merged, j); {
		case merged:
			if err := r.merger.groups.states.MergePartial(call, id, p); err != nil {
				return err
			}
		case a.Distinct && p.Rows <= 0:
			r.readDistinct(id, j, p)
			r.deferred = new(eval.Partial).Append(r.deferred)
		default:
			accumulated = true
			r.deferred = p.Append(r.deferred)
		}
	}
	if accumulated {
		r.row = rowenc.AppendText(append(appendIntegerColumn(r.row[:0], int64(id)), 1), rowenc.Lent(r.deferred))
		r.addRow(r.values[0])
	}
	return nil
}

// readDistinct reads the values in the partial of aggregate j.
func (r *recordReader) readDistinct(id, j int, p *eval.Partial) {
	set := slices.IndexFunc(r.spec.values, func(l *setLayout) bool { return slices.Contains(l.members, j) })
	for _, value := range p.Values {
		passed := int64(rowenc.Uvarint(&value))
		counted := int64(0)
		r.row = append(appendIntegerColumn(r.row[:0], int64(id)), 1)
		if p.Rows == countedValue {
			counted = passed
			r.row, _ = appendKeyAsValue(r.row, r.spec.values[set].keys[1], value[2:])
		} else {
			r.row = append(r.row, value...)
		}
		r.row = appendIntegerColumn(appendIntegerColumn(r.row, passed), counted)
		r.addRow(r.values[set])
	}
}

func (r *recordReader) addRow(to *rowenc.Builder) {
	to.Read(r.arena.Copy(r.row), 0, len(to.Types))
	to.Rows++
}

// mergeDeferred merges rows of the first nested set into the accumulators of their groups.
func (r *recordReader) mergeDeferred(to *accumulator.Set, columns []*table.Vector) error {
	for i, partials := range columns[1].Texts {
		for call := range r.spec.deferred {
			partials = r.partial.Read(partials)
			if err := to.MergePartial(call, int(columns[0].Integers[i]), &r.partial); err != nil {
				return err
			}
		}
	}
	return nil
}

func appendIntegerColumn(row []byte, x int64) []byte { return binary.AppendVarint(append(row, 1), x) }

// appendKeysAsRow appends a row whose encoded key is at the start of key, and returns the rest of that.
func appendKeysAsRow(row []byte, types []table.Type, key string) (_ []byte, rest string) {
	for _, t := range types {
		present := key[0]
		row = append(row, present)
		key = key[1:]
		if present != 0 {
			row, key = appendKeyAsValue(row, t, key)
		}
	}
	return row, key
}

// appendKeyAsValue is appendKeysAsRow for one value that is not NULL.
func appendKeyAsValue(row []byte, t table.Type, key string) (_ []byte, rest string) {
	switch {
	case t.Kind == table.Interval:
		row = binary.AppendVarint(append(row, 0, 0), rowenc.Varint(&key))
		return row, key
	case t.Kind == table.Array && rowenc.Variable(t):
		elements := make([]table.Element, rowenc.Uvarint(&key))
		b := rowenc.NewBuilder([]table.Type{*t.Element})
		for i := range elements {
			var element []byte
			element, key = appendKeysAsRow(nil, b.Types, key)
			b.Read(string(element), 0, 1)
			elements[i].Null = element[0] == 0
			if !elements[i].Null {
				b.Columns[0].Settle(i + 1)
				elements[i].Text = b.Columns[0].ElementText(*t.Element, i)
			}
		}
		return rowenc.AppendText(row, table.ArrayText(elements)), key
	}
	rest = rowenc.SkipValue(key, t.Kind.Store())
	return append(row, key[:len(key)-len(rest)]...), rest
}

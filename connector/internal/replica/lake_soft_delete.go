package replica

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/extsort"
	"github.com/weirflow/weir/internal/engine/tablescan"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

const (
	// sortBytes is the memory of a sort, beyond which it spills.
	sortBytes = 32 << 20
	// maxSoughtBytes bounds the keys by which a scan skips files. With more, it reads the whole table.
	maxSoughtBytes = 8 << 20
)

func newSorter() *extsort.Sorter {
	return &extsort.Sorter{Reserve: func(bytes int64) bool { return bytes <= sortBytes }}
}

// These are the ages of the versions of a row, in their order.
const (
	storedVersion  byte = iota
	earlierVersion      // before the latest reload
	currentVersion
)

// softMerge applies soft deletes to a lake table, which can only replace whole rows. It sorts the changes and the stored rows by
// key, and combines the versions of each key. A reload includes all stored rows, so that its one commit still replaces the table.
type softMerge struct {
	*lakePlan
	sorter *extsort.Sorter
	// sought has the first key column of the changes that need their stored rows.
	sought      []any
	soughtBytes int
	key, value  []byte
}

func wallClock() flow.Time { return flow.TimeOf(time.Now()) }

// mergeSoftly is like eachBatch, but passes only whole rows.
func (p *lakePlan) mergeSoftly(ctx context.Context, set *changeSet, write func(*Batch) error) (err error) {
	m := &softMerge{lakePlan: p, sorter: newSorter()}
	defer func() { err = errors.Join(err, m.sorter.Close()) }()
	err = p.eachBatch(ctx, set, func(b *Batch) error { return m.addChanges(ctx, b) })
	if err == nil && (p.replaces || m.sought != nil) {
		err = m.addStored(ctx)
	}
	if err != nil {
		return err
	}
	return m.combine(ctx, write)
}

// add adds a version of a row. The chunk has its key, whose text is the same there for a change and for a stored row.
func (m *softMerge) add(ctx context.Context, age byte, row []Value, c *table.Chunk, at int) error {
	m.key = m.key[:0]
	for _, i := range m.after.Key {
		if c.Columns[i].Null(at) { // The table has had another key.
			return nil
		}
		m.key = appendValue(m.key, Value{Present, []byte(c.Columns[i].Text(m.after.Columns[i].Type, at))})
	}
	m.key = append(m.key, age)
	m.value = appendRow(m.value[:0], row)
	return m.sorter.Add(ctx, m.key, m.value)
}

func (m *softMerge) addChanges(ctx context.Context, b *Batch) error {
	t := m.after
	c, err := m.chunk(t, b.Rows)
	age := currentVersion
	if b.earlier {
		age = earlierVersion
	}
	for at := 0; at < len(b.Rows) && err == nil; at++ {
		row := b.Rows[at]
		op := t.soften(b.Op, row) // The option may be newer than the run.
		if first := t.Key[0]; op == Update && m.soughtBytes <= maxSoughtBytes {
			if texts := c.Columns[first].Texts; texts != nil { // They share the memory of the run.
				texts[at] = strings.Clone(texts[at])
			}
			m.sought = append(m.sought, c.Columns[first].Value(t.Columns[first].Type, at))
			m.soughtBytes += len(row[first].Text) + recordOverhead
		}
		err = m.add(ctx, age, row, c, at)
	}
	return err
}

func (m *softMerge) addStored(ctx context.Context) error {
	t := m.after
	request := table.ScanRequest{Columns: t.Names(t.All())}
	if first := t.Columns[t.Key[0]]; !m.replaces && m.soughtBytes <= maxSoughtBytes {
		if p, err := table.PredicateOf(table.OneOf(first.Name, m.sought...), first.Type); err == nil { // Not every type has an order.
			request.Predicates = []table.Predicate{p}
		}
	}
	row := make([]Value, len(t.Columns))
	return m.scan(ctx, request, func(c *table.Chunk) (err error) {
		for at := range c.Len() {
			if c.Chosen != nil {
				at = int(c.Chosen[at])
			}
			for i := range row {
				row[i].State = Null
				if v := &c.Columns[i]; !v.Null(at) {
					row[i] = Value{Present, append(row[i].Text[:0], v.Text(t.Columns[i].Type, at)...)}
				}
			}
			err = cmp.Or(err, m.add(ctx, storedVersion, row, c, at))
		}
		return err
	})
}

// scan reads the rows that the table has before the commit.
func (p *lakePlan) scan(ctx context.Context, request table.ScanRequest, emit func(*table.Chunk) error) error {
	opened, err := p.target.Open(ctx, p.target.define(p.after))
	if err != nil {
		return err
	}
	task := operator.ReaderContext{Parallelism: 1, Log: p.log, Metrics: &obs.Operator{}, Now: wallClock,
		Bad: func(r operator.BadRecord) error { return failure("reading %s: %s", r.Where, r.Reason) }}
	const rowsPerRead = 1024
	_, err = tablescan.Read(ctx, task, opened.(connector.TableProvider).Source(request), rowsPerRead, emit)
	return err
}

// combine writes the last version of each key that has changed.
func (m *softMerge) combine(ctx context.Context, write func(*Batch) error) error {
	sorted, err := m.sorter.Sort(ctx)
	if err != nil {
		return err
	}
	t := m.after
	marker := t.indexFrom(softDeleteID)
	changed := t.indexFrom(commitTimeID)
	noticed := (&changeClock{now: wallClock}).value()
	batch := Batch{Op: Upsert, Columns: t.All()}
	size := 0
	e, err := sorted.Next()
	for e != nil && err == nil {
		m.key = append(m.key[:0], e.Key[:len(e.Key)-1]...)
		var row []Value
		var age byte
		for ; e != nil && err == nil && bytes.HasPrefix(e.Key, m.key); e, err = sorted.Next() {
			age = e.Key[len(m.key)]
			row = overlay(row, bytes.Clone(e.Value), len(t.Columns))
			size += len(e.Value) + recordOverhead*len(t.Columns)
		}
		unknown := slices.ContainsFunc(row, func(v Value) bool { return v.State == Unchanged }) // No snapshot has read the row.
		if unknown || age == storedVersion && !m.replaces {
			continue
		}
		if age != currentVersion && !isMarked(row[marker]) {
			row[marker] = marked
			if changed >= 0 {
				row[changed] = noticed
			}
		}
		batch.Rows = append(batch.Rows, row)
		if size >= segmentBytes && err == nil {
			err = write(&batch)
			batch.Rows = nil
			size = 0
		}
	}
	if err != nil {
		return err
	}
	return write(&batch)
}

// overlay decodes a version of a row, and takes its [Unchanged] values from the one before it, which may be nil.
func overlay(before []Value, version []byte, columns int) []Value {
	row := make([]Value, columns)
	_, _ = decodeRow(row, version) // The sorter has checksums.
	for i := range before {
		if row[i].State == Unchanged {
			row[i] = before[i]
		}
	}
	return row
}

package dbrow

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/sharedsource"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

type (
	changeRecords  = operator.Records[flow.Change[Held]]
	convertChanges = func(*changeRecords, *operator.Records[table.Chunk]) error
)

// changeReader converts the changes that one subtask reads. It keeps their order within each table.
type changeReader struct {
	tables []*tableReader
	tagged bool
}

type tableReader struct {
	converter
	layout   *changeLayout
	key      []int // the columns of the primary key, in a table of upserts
	reselect reselector
	// rows has the indexes of the table's records in the current batch.
	rows []int
	read *changeRecords
	bad  badRows
}

// badRows tells when a supervised table is worth loading again. It is not stored, so a restart can cause one needless load.
type badRows struct {
	reported, retracted bool
	// count is at most the number of the table's bad rows. Upserts have no old rows, so the key of the first is watched instead, from
	// the row next of the current chunk on.
	count, next int
	key         string
}

func newChangeReader(task *operator.ReaderContext, layouts []*changeLayout, tagged bool) *changeReader {
	r := &changeReader{tagged: tagged}
	for _, l := range layouts {
		t := &tableReader{converter: converter{l.Shape, task, map[int]bool{}, nil}, layout: l}
		for _, name := range l.provider.Of.Key {
			t.key = append(t.key, (&table.Schema{Columns: l.Columns}).Find(name))
		}
		if l.outputs[0].supervisor != nil {
			t.reject = t.noteBadRow
		}
		r.tables = append(r.tables, t)
	}
	return r
}

func (r *changeReader) convert(read *changeRecords, into *operator.Records[table.Chunk]) error {
	for i := range read.Values {
		t := r.tables[read.Values[i].Row.table]
		t.read = read
		e := read.Values[i].Row.event
		if e == nil {
			t.rows = append(t.rows, i)
			continue
		}
		if err := r.emit(t, into); err != nil {
			return err
		}
		if e.Kind != LoadEnded {
			t.bad = badRows{}
		}
		t.report(e.Kind, e.Err)
	}
	for _, t := range r.tables {
		if err := r.emit(t, into); err != nil {
			return err
		}
	}
	return nil
}

// emit converts the collected records of a table.
func (r *changeReader) emit(t *tableReader, into *operator.Records[table.Chunk]) error {
	if len(t.rows) == 0 {
		return nil
	}
	c, err := t.changes()
	t.rows = t.rows[:0]
	if f, ok := errors.AsType[*flow.Failure](err); ok && !f.Retryable && t.reject != nil {
		t.bad = badRows{reported: true}
		t.report(sharedsource.BadValue, err)
		return nil
	} else if err != nil || c.Rows == 0 {
		return err
	}
	for _, out := range t.layout.outputs {
		own := c
		own.Columns = make([]table.Vector, len(out.columns), len(out.columns)+1)
		for i, at := range out.columns {
			own.Columns[i] = c.Columns[at]
		}
		if r.tagged {
			own = sharedsource.Tag(own, out.member)
		}
		if out.supervisor != nil {
			out.supervisor.Rows(own.Rows)
		}
		into.Values = append(into.Values, own)
	}
	return nil
}

func (t *tableReader) report(kind EventKind, cause error) {
	for _, out := range t.layout.outputs {
		out.supervisor.Event(t.task.Subtask, kind, cause)
	}
}

func (t *tableReader) noteBadRow(c *table.Chunk, row int, cause func() error) {
	b := &t.bad
	if c.Back(row) {
		b.count = max(b.count-1, 0)
		b.retracted = true
		return
	}
	b.count++
	if !b.reported {
		b.reported = true
		b.key = t.keyText(c, row)
		t.report(sharedsource.BadValue, cause())
	}
	if b.key == t.keyText(c, row) {
		b.next = row + 1
	}
}

// noteCorrection reports a chunk after which no bad row is known.
func (t *tableReader) noteCorrection(c *table.Chunk) {
	corrected := t.bad.retracted && t.bad.count == 0
	if t.provider.Capture.Mode == Upserts {
		corrected = !t.bad.reported
		for row := t.bad.next; row < c.Rows && !corrected; row++ {
			corrected = t.keyText(c, row) == t.bad.key
		}
		t.bad.next = 0
	}
	if corrected {
		t.bad = badRows{}
		t.report(sharedsource.Corrected, nil)
	}
}

func (t *tableReader) change(row int) *flow.Change[Held] { return &t.read.Values[t.rows[row]] }

// changes returns the table's changes in the current batch, with all columns of the layout.
func (t *tableReader) changes() (table.Chunk, error) {
	var gone []bool
	for row := range t.rows {
		if !t.change(row).Kind.There() {
			if gone == nil {
				gone = make([]bool, len(t.rows))
			}
			gone[row] = true
		}
	}
	c, dropped, err := t.fill(len(t.rows), gone, func(row int) Held { return t.change(row).Row })
	mode := t.provider.Capture.Mode
	if err == nil && mode == Upserts {
		dropped, err = t.upserts(&c, dropped)
	}
	if err != nil {
		return c, err
	}
	if t.reject != nil {
		t.noteCorrection(&c)
	}
	for _, key := range t.layout.metadata {
		c.Columns = append(c.Columns, t.metadata(key, &c))
	}
	if mode != Retractions {
		c.Gone = nil
	}
	return without(c, dropped), nil
}

// upserts makes the retraction flags of a chunk mark the deletions by key, and returns the rows to leave out. A row that is
// skipped for a bad value deletes its key.
func (t *tableReader) upserts(c *table.Chunk, skipped []int) (dropped []int, _ error) {
	if c.Gone == nil {
		c.Gone = make([]bool, c.Rows)
	}
	for _, row := range skipped {
		c.Gone[row] = true
	}
	for row := range c.Rows {
		switch keyless := slices.ContainsFunc(t.key, func(k int) bool { return c.Columns[k].Null(row) }); {
		case keyless && !slices.Contains(skipped, row):
			return nil, &flow.Failure{Domain: flow.DomainUser, Cause: flow.CodeBadRecord.Wrap(fmt.Errorf("table %s: a change has NULL "+
				"or a bad value in the primary key %q", t.provider.Name, t.provider.Of.Key),
				flow.StartFresh.Remedy().Prefix("declare the key that the database table has, with types that hold its values, and "))}
		case keyless, t.change(row).Kind == flow.UpdatedFrom && row+1 < c.Rows && t.sameKey(c, row, row+1):
			dropped = append(dropped, row)
		}
	}
	return dropped, t.completeUnchanged(c)
}

func (t *tableReader) sameKey(c *table.Chunk, a, b int) bool {
	return !slices.ContainsFunc(t.key, func(k int) bool {
		v := &c.Columns[k]
		switch typ := t.Columns[k].Type; {
		case v.Null(b):
			return true
		case typ.Kind.Store() == table.InIntegers:
			return v.Integers[a] != v.Integers[b]
		case typ.Kind.Store() == table.InTexts:
			return v.Texts[a] != v.Texts[b]
		default:
			return v.Text(typ, a) != v.Text(typ, b)
		}
	})
}

// rowKinds are the values of Flink CDC's row_kind.
var rowKinds = [...]string{flow.Inserted: "+I", flow.UpdatedFrom: "-U", flow.UpdatedTo: "+U", flow.Deleted: "-D"}

func (t *tableReader) metadata(key string, c *table.Chunk) table.Vector {
	v := table.NewVector(metadataKinds[key].Store(), c.Rows)
	for row := range c.Rows {
		switch key {
		case rowKindKey:
			v.Texts[row] = rowKinds[t.change(row).Kind]
		case timeKey, changeTimeKey:
			v.Integers[row] = int64(t.read.Time(t.rows[row]))
		case deletedKey:
			v.Bools[row] = c.Back(row)
		case positionKey:
			if v.Texts[row] = t.change(row).Row.position; v.Texts[row] == "" {
				v.SetNull(row, c.Rows)
			}
		}
	}
	return v
}

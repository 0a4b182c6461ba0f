package postgres

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// place is how far the log was read. The server sends a transaction when it is committed, whole, and one after the other.
type place struct {
	// LSN is the end of the last transaction that was read whole.
	LSN uint64 `msgpack:"lsn"`
	// Read is how many changes of the next one were read.
	Read int64 `msgpack:"read,omitempty"`
	// Behind says that nothing was read yet, and that the snapshot's rows may still be on their way through the job.
	Behind bool `msgpack:"behind,omitempty"`
	// System is the server's own number: positions are of its log, and of no other.
	System string `msgpack:"system,omitempty"`
	// Timeline names the timeline of the primary from which the job has read; see [history].
	Timeline string `msgpack:"timeline,omitempty"`
	// Tables holds the baselines of the tables, as JSON. Checked is the xmin of the snapshot in which they were last
	// compared with the system catalogs.
	Tables  string `msgpack:"tables,omitempty"`
	Checked uint32 `msgpack:"checked,omitempty"`
	// Holding indicates that the changes counted in Read were reordered for a deferrable key; see [heldRows].
	Holding bool `msgpack:"holding,omitempty"`
	// Trimmed indicates that the snapshot has read char(n) values without their trailing spaces.
	Trimmed bool `msgpack:"trimmed,omitempty"`
	// Loads belongs to package cdc.
	Loads string `msgpack:"loads,omitempty"`
	// Temporary and Publication are set in a job without checkpoints; see [capture].
	Temporary   string `msgpack:"temporary,omitempty"`
	Publication string `msgpack:"publication,omitempty"`
}

// version returns the form in which the snapshot passes the start position to the next phase.
func (p place) version() table.Version {
	return table.Version{ID: p.System, After: table.Position{"": pglogrepl.LSN(p.LSN).String(), "tables": p.Tables,
		"checked": strconv.FormatUint(uint64(p.Checked), 10), "temporary": p.Temporary, "publication": p.Publication,
		"trimmed": strconv.FormatBool(p.Trimmed)}}
}

// startOf is the inverse of [place.version].
func startOf(v table.Version) (place, error) {
	lsn, err := pglogrepl.ParseLSN(v.After[""])
	checked, _ := strconv.ParseUint(v.After["checked"], 10, 32) // Earlier releases have stored none.
	return place{LSN: uint64(lsn), System: v.ID, Tables: v.After["tables"], Checked: uint32(checked),
		Temporary: v.After["temporary"], Publication: v.After["publication"], Trimmed: v.After["trimmed"] == "true"}, err
}

// decoder is the consumer that makes typed rows. It does no I/O.
type decoder struct {
	*pgoutput
	changelog *cdc.Changelog
	tables    []*sourceTable
	types     map[uint32]sentType
	values    *pgtype.Map
	xmin      *uint32 // the watcher's
	text      bool    // the stream has the text format
	texts     dbrow.Texts
	skip      int64  // changes of the current transaction that were read before
	position  string // the commit LSN of the transaction, once a row has needed it
	held      heldRows
	key       []byte
}

// typedRelation is the part of a relation that a decoder uses.
type typedRelation struct {
	// matched indicates that the other fields are valid.
	matched      bool
	*sourceTable // nil for tables that nobody wants
	reads        []*reading
	baseline     *tableBaseline // nil if sourceTable is
	// order holds the positions of the columns in the baseline's Order, or -1.
	order []int
	// admitted indicates that the guard has seen a change since the relation was described.
	admitted bool
	// nullSoFar holds the positions of the columns whose use is columnNull.
	nullSoFar []int
	narrow    []narrowIdentity
}

// unknown is the kind of the values outside the key in an old row that has only its key. The log says NULL.
const unknown = 0

// saveBaselines copies the baselines into the position. It must be called only between transactions, because a
// transaction is decoded from its beginning after a restart.
func (d *decoder) saveBaselines() {
	d.at.Checked = *d.xmin
	if d.guard.modified {
		d.at.Tables = encodeBaselines(d.guard.baselines)
		d.guard.modified = false
	}
}

func (d *decoder) empty() bool { return d.changelog.Empty() }

func (d *decoder) begin() {
	d.saveBaselines()
	d.skip = d.at.Read
	d.position = ""
	d.beginHolding()
}

func (d *decoder) commit() {
	d.release()
	d.at.Holding = false
	d.at.Read = 0
}

func (d *decoder) describe(r, before *relation) error {
	if before != nil && len(before.names) != len(r.names) { // Its held rows could no longer be recognised.
		d.release()
	}
	_, err := d.follows(r)
	return err
}

func (d *decoder) truncate(r *relation) error {
	if ok, err := d.follows(r); !ok {
		return err
	}
	if !r.Supervised || d.guard.skipTruncate {
		return d.guard.truncated(r)
	}
	d.release()
	r.baseline.state.Truncate()
	return nil
}

// follows reports whether the current transaction's changes of a relation concern the job.
func (d *decoder) follows(r *relation) (bool, error) {
	if !r.matched {
		if err := d.match(r); err != nil {
			return false, d.guard.fail(r.baseline, err)
		}
	}
	return r.baseline != nil && !r.baseline.state.Pending, nil
}

// match finds the table and the fields of a relation.
func (d *decoder) match(r *relation) error {
	at := slices.IndexFunc(d.guard.baselines, func(b *tableBaseline) bool { return b.OID == r.oid && !b.state.Pending })
	r.typedRelation = typedRelation{matched: at < 0}
	if at < 0 {
		return nil
	}
	b := d.guard.baselines[at]
	if seen, _ := b.window.sees(d.current); seen && uint64(d.current.commit) < b.adopted {
		return nil // The transaction is older than the baseline.
	}
	r.typedRelation = typedRelation{matched: true, sourceTable: d.tables[at], baseline: b}
	for i, c := range r.logged {
		r.names[i] = c.name
	}
	if err := d.guard.matchColumns(r); err != nil {
		return err
	}
	for i, s := range b.Sorting {
		r.order = append(r.order, slices.IndexFunc(r.logged, func(c loggedColumn) bool {
			return c.name == b.Order[i] && sortedAs(d.column(c.typ).Type) == s.Type
		}))
	}
	for i, column := range r.names {
		field := slices.IndexFunc(r.Fields, func(f dbrow.Field) bool { return f.Column == column })
		if field < 0 {
			r.reads = append(r.reads, nil)
			continue
		}
		f := r.Fields[field]
		described := d.column(r.logged[i].typ)
		read, err := r.readingOf(f, described, d.values)
		if err == nil && (r.logged[i].typ == pgtype.Float8OID || r.logged[i].typ == pgtype.NumericOID) {
			err = r.CheckPrecision(f)
		}
		if err != nil {
			return &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("column %q of table %s was changed: %w", column, quoted(r.name), err)}
		}
		if read.binary == nil && !d.text {
			return fmt.Errorf("column %q of table %s has type %s: %w", column, quoted(r.name), described.SQL, errNeedsText)
		}
		r.reads = append(r.reads, &read)
	}
	return nil
}

func (d *decoder) change(r *relation, what, form byte) error {
	ok, err := d.follows(r)
	if ok {
		return d.guard.fail(r.baseline, d.decode(r, what, form))
	}
	if from := d.guard.described; err == nil && from != nil && from.baseline != nil && r.baseline == nil {
		return d.guard.fail(from.baseline, flow.CodeSourceChanged.Wrap(
			userFailure("the publication has sent changes of table %s as changes of its parent %s", from.baseline.Name, r.title),
			dbrow.Resnapshot.Prefix("remove the parent from the publication, and ")))
	}
	return err
}

func (d *decoder) decode(r *relation, what, form byte) error {
	if d.guard.described != nil || !r.admitted {
		if err := d.guard.admit(r); err != nil {
			return err
		}
	}
	if r.whole && what != 'I' && form != 'O' {
		return flow.CodeSourceChanged.Wrap(
			userFailure("an update or a deletion of table %s was logged without the whole old row, which SQL needs to retract it", r.baseline.Name),
			dbrow.Resnapshot.Prefix("run ALTER TABLE %s REPLICA IDENTITY FULL, and ", r.baseline.Name).
				Suffix("; if the table is partitioned, first alter each partition in the same way"))
	}
	for i := range d.old {
		if form == 'K' && !r.key[i] {
			d.old[i] = value{kind: unknown}
		}
	}
	// A query for an omitted value must see the transaction.
	if !d.guard.checked && r.upsertKey != nil && slices.ContainsFunc(d.new, func(v value) bool { return v.kind == 'u' }) {
		return errUnchecked
	}
	if len(r.nullSoFar) > 0 || len(r.narrow) > 0 {
		if err := d.guard.inspect(r, what, d.old, d.new); err != nil {
			return err
		}
	}
	switch seen, certain := r.baseline.window.sees(d.current); {
	case !certain:
		return fmt.Errorf("table %s: %s", r.baseline.Name, uncertainChunk)
	case r.baseline.state.Omits(seen):
		return nil
	case r.baseline.state.Restricts(seen) && (r.lacksKey(d.old, nil) || r.lacksKey(d.new, d.old)):
		return r.baseline.keyAltered()
	}
	if d.at.Holding && r.deferrableKey != nil {
		return d.changeWithDeferrableKey(r, what, !slices.Contains(r.key, false) && (what == 'I' || form == 'O'))
	}
	d.emitChange(r, what, d.old, d.new)
	return nil
}

// emitChange emits the records of an insertion, an update or a deletion.
func (d *decoder) emitChange(r *relation, what byte, old, row []value) {
	switch what {
	case 'I':
		if _, err := d.emit(r, row, old, flow.Inserted); err != nil {
			d.reject(r, row, flow.Inserted, err)
		}
	case 'D':
		if _, err := d.emit(r, old, nil, flow.Deleted); err != nil {
			d.reject(r, old, flow.Deleted, err)
		}
	default:
		// An old half alone would delete the row, so it goes where the new one can't be read. Where the old one can't, nobody has it.
		before := false
		if len(old) > 0 {
			before, _ = d.emit(r, old, nil, flow.UpdatedFrom)
		}
		if _, err := d.emit(r, row, old, flow.UpdatedTo); err != nil {
			if before {
				d.changelog.To.Undo()
			}
			d.reject(r, row, flow.UpdatedTo, err)
		}
	}
}

// emit adds a change, unless it was read before. What an update does not say again it takes from the row as it was.
func (d *decoder) emit(r *relation, row, old []value, kind flow.ChangeKind) (added bool, err error) {
	if d.skip > 0 {
		d.skip--
		return false, nil
	}
	d.at.Read++
	if err := d.fill(r, row, old); err != nil {
		return false, err
	}
	d.changelog.To.Add(kind, d.time)
	if seen, _ := r.baseline.window.sees(d.current); r.baseline.state.Restricts(seen) {
		d.key = r.appendKey(d.key[:0], row, old)
		r.baseline.state.Restrict(seen, d.key)
	}
	return true, nil
}

// valueAt returns a value of a row, or that of the old row if the update has omitted it.
func valueAt(i int, row, old []value) value {
	if row[i].kind == 'u' && i < len(old) && old[i].kind != unknown {
		return old[i]
	}
	return row[i]
}

func (d *decoder) fill(r *relation, row, old []value) error {
	record := d.changelog.To.Next()
	p := r.In(record)
	if r.WantsPosition {
		if d.position == "" {
			d.position = d.guard.commit.String()
		}
		r.SetPosition(record, d.position)
	}
	for i, read := range r.reads {
		if read == nil {
			continue
		}
		v := valueAt(i, row, old)
		var err error
		switch v.kind {
		case 'n', 'b', 't':
			err = read.put(record, p, v.data, v.kind == 't' || read.binary == nil, &d.texts)
		case 'u':
			if r.upsertKey != nil {
				r.Unchanged(record, read.Field)
			} else if read.sent == 0 {
				err = fmt.Errorf("column %q: %w", r.names[i], errUnsent)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var errUnsent = errors.New("the WAL omits the value because it is an unchanged TOAST value; run ALTER TABLE … REPLICA IDENTITY FULL, or make the field a postgres.Maybe")

// reject hands over a row that can't be read, with its key.
func (d *decoder) reject(r *relation, row []value, kind flow.ChangeKind, err error) {
	var raw []byte
	for i, v := range row {
		if (r.key[i] || v.kind == 't') && len(raw) < operator.MaxBadRaw {
			raw = fmt.Appendf(raw, "%s=%q ", r.names[i], v.data)
		}
	}
	d.changelog.To.Refuse(operator.BadRecord{Where: fmt.Sprintf("table %s, row %s in the transaction after LSN %s", quoted(r.name), kind, pglogrepl.LSN(d.at.LSN)),
		Raw: raw[:min(len(raw), operator.MaxBadRaw)], Reason: err.Error(), Time: d.time})
}

package postgres

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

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
	return place{LSN: uint64(lsn), Behind: true, System: v.ID, Tables: v.After["tables"], Checked: uint32(checked),
		Temporary: v.After["temporary"], Publication: v.After["publication"], Trimmed: v.After["trimmed"] == "true"}, err
}

// decoder makes changes of the messages of pgoutput (PostgreSQL's docs, "Logical Replication Message Formats"). It does no I/O.
type decoder struct {
	tables   []*sourceTable
	guard    *guard
	types    map[uint32]sentType
	values   *pgtype.Map
	text     bool // the stream has the text format
	texts    dbrow.Texts
	at       place
	skip     int64 // changes of the transaction in hand that were read before
	given    int   // changes of the page, with those that were refused
	open     bool  // in a transaction
	time     flow.Time
	position string // the commit LSN of the transaction, once a row has needed it
	of       map[uint32]*relation
	old, new []value
	held     heldRows
}

// relation is a table as the log has it from some point on.
type relation struct {
	*sourceTable // nil for tables that nobody wants
	reads        []*reading
	names        []string
	key          []bool

	oid      uint32
	title    string         // the quoted name at this point of the WAL
	baseline *tableBaseline // nil if sourceTable is
	// admitted indicates that the guard has seen a change since the relation was described.
	admitted bool
	// nullSoFar holds the positions of the columns whose use is columnNull.
	nullSoFar []int
	narrow    []narrowIdentity
}

// unknown is the kind of values that a row has which is there by its key alone. The log says NULL.
const unknown = 0

// value is one of a row, as it came: 'n' for NULL, 'u' for one that was not sent, 't' for text and 'b' for the binary form.
type value struct {
	kind byte
	data []byte
}

func newDecoder(from place, tables []*sourceTable, types map[uint32]sentType, g *guard) *decoder {
	return &decoder{tables: tables, guard: g, types: types, values: pgtype.NewMap(), at: from, of: map[uint32]*relation{}}
}

var errShort = errors.New("a replication message is truncated")

// saveBaselines copies the baselines into the position. It must be called only between transactions, because a
// transaction is decoded from its beginning after a restart.
func (d *decoder) saveBaselines() {
	if d.guard.modified {
		d.at.Tables = encodeBaselines(d.guard.baselines)
		d.guard.modified = false
	}
}

// message handles one message of the log.
func (d *decoder) message(b []byte, to dbrow.To) (err error) {
	defer func() {
		if p := recover(); p != nil { // an index beyond the end
			if _, ok := p.(runtime.Error); !ok {
				panic(p) // a mistake of ours, for the task to report
			}
			err = errShort
		}
	}()
	switch b[0] {
	case 'B':
		d.open = true
		d.skip = d.at.Read
		d.position = ""
		d.beginHolding()
		d.guard.commit = pglogrepl.LSN(binary.BigEndian.Uint64(b[1:]))
		d.time = flow.Time(int64(binary.BigEndian.Uint64(b[9:])) + y2k)
	case 'C':
		d.release(to)
		d.open, d.at.Holding = false, false
		d.at.LSN = binary.BigEndian.Uint64(b[10:])
		d.at.Read = 0
		d.saveBaselines()
	case 'Y':
		d.typeMessage(b[1:])
	case 'R':
		before := d.of[binary.BigEndian.Uint32(b[1:])]
		if err := d.relation(b[1:]); err != nil {
			return err
		}
		if before != nil && len(before.names) != len(d.of[before.oid].names) { // Its held rows could no longer be recognised.
			d.release(to)
		}
	case 'I', 'U', 'D':
		r, ok := d.of[binary.BigEndian.Uint32(b[1:])]
		if !ok {
			return fmt.Errorf("the replication stream has a change of relation %d, but has not described that relation", binary.BigEndian.Uint32(b[1:]))
		}
		if d.guard.described != nil || !r.admitted {
			if err := d.guard.admit(r); err != nil {
				return err
			}
		}
		if r.sourceTable != nil {
			return d.change(r, b[0], b[5:], to)
		}
	case 'T':
		for ids := b[6:]; len(ids) > 0; ids = ids[4:] {
			if err := d.guard.truncated(d.of[binary.BigEndian.Uint32(ids)]); err != nil {
				return err
			}
		}
	}
	return nil
}

func zeroEnded(b []byte) (string, []byte) {
	n := bytes.IndexByte(b, 0)
	return string(b[:n]), b[n+1:]
}

// relation handles a Relation message, which precedes the first change of a table, and the first after it was altered.
func (d *decoder) relation(b []byte) error {
	r := &relation{oid: binary.BigEndian.Uint32(b)}
	schema, b := zeroEnded(b[4:])
	name, b := zeroEnded(b)
	r.title = quoted(pgx.Identifier{schema, name})
	types := make([]uint32, binary.BigEndian.Uint16(b[1:]))
	b = b[3:]
	for i := range types {
		key := b[0]&1 != 0
		var column string
		column, b = zeroEnded(b[1:])
		types[i] = binary.BigEndian.Uint32(b)
		b = b[8:]
		r.names, r.key = append(r.names, column), append(r.key, key)
	}
	d.of[r.oid], d.guard.described = r, r
	at := slices.IndexFunc(d.guard.baselines, func(b *tableBaseline) bool { return b.OID == r.oid })
	if at < 0 {
		return nil
	}
	r.sourceTable = d.tables[at]
	r.baseline = d.guard.baselines[at]
	if err := d.guard.matchColumns(r); err != nil {
		return err
	}
	for i, column := range r.names {
		field := slices.IndexFunc(r.Fields, func(f dbrow.Field) bool { return f.Column == column })
		if field < 0 {
			r.reads = append(r.reads, nil)
			continue
		}
		f := r.Fields[field]
		described := d.column(types[i])
		read, err := r.readingOf(f, described, d.values)
		if err == nil && (types[i] == pgtype.Float8OID || types[i] == pgtype.NumericOID) {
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

// change handles a row that was inserted, updated or deleted.
func (d *decoder) change(r *relation, what byte, b []byte, to dbrow.To) (err error) {
	d.old, d.new = d.old[:0], d.new[:0]
	form := b[0]
	if r.whole && what != 'I' && form != 'O' {
		return flow.CodeSourceChanged.Wrap(
			userFailure("an update or a deletion of table %s was logged without the whole old row, which SQL needs to retract it", r.baseline.Name),
			dbrow.Resnapshot.Prefix("run ALTER TABLE %s REPLICA IDENTITY FULL, and ", r.baseline.Name).
				Suffix("; if the table is partitioned, first alter each partition in the same way"))
	}
	if what != 'I' && form != 'N' { // how the row was: whole ('O'), or its key ('K')
		if d.old, b, err = tuple(d.old, b[1:]); err != nil {
			return err
		}
		for i := range d.old {
			if form == 'K' && i < len(r.key) && !r.key[i] {
				d.old[i] = value{kind: unknown}
			}
		}
	}
	if what != 'D' {
		if b[0] != 'N' {
			return fmt.Errorf("a change has a tuple of the unknown kind %q", b[0])
		}
		if d.new, _, err = tuple(d.new, b[1:]); err != nil {
			return err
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
	if d.at.Holding && r.deferrableKey != nil {
		return d.changeWithDeferrableKey(r, what, !slices.Contains(r.key, false) && (what == 'I' || form == 'O'), to)
	}
	d.emitChange(r, what, d.old, d.new, to)
	return nil
}

// emitChange emits the records of an insertion, an update or a deletion.
func (d *decoder) emitChange(r *relation, what byte, old, row []value, to dbrow.To) {
	switch what {
	case 'I':
		if _, err := d.emit(r, row, nil, flow.Inserted, to); err != nil {
			d.refuse(r, row, flow.Inserted, err, to)
		}
	case 'D':
		if _, err := d.emit(r, old, nil, flow.Deleted, to); err != nil {
			d.refuse(r, old, flow.Deleted, err, to)
		}
	default:
		// An old half alone would delete the row, so it goes where the new one can't be read. Where the old one can't, nobody has it.
		before := false
		if len(old) > 0 {
			before, _ = d.emit(r, old, nil, flow.UpdatedFrom, to)
		}
		if _, err := d.emit(r, row, old, flow.UpdatedTo, to); err != nil {
			if before {
				to.Undo()
			}
			d.refuse(r, row, flow.UpdatedTo, err, to)
		}
	}
}

func tuple(into []value, b []byte) ([]value, []byte, error) {
	n := int(binary.BigEndian.Uint16(b))
	b = b[2:]
	for range n {
		v := value{kind: b[0]}
		b = b[1:]
		switch v.kind {
		case 'n', 'u':
		case 't', 'b':
			size := int(binary.BigEndian.Uint32(b))
			v.data, b = b[4:4+size:4+size], b[4+size:]
		default:
			return nil, nil, fmt.Errorf("a tuple in the replication stream has a value of the unknown kind %q", v.kind)
		}
		into = append(into, v)
	}
	return into, b, nil
}

// emit adds a change, unless it was read before. What an update does not say again it takes from the row as it was.
func (d *decoder) emit(r *relation, row, old []value, kind flow.ChangeKind, to dbrow.To) (added bool, err error) {
	if d.skip > 0 {
		d.skip--
		return false, nil
	}
	d.at.Read++
	d.given++
	if err := d.fill(r, to, row, old); err != nil {
		return false, err
	}
	to.Add(kind, d.time)
	return true, nil
}

func (d *decoder) fill(r *relation, to dbrow.To, row, old []value) error {
	record := to.Next()
	p := r.In(record)
	if r.WantsPosition {
		if d.position == "" {
			d.position = d.guard.commit.String()
		}
		r.SetPosition(record, d.position)
	}
	for i, v := range row {
		if i >= len(r.reads) || r.reads[i] == nil {
			continue
		}
		read := r.reads[i]
		if v.kind == 'u' && i < len(old) && old[i].kind != 'u' && old[i].kind != unknown {
			v = old[i]
		}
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

// refuse hands over a row that can't be read, with its key.
func (d *decoder) refuse(r *relation, row []value, kind flow.ChangeKind, err error, to dbrow.To) {
	var raw []byte
	for i, v := range row {
		if i < len(r.names) && (r.key[i] || v.kind == 't') && len(raw) < operator.MaxBadRaw {
			raw = fmt.Appendf(raw, "%s=%q ", r.names[i], v.data)
		}
	}
	to.Refuse(operator.BadRecord{Where: fmt.Sprintf("table %s, row %s in the transaction after LSN %s", quoted(r.name), kind, pglogrepl.LSN(d.at.LSN)),
		Raw: raw[:min(len(raw), operator.MaxBadRaw)], Reason: err.Error(), Time: d.time})
}

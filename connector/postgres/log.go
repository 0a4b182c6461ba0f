package postgres

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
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
}

// decoder makes changes of the messages of pgoutput (PostgreSQL's docs, "Logical Replication Message Formats"). It does no I/O.
type decoder struct {
	tables   []*sourceTable
	types    map[uint32]sentType
	values   *pgtype.Map
	text     bool // the stream has the text format
	texts    dbrow.Texts
	at       place
	skip     int64 // changes of the transaction in hand that were read before
	given    int   // changes of the page, with those that were refused
	open     bool  // in a transaction
	time     flow.Time
	of       map[uint32]*relation
	old, new []value
}

// relation is a table as the log has it from some point on.
type relation struct {
	*sourceTable // nil for tables that nobody wants
	reads        []*reading
	names        []string
	key          []bool
}

// unknown is the kind of values that a row has which is there by its key alone. The log says NULL.
const unknown = 0

// value is one of a row, as it came: 'n' for NULL, 'u' for one that was not sent, 't' for text and 'b' for the binary form.
type value struct {
	kind byte
	data []byte
}

func newDecoder(from place, tables []*sourceTable, types map[uint32]sentType) *decoder {
	return &decoder{tables: tables, types: types, values: pgtype.NewMap(), at: from, of: map[uint32]*relation{}}
}

var errShort = errors.New("a replication message is truncated")

// errTruncated ends a source whose table was emptied in one stroke.
var errTruncated = errors.New("it was truncated, and the WAL does not identify the deleted rows: restart the job from scratch so that it takes a new snapshot, " +
	"or set postgres.SkipTruncate to ignore the truncation")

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
		d.open, d.skip = true, d.at.Read
		d.time = flow.Time(int64(binary.BigEndian.Uint64(b[9:])) + y2k)
	case 'C':
		d.open = false
		d.at.LSN, d.at.Read = binary.BigEndian.Uint64(b[10:]), 0
	case 'Y':
		d.typeMessage(b[1:])
	case 'R':
		return d.relation(b[1:])
	case 'I', 'U', 'D':
		r, ok := d.of[binary.BigEndian.Uint32(b[1:])]
		if !ok {
			return fmt.Errorf("the replication stream has a change of relation %d, but has not described that relation", binary.BigEndian.Uint32(b[1:]))
		}
		if r.sourceTable != nil {
			return d.change(r, b[0], b[5:], to)
		}
	case 'T':
		for ids := b[6:]; len(ids) > 0; ids = ids[4:] {
			if r := d.of[binary.BigEndian.Uint32(ids)]; r != nil && r.sourceTable != nil && !r.skipTruncate {
				return &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("table %s: %w", quoted(r.name), errTruncated)}
			}
		}
	}
	return nil
}

func zeroEnded(b []byte) (string, []byte) {
	n := bytes.IndexByte(b, 0)
	return string(b[:n]), b[n+1:]
}

// relation notes what a table is from here on: the server says it before the first change, and when it was altered.
func (d *decoder) relation(b []byte) error {
	id := binary.BigEndian.Uint32(b)
	schema, b := zeroEnded(b[4:])
	name, b := zeroEnded(b)
	r := &relation{}
	d.of[id] = r
	for _, t := range d.tables {
		if t.name[0] == schema && t.name[1] == name {
			r.sourceTable = t
		}
	}
	if r.sourceTable == nil {
		return nil
	}
	n := int(binary.BigEndian.Uint16(b[1:]))
	b = b[3:]
	missing := map[string]dbrow.Field{}
	for _, f := range r.Fields {
		missing[f.Column] = f
	}
	for range n {
		key := b[0]&1 != 0
		var column string
		column, b = zeroEnded(b[1:])
		oid := binary.BigEndian.Uint32(b)
		b = b[8:]
		r.names, r.key = append(r.names, column), append(r.key, key)
		f, wanted := missing[column]
		if !wanted {
			r.reads = append(r.reads, nil)
			continue
		}
		delete(missing, column)
		described := d.column(oid)
		read, err := readingOf(&r.Table, f, described, d.values)
		if err != nil {
			return &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("column %q of table %s was changed: %w", column, quoted(r.name), err)}
		}
		if read.binary == nil && !d.text {
			return fmt.Errorf("column %q of table %s has type %s: %w", column, quoted(r.name), described.SQL, errNeedsText)
		}
		r.reads = append(r.reads, &read)
	}
	if len(missing) > 0 && int64(d.time) >= r.Looked {
		return fmt.Errorf("%w: %s", errAltered, quoted(r.name))
	}
	for column := range missing {
		if !r.there[column] { // else it was added later than this place in the log
			return &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("column %q of table %s was dropped; remove its field from %s and restart the job, which resumes from this position",
				column, quoted(r.name), r.Row)}
		}
	}
	return nil
}

// errAltered is for tables that lack a column, and of which the source knows only how they were before. It looks at them again then.
var errAltered = errors.New("a table has lost a column since it was inspected")

// change handles a row that was inserted, updated or deleted.
func (d *decoder) change(r *relation, what byte, b []byte, to dbrow.To) (err error) {
	d.old, d.new = d.old[:0], d.new[:0]
	form := b[0]
	if r.whole && what != 'I' && form != 'O' {
		return r.notWhole()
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
	switch what {
	case 'I':
		if _, err := d.emit(r, d.new, nil, flow.Inserted, to); err != nil {
			d.refuse(r, d.new, flow.Inserted, err, to)
		}
	case 'D':
		if _, err := d.emit(r, d.old, nil, flow.Deleted, to); err != nil {
			d.refuse(r, d.old, flow.Deleted, err, to)
		}
	default:
		// An old half alone would delete the row, so it goes where the new one can't be read. Where the old one can't, nobody has it.
		before := false
		if len(d.old) > 0 {
			before, _ = d.emit(r, d.old, nil, flow.UpdatedFrom, to)
		}
		if _, err := d.emit(r, d.new, d.old, flow.UpdatedTo, to); err != nil {
			if before {
				to.Undo()
			}
			d.refuse(r, d.new, flow.UpdatedTo, err, to)
		}
	}
	return nil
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
			if read.sent == 0 {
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

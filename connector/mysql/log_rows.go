package mysql

import (
	"encoding/binary"
	"fmt"
	"slices"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// rows handles a row event.
func (d *decoder) rows(kind replication.EventType, b []byte, to dbrow.To) error {
	r := d.of[tableID(b)]
	if r == nil {
		return nil
	}
	if d.xa.current != nil || d.xa.rereading != nil {
		d.bufferXA(rowsEvent{r, kind, b})
		return nil
	}
	return d.decodeRows(r, kind, b, to)
}

// decodeRows emits the changes of a row event. The event holds the table id and flags, extra data in version 2, the
// bitmaps of the columns that are present, and the rows. An update has a before image and an after image of each row.
func (d *decoder) decodeRows(r *relation, kind replication.EventType, b []byte, to dbrow.To) error {
	b = b[8:]
	if kind >= replication.WRITE_ROWS_EVENTv2 && kind <= replication.PARTIAL_UPDATE_ROWS_EVENT {
		b = b[binary.LittleEndian.Uint16(b):]
	}
	n, _, head := gomysql.LengthEncodedInt(b)
	b = b[head:]
	var what flow.ChangeKind
	images := 1
	switch kind {
	case replication.UPDATE_ROWS_EVENTv1, replication.UPDATE_ROWS_EVENTv2, replication.PARTIAL_UPDATE_ROWS_EVENT, replication.MARIADB_UPDATE_ROWS_COMPRESSED_EVENT_V1:
		what = flow.UpdatedTo
		images = 2
	case replication.DELETE_ROWS_EVENTv1, replication.DELETE_ROWS_EVENTv2, replication.MARIADB_DELETE_ROWS_COMPRESSED_EVENT_V1:
		what = flow.Deleted
	}
	if int(n) != len(r.columns) {
		return fmt.Errorf("the binlog has rows with %d columns for table %v, but its table map declares %d", n, r.name, len(r.columns))
	}
	for range images {
		if !whole(b, int(n)) {
			return d.partialRows(r, "binlog_row_image", "FULL")
		}
		b = b[(n+7)/8:]
	}
	switch kind {
	case replication.PARTIAL_UPDATE_ROWS_EVENT:
		return d.partialRows(r, "binlog_row_value_options", "''")
	case replication.MARIADB_WRITE_ROWS_COMPRESSED_EVENT_V1, replication.MARIADB_UPDATE_ROWS_COMPRESSED_EVENT_V1, replication.MARIADB_DELETE_ROWS_COMPRESSED_EVENT_V1:
		var err error
		if b, err = decompress(b); err != nil {
			return undecodable(kind, err)
		}
	}
	if d.database != nil {
		return d.database.changes(r, what, b)
	}
	for len(b) > 0 {
		if what == flow.UpdatedTo {
			b = d.update(r, b, to)
			continue
		}
		before := b
		var err error
		var given bool
		if b, given, err = d.change(r, b, what, to); err != nil && given {
			d.refuse(r, before, what, err, to)
		}
	}
	return nil
}

// whole reports whether all of some bits are set.
func whole(bits []byte, n int) bool {
	for i := range n {
		if bits[i/8]&(1<<(i%8)) == 0 {
			return false
		}
	}
	return true
}

func partial(of name, variable, value string) error {
	return flow.CodeSourceChanged.Wrap(userFailure("a session changed table %v with a different %s than the server's, so the binlog "+
		"contains partial rows", of, variable),
		dbrow.Resnapshot.Prefix("make all sessions use %s, and ", value))
}

// update adds both halves. An old half alone would delete the row, so it goes where the new one can't be read. Where the old one can't, nobody has it.
func (d *decoder) update(r *relation, b []byte, to dbrow.To) []byte {
	b, before, bad := d.change(r, b, flow.UpdatedFrom, to)
	after := b
	b, given, err := d.change(r, b, flow.UpdatedTo, to)
	if err != nil && given {
		if before && bad == nil {
			to.Undo()
		}
		d.refuse(r, after, flow.UpdatedTo, err, to)
	}
	return b
}

// change adds one, unless it was read before: given is false then. err says why its row can't be read; it is not added then.
func (d *decoder) change(r *relation, b []byte, kind flow.ChangeKind, to dbrow.To) (rest []byte, given bool, err error) {
	if d.skip > 0 {
		d.skip--
		rest, _ = d.row(r, b, nil)
		return rest, false, nil
	}
	d.Read++
	d.given++
	if rest, err = d.row(r, b, to.Next()); err == nil {
		to.Add(kind, d.time)
	}
	return rest, true, err
}

// row reads a row into a record, or passes over it. bad is why a value can't be read.
func (d *decoder) row(r *relation, b []byte, record rowPointer) (rest []byte, bad error) {
	var row rowPointer
	if record != nil {
		row = r.In(record)
		if r.WantsPosition {
			r.SetPosition(record, d.transaction())
		}
	}
	nulls, b := b[:(len(r.columns)+7)/8], b[(len(r.columns)+7)/8:]
	for i := range r.columns {
		if nulls[i/8]&(1<<(i%8)) != 0 {
			continue // the record is empty
		}
		var err error
		b, err = r.columns[i].logged(&d.value, b)
		if record == nil || r.readings[i] == nil || bad != nil {
			continue
		}
		if err != nil {
			bad = r.Reject(record, r.readings[i].Field, d.value.text(), err)
		} else {
			bad = r.readings[i].put(record, row, &d.value, &d.texts)
		}
	}
	return b, bad
}

// refuse hands over a row that can't be read, with its key and what the program wants of it.
func (d *decoder) refuse(r *relation, b []byte, kind flow.ChangeKind, err error, to dbrow.To) {
	var raw []byte
	nulls, b := b[:(len(r.columns)+7)/8], b[(len(r.columns)+7)/8:]
	for i := range r.columns {
		c := &r.columns[i]
		if nulls[i/8]&(1<<(i%8)) != 0 {
			continue
		}
		b, _ = c.logged(&d.value, b)
		if (!c.unread || slices.Contains(r.key, uint64(i))) && len(raw) < operator.MaxBadRaw {
			raw = fmt.Appendf(raw, "%s=%q ", c.name, d.value.text())
		}
	}
	to.Refuse(operator.BadRecord{Where: fmt.Sprintf("table %v, row %s in the transaction after %v", r.name, kind, d.place),
		Raw: raw[:min(len(raw), operator.MaxBadRaw)], Reason: err.Error(), Time: d.time})
}

// partialRows handles an event that omits values, because a session had another value of a variable. A replication loads the table again.
func (d *decoder) partialRows(r *relation, variable, wanted string) error {
	if d.database == nil {
		return partial(r.name, variable, wanted)
	}
	d.database.omitted(r, fmt.Sprintf("the binlog has partial rows, because a session did not have %s = %s", variable, wanted))
	return nil
}

package mysql

import (
	"encoding/binary"
	"fmt"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/weirflow/weir/flow"
)

// rows handles a row event.
func (d *decoder) rows(kind replication.EventType, b []byte) error {
	r := d.of[tableID(b)]
	if r == nil {
		return nil
	}
	if d.xa.current != nil || d.xa.rereading != nil {
		d.bufferXA(rowsEvent{r, kind, b})
		return nil
	}
	return d.decodeRows(r, kind, b)
}

// decodeRows emits the changes of a row event. The event holds the table id and flags, extra data in version 2, the
// bitmaps of the columns that are present, and the rows. An update has a before image and an after image of each row.
func (d *decoder) decodeRows(r *relation, kind replication.EventType, b []byte) error {
	if wanted, err := d.consumer.bind(r); !wanted || err != nil {
		return err
	}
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
		for i := range r.columns {
			if !isSet(b, i) {
				return d.consumer.partial(r, "binlog_row_image", "FULL")
			}
		}
		b = b[(n+7)/8:]
	}
	switch kind {
	case replication.PARTIAL_UPDATE_ROWS_EVENT:
		return d.consumer.partial(r, "binlog_row_value_options", "''")
	case replication.MARIADB_WRITE_ROWS_COMPRESSED_EVENT_V1, replication.MARIADB_UPDATE_ROWS_COMPRESSED_EVENT_V1, replication.MARIADB_DELETE_ROWS_COMPRESSED_EVENT_V1:
		var err error
		if b, err = decompress(b); err != nil {
			return undecodable(kind, err)
		}
	}
	for len(b) > 0 {
		var old, row image
		if what != flow.Inserted {
			b = d.old.readLogged(r.columns, b)
			old = d.old
		}
		if what != flow.Deleted {
			b = d.row.readLogged(r.columns, b)
			row = d.row
		}
		if err := d.consumer.change(r, old, row); err != nil {
			return err
		}
	}
	return nil
}

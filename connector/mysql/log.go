package mysql

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"runtime"
	"slices"
	"time"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/weirflow/weir/connector/mysql/internal/ddl"
	"github.com/weirflow/weir/flow"
)

// consumer receives what a [decoder] reads about the tables that it follows. It is a [changelog] or a [databaseLog].
type consumer interface {
	// bind precedes the rows of each event, and reports whether they are wanted. It must handle the error of the relation.
	bind(r *relation) (bool, error)
	// change receives one row. old is nil for an insertion, and row for a deletion.
	change(r *relation, old, row image) error
	// partial receives an event that omits values, because a session did not have the wanted value of a variable.
	partial(r *relation, variable, wanted string) error
	// executed receives a statement that has been applied to the tracked definitions.
	executed(s ddl.Statement, result ddl.Result) error
	// settle is called between transactions.
	settle(ctx context.Context) error
}

// decoder dispatches the events of a binlog, and maintains the position.
type decoder struct {
	*source
	reached
	parser   *replication.BinlogParser
	of       map[uint64]*relation // by the log's numbers of tables, only those that are wanted
	old, row image
	skip     int64 // changes behind the place that were read before
	open     bool  // in a transaction
	time     flow.Time
	end      uint64 // of the event in hand, in its file
	sum      int    // bytes of the checksum that events have
	packed   packed // the compressed transaction in hand
	// position caches the result of transaction.
	position string

	logger *slog.Logger
	schema schema
	xa     xaState
	file   binlogFile
	purged string // MySQL's gtid_purged

	consumer consumer
	followed map[name]*sourceTable // by their canonical names
}

func newDecoder(s *source, from place) (*decoder, error) {
	r, err := newReached(from, s.about.mariadb)
	if err != nil {
		return nil, err
	}
	d := &decoder{source: s, reached: r, skip: from.Read, logger: slog.New(slog.DiscardHandler), followed: map[name]*sourceTable{}}
	d.schema.Server = s.about.dialect()
	d.forget()
	return d, nil
}

// forget is for the beginning of each file of the log. The server numbers tables anew whenever it opens them, and so there would be more and more of them.
func (d *decoder) forget() {
	d.of = map[uint64]*relation{}
	d.parser = replication.NewBinlogParser()
	flavour := gomysql.MySQLFlavor
	if d.about.mariadb {
		flavour = gomysql.MariaDBFlavor
	}
	d.parser.SetFlavor(flavour)
}

// errDamaged is for events that are not what the server has written.
var errDamaged = errors.New("a binlog event does not match its checksum: it was corrupted on the server's disk or in transit")

// asShort is the error of a read beyond the end. Any other panic is a mistake of ours, for the task to report.
func asShort(p any) error {
	if _, ok := p.(runtime.Error); !ok {
		panic(p)
	}
	return errShort
}

// caught is deferred where what is read may end too early.
func caught(err *error) {
	if p := recover(); p != nil {
		*err = asShort(p)
	}
}

// event handles one event of the log. It may be changed once inner has no more.
func (d *decoder) event(b []byte) (err error) {
	defer caught(&err)
	d.end = uint64(binary.LittleEndian.Uint32(b[13:]))
	if end := len(b) - d.sum; d.sum > 0 && replication.EventType(b[4]) != replication.FORMAT_DESCRIPTION_EVENT && crc32.ChecksumIEEE(b[:end]) != binary.LittleEndian.Uint32(b[end:]) {
		return errDamaged
	}
	return d.handle(b)
}

// inner handles the next event of a committed XA transaction or of a compressed transaction. It returns the event's
// size, or 0 if there is none.
func (d *decoder) inner() (size int, err error) {
	defer caught(&err)
	if d.xa.committing != nil {
		return d.emitXA()
	}
	b, err := d.packed.next(d.sum)
	if b == nil || err != nil {
		return 0, err
	}
	return len(b), d.handle(b)
}

// parse reads an event that is no row.
func (d *decoder) parse(b []byte) (replication.Event, error) {
	e, err := d.parser.Parse(bytes.Clone(b))
	if bad, ok := errors.AsType[*replication.EventError](err); ok {
		err = errors.New(bad.Err) // its own text has the whole event
	}
	if err != nil {
		return nil, undecodable(replication.EventType(b[4]), err)
	}
	return e.Event, nil
}

func undecodable(kind replication.EventType, err error) error {
	return fmt.Errorf("an event of type %v cannot be decoded: %w", kind, err)
}

func (d *decoder) handle(b []byte) error {
	kind := replication.EventType(b[4])
	body := b[replication.EventHeaderSize : len(b)-d.sum]
	switch kind {
	case replication.TABLE_MAP_EVENT:
		return d.table(b, body)
	case replication.WRITE_ROWS_EVENTv1, replication.UPDATE_ROWS_EVENTv1, replication.DELETE_ROWS_EVENTv1, replication.WRITE_ROWS_EVENTv2, replication.UPDATE_ROWS_EVENTv2,
		replication.DELETE_ROWS_EVENTv2, replication.PARTIAL_UPDATE_ROWS_EVENT, replication.MARIADB_WRITE_ROWS_COMPRESSED_EVENT_V1,
		replication.MARIADB_UPDATE_ROWS_COMPRESSED_EVENT_V1, replication.MARIADB_DELETE_ROWS_COMPRESSED_EVENT_V1:
		return d.rows(kind, body)
	case replication.INCIDENT_EVENT:
		return d.gap("the binlog has an incident event, which means that the server may have omitted changes")
	case replication.XA_PREPARE_LOG_EVENT:
		return d.prepareXA(body[0] != 0)
	case replication.PREVIOUS_GTIDS_EVENT, replication.MARIADB_GTID_LIST_EVENT:
		return d.verifyFile(b)
	case replication.TRANSACTION_PAYLOAD_EVENT:
		return d.packed.begin(body)
	case replication.EXECUTE_LOAD_QUERY_EVENT: // LOAD DATA as a statement: before what the others have there are 13 bytes about its file
		var e replication.QueryEvent
		if err := e.Decode(slices.Concat(body[:13], body[26:])); err != nil {
			return err
		}
		return d.query(&e)
	case replication.MARIADB_QUERY_COMPRESSED_EVENT: // The library would allocate whatever size the event claims.
		var e replication.QueryEvent
		err := e.Decode(bytes.Clone(body))
		if err == nil {
			e.Query, err = decompress(e.Query)
		}
		if err != nil {
			return undecodable(kind, err)
		}
		return d.query(&e)
	case replication.FORMAT_DESCRIPTION_EVENT:
		d.forget()
	case replication.ROTATE_EVENT, replication.QUERY_EVENT, replication.XID_EVENT,
		replication.GTID_EVENT, replication.ANONYMOUS_GTID_EVENT, replication.GTID_TAGGED_LOG_EVENT, replication.MARIADB_GTID_EVENT:
	case replication.STOP_EVENT, replication.HEARTBEAT_EVENT, replication.HEARTBEAT_LOG_EVENT_V2, replication.IGNORABLE_EVENT, replication.ROWS_QUERY_EVENT,
		replication.TRANSACTION_CONTEXT_EVENT, replication.VIEW_CHANGE_EVENT, replication.MARIADB_ANNOTATE_ROWS_EVENT,
		replication.MARIADB_BINLOG_CHECKPOINT_EVENT, replication.MARIADB_START_ENCRYPTION_EVENT,
		// These belong to statements, which come behind them.
		replication.INTVAR_EVENT, replication.RAND_EVENT, replication.USER_VAR_EVENT, replication.BEGIN_LOAD_QUERY_EVENT, replication.APPEND_BLOCK_EVENT, replication.DELETE_FILE_EVENT:
		return nil
	default:
		if binary.LittleEndian.Uint16(b[17:])&replication.LOG_EVENT_IGNORABLE_F != 0 {
			return nil
		}
		return userFailure("the binlog has an event of the unknown type %d, which may contain row changes; use a version of Weir that supports it", kind)
	}
	event, err := d.parse(b)
	if err != nil {
		return err
	}
	at := flow.Time(binary.LittleEndian.Uint32(b)) * 1e6
	switch e := event.(type) {
	case *replication.FormatDescriptionEvent:
		d.sum = 0
		if e.ChecksumAlgorithm == replication.BINLOG_CHECKSUM_ALG_CRC32 {
			d.sum = replication.BinlogChecksumLength
		}
		return d.beginFile(int64(at / 1e6))
	case *replication.RotateEvent:
		if d.file.name = string(e.NextLogName); d.File != "" && d.file.name != d.File {
			d.File = d.file.name
			d.Offset = e.Position
			d.Read = 0
		}
	case *replication.QueryEvent:
		return d.query(e)
	case *replication.XIDEvent:
		return d.commit()
	case *replication.GTIDEvent:
		d.begin(e, at, e.ImmediateCommitTime())
	case *replication.GtidTaggedLogEvent:
		d.begin(e, at, e.ImmediateCommitTime())
	case *replication.MariadbGTIDEvent:
		d.begin(e, at, time.Time{})
		d.open = !e.IsStandalone()
		if e.Flags&flagPreparedXA != 0 {
			d.beginXA()
		}
	}
	return nil
}

// flagPreparedXA marks the GTID event of an XA transaction in MariaDB (FL_PREPARED_XA in its log_event.h).
const flagPreparedXA = 64

// begin notes the id of the transaction that comes. MySQL says when it was committed to the microsecond.
func (d *decoder) begin(id replication.Event, at flow.Time, exact time.Time) {
	d.next = id
	d.time = at
	d.open = false
	d.xa.current = nil
	d.position = ""
	if !exact.IsZero() {
		d.time = flow.TimeOf(exact)
	}
}

func (d *decoder) commit() error {
	d.open = false
	d.skip = 0
	d.position = ""
	return d.through(d.end)
}

// transaction returns the GTID of the current transaction or, on a server without GTIDs, the position at which it begins.
func (d *decoder) transaction() string {
	if d.position != "" {
		return d.position
	}
	d.position = d.place.String()
	if e, ok := d.next.(gomysql.BinlogGTIDEvent); ok && d.File == "" {
		if id, err := e.GTIDNext(); err == nil {
			d.position = id.String()
		}
	}
	return d.position
}

func (d *decoder) gap(why string) error {
	return gapped(fmt.Sprintf("after %v, %s", d.now(), why))
}

func tableID(b []byte) uint64 {
	return uint64(binary.LittleEndian.Uint32(b)) | uint64(binary.LittleEndian.Uint16(b[4:]))<<32
}

// table notes what a table is from here on. The server says it before the rows of each statement, mostly the same.
func (d *decoder) table(event, body []byte) error {
	id := tableID(body)
	if r := d.of[id]; r != nil && bytes.Equal(r.said, body) {
		return nil
	}
	delete(d.of, id)
	database := body[9 : 9+int(body[8])]
	table := body[9+len(database)+1:] // behind a zero
	table = table[1 : 1+int(table[0])]
	t := d.followed[name{string(database), string(table)}]
	if t == nil && d.about.fold {
		t = d.followed[d.about.canonical(name{string(database), string(table)})]
	}
	if t == nil {
		if d.schema.HasShadows() && d.schema.Written(ddl.Name{Database: string(database), Table: string(table)}) {
			d.schema.stored = false
		}
		return nil
	}
	parsed, err := d.parse(withoutCompression(event))
	if err != nil {
		return err
	}
	e := parsed.(*replication.TableMapEvent)
	r := &relation{sourceTable: t, key: e.PrimaryKey, said: bytes.Clone(body)}
	if r.columns, err = d.columnsOf(t, e, columnTypes(event)); err != nil {
		r.err = fmt.Errorf("table %v: %w", t.name, err)
	}
	d.of[id] = r
	return nil
}

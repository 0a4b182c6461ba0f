package mysql

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/google/uuid"
)

// feed is a connection on which the server sends on and on: the rows of a table, or its log. What it sends is read from here on without the library, which
// would copy it.
type feed struct {
	*session
	prepared []byte // the id of the last statement, or nil
	in       *bufio.Reader
	used     int    // bytes of in that were returned last
	long     []byte // a packet that is larger than in
}

// atOnce is how much is taken from the network at once.
const atOnce = 128 << 10

func newFeed(c *session) *feed {
	return &feed{session: c, in: bufio.NewReaderSize(c.Conn.Conn.Conn, atOnce)}
}

// longest is the length of a packet that goes on in the next one.
const longest = 1<<24 - 1

// receive is the next packet. It may be used until the next call.
func (f *feed) receive() ([]byte, error) {
	if _, err := f.in.Discard(f.used); err != nil {
		return nil, err
	}
	f.used = 0
	if cap(f.long) > longest { // a huge one must not be paid for to the end
		f.long = nil
	}
	head, err := f.in.Peek(4)
	if err != nil {
		return nil, err
	}
	n := int(head[0]) | int(head[1])<<8 | int(head[2])<<16
	if 4+n <= f.in.Size() {
		b, err := f.in.Peek(4 + n)
		if err != nil {
			return nil, err
		}
		f.used = 4 + n
		return b[4 : 4+n : 4+n], nil
	}
	f.long = f.long[:0]
	for {
		var head [4]byte
		if _, err := io.ReadFull(f.in, head[:]); err != nil {
			return nil, err
		}
		n := int(head[0]) | int(head[1])<<8 | int(head[2])<<16
		from := len(f.long)
		f.long = append(f.long, make([]byte, n)...)
		if _, err := io.ReadFull(f.in, f.long[from:]); err != nil {
			return nil, err
		}
		if n < longest {
			return f.long, nil
		}
	}
}

// answer is a packet that is no error.
func (f *feed) answer() ([]byte, error) {
	b, err := f.receive()
	if err != nil {
		return nil, err
	}
	if len(b) == 0 {
		return nil, errShort
	}
	if b[0] == gomysql.ERR_HEADER {
		return nil, f.HandleErrorPacket(append([]byte{}, b...))
	}
	return b, nil
}

func isEnd(b []byte) bool { return len(b) > 0 && len(b) < 9 && b[0] == gomysql.EOF_HEADER }

// send begins a command.
func (f *feed) send(command byte, body []byte) error {
	f.ResetSequence()
	return f.WritePacket(append([]byte{0, 0, 0, 0, command}, body...)) // it fills in the first four
}

// query asks for rows in binary form, and gives their columns. The rows are what receive returns until isEnd.
func (f *feed) query(ctx context.Context, sql string, parameters ...parameter) ([]column, error) {
	defer f.within(ctx)()
	if f.prepared != nil { // The server limits the number of prepared statements. It does not answer this command.
		if err := f.send(gomysql.COM_STMT_CLOSE, f.prepared); err != nil {
			return nil, err
		}
	}
	if err := f.send(gomysql.COM_STMT_PREPARE, []byte(sql)); err != nil {
		return nil, err
	}
	b, err := f.answer()
	if err != nil {
		return nil, err
	}
	f.prepared = slices.Clone(b[1:5])
	// The server describes the parameters and then the columns, unless there are none.
	for _, n := range []int{len(parameters), int(binary.LittleEndian.Uint16(b[5:]))} {
		if n == 0 {
			continue
		}
		if _, err := f.columns(); err != nil {
			return nil, err
		}
	}
	execute := appendParameters(append(f.prepared, 0, 1, 0, 0, 0), parameters) // no cursor, one iteration
	if err := f.send(gomysql.COM_STMT_EXECUTE, execute); err != nil {
		return nil, err
	}
	if _, err := f.answer(); err != nil { // how many columns there are
		return nil, err
	}
	return f.columns()
}

// columns reads what the server says of columns.
func (f *feed) columns() (columns []column, err error) {
	for {
		b, err := f.answer()
		if err != nil || isEnd(b) {
			return columns, err
		}
		var field gomysql.Field
		if err := field.Parse(append([]byte{}, b...)); err != nil {
			return nil, err
		}
		columns = append(columns, resultColumn(&field))
	}
}

// beat is how often the server sends something while its log stands still, and silence how long nothing may come.
const (
	beat    = 10 * time.Second
	silence = time.Minute
)

// dump has the server send its log from a place on.
func (f *feed) dump(ctx context.Context, from *reached) error {
	statements := []string{
		"SET @master_binlog_checksum = 'NONE', @source_binlog_checksum = 'NONE'",
		fmt.Sprintf("SET @master_heartbeat_period = %d, @source_heartbeat_period = %[1]d", beat),
		// By these the server tells one reader of its log from another.
		fmt.Sprintf("SET @slave_uuid = '%s', @replica_uuid = '%[1]s'", uuid.NewString()),
		"SET SESSION net_write_timeout = 86400", // the job may take its time
	}
	if from.domains != nil {
		statements = append(statements, "SET @mariadb_slave_capability = 4", "SET @slave_connect_state = "+textOf(from.domains.String()), "SET @slave_gtid_strict_mode = 1")
	}
	if err := f.do(ctx, statements...); err != nil {
		return err
	}
	defer f.within(ctx)()
	order := binary.LittleEndian
	number := rand.Uint32() | 1<<31
	if from.set == nil {
		b := order.AppendUint32(nil, uint32(from.Offset))
		b = order.AppendUint32(order.AppendUint16(b, 0), number)
		return f.send(gomysql.COM_BINLOG_DUMP, append(b, from.File...))
	}
	b := order.AppendUint32(order.AppendUint16(nil, 0), number)
	b = order.AppendUint64(order.AppendUint32(b, 0), 4) // no file, and its beginning
	set := from.set.Encode()
	return f.send(gomysql.COM_BINLOG_DUMP_GTID, append(order.AppendUint32(b, uint32(len(set))), set...))
}

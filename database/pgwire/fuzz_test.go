package pgwire

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"reflect"
	"testing"
	"testing/iotest"
	"time"

	p "github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/table"
)

// scriptedConn is a client that sends some bytes and disconnects.
type scriptedConn struct {
	net.Conn
	in  io.Reader
	out bytes.Buffer
}

func (c *scriptedConn) Read(b []byte) (int, error)     { return c.in.Read(b) }
func (c *scriptedConn) Write(b []byte) (int, error)    { return c.out.Write(b) }
func (*scriptedConn) Close() error                     { return nil }
func (*scriptedConn) RemoteAddr() net.Addr             { return nil }
func (*scriptedConn) SetDeadline(time.Time) error      { return nil }
func (*scriptedConn) SetReadDeadline(time.Time) error  { return nil }
func (*scriptedConn) SetWriteDeadline(time.Time) error { return nil }

// FuzzMessages checks that any input gets well-formed answers, and leaves nothing behind. The connection is read-only,
// so that no statement can name a file or a host.
func FuzzMessages(f *testing.F) {
	hello := string(startup(p.ProtocolVersion30, "user", "u", "options", "-c statement_timeout=1s")) + "p\x00\x00\x00\x05\x00"
	f.Add(false, []byte(hello))
	for _, seed := range []messages{
		{query("BEGIN; DECLARE c CURSOR FOR SELECT 1"), &p.Describe{ObjectType: 'P', Name: "c"}, &p.Execute{Portal: "c", MaxRows: 1},
			&p.Close{ObjectType: 'P', Name: "c"}, &p.Sync{}},
		{&p.Parse{Query: "SELECT $1, $2", ParameterOIDs: []uint32{1700, 1007}}, &p.Describe{ObjectType: 'S'},
			&p.Bind{ParameterFormatCodes: []int16{1, 0}, Parameters: [][]byte{make([]byte, 8), []byte("{1}")}, ResultFormatCodes: []int16{1}},
			&p.Execute{MaxRows: 1}, &p.Flush{}, &p.Execute{}, &p.Sync{}, &p.Terminate{}},
		{query("COPY (SELECT 'a') TO STDOUT (FORMAT csv, HEADER)"), &p.CopyData{Data: []byte("x")}, &p.CopyFail{}},
	} {
		var input []byte
		for _, m := range seed {
			input = must(m.Encode(input))(f)
		}
		f.Add(true, input)
	}
	db := openDatabase(f)
	f.Fuzz(func(t *testing.T, started bool, input []byte) {
		if started {
			input = append([]byte(hello), input...)
		}
		s := New(Options{Server: db, Log: errorLog(t), Authenticate: func(context.Context, string, string) (bool, error) { return true, nil }})
		c := &scriptedConn{in: bytes.NewReader(input)}
		s.ServeConn(t.Context(), c)
		for out := bytes.TrimLeft(c.out.Bytes(), "N"); len(out) > 0; {
			if len(out) < 5 || int(be.Uint32(out[1:])) >= len(out) {
				t.Fatalf("the answer ends within a message: %q", out)
			}
			size := 1 + be.Uint32(out[1:])
			must(p.NewFrontend(bytes.NewReader(out[:size]), nil).Receive())(t)
			out = out[size:]
		}
		if len(s.mu.conns) != 0 || s.large.used.Load() != 0 || s.starting.Load() != 0 {
			t.Error("the connection is still counted")
		}
	})
}

// FuzzCopy checks that the way in which data is divided does not matter, and that what was read can be written and read
// again.
func FuzzCopy(f *testing.F) {
	options := []map[string]string{{}, {"format": "csv"}, {"format": "binary"}, {"format": "csv", "escape": `\`, "header": "true", "encoding": "latin1"}}
	f.Add(uint8(0), uint8(table.Decimal), []byte("1.5\ta\\n\\x41\r\n\\N\t\r\n\\.\r\n"))
	f.Add(uint8(1), uint8(table.Instant), []byte("\ufeff2026-01-02 03:04:05+01,\"a\"\"\n\"\n"))
	f.Add(uint8(1), uint8(table.Interval)+128, []byte("{1 day},\n"))
	f.Add(uint8(2), uint8(table.Decimal), []byte(binaryHeader+"\x00\x02\x00\x00\x00\x0a\x00\x01\x00\x00\x00\x00\x00\x01\x00\x07\xff\xff\xff\xff"+binaryTrailer))
	f.Add(uint8(2), uint8(table.Bool)+128, []byte(binaryHeader+"\x00\x02\x00\x00\x00\x19\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x10"+
		"\x00\x00\x00\x01\x00\x00\x00\x01\x00\x00\x00\x01\x01\x00\x00\x00\x00"))
	f.Add(uint8(3), uint8(table.Text), []byte("a,b\n\"\\\"\",\xe9\n"))
	f.Fuzz(func(t *testing.T, format, kind uint8, data []byte) {
		typ := table.Kind(kind % 128).Of()
		if typ.Kind.Store() == 0 || typ.Kind == table.Array {
			return
		} else if kind >= 128 {
			typ = table.ArrayOf(typ)
		}
		columns := []table.Column{{Name: "a", Type: typ, Optional: true}, {Name: "b", Type: table.Text.Of(), Optional: true}}
		o := must(parseCopyOptions(options[int(format)%len(options)], columns, true))(t)
		// rewrite reads the data and writes it again.
		rewrite := func(in io.Reader) (out []byte, err error) {
			r, w := newCopyReader(in, o, columns, function.TimeInput{}), newCopyWriter(o, columns, encoder{zone: time.UTC})
			if o.header {
				out = must(w.appendNames(nil))(t)
			} else if o.binary {
				out, w.prefix = []byte(w.prefix), ""
			}
			for {
				chunk, err := r.next()
				if chunk == nil {
					return out, err
				}
				for i := range chunk.Rows {
					if out, err = w.appendRow(out, chunk, i); err != nil {
						return nil, err
					}
				}
			}
		}
		first, err := rewrite(bytes.NewReader(data))
		if again, err2 := rewrite(iotest.OneByteReader(bytes.NewReader(data))); !bytes.Equal(first, again) || !reflect.DeepEqual(err, err2) {
			t.Fatalf("at once: %q, %v; byte by byte: %q, %v", first, err, again, err2)
		}
		if err != nil {
			if !errors.As(err, new(*database.Error)) {
				t.Fatalf("%v has no SQLSTATE", err)
			}
			return
		}
		// Dates before the year 1 are written but not read, and a byte order mark is dropped.
		if bytes.Contains(first, []byte(" BC")) || bytes.HasPrefix(first, []byte("\ufeff")) {
			return
		}
		if second, err := rewrite(bytes.NewReader(first)); err != nil || !bytes.Equal(first, second) {
			t.Fatalf("%q was read and written as %q, %v", first, second, err)
		}
	})
}

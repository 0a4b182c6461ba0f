package postgres

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"unsafe"

	"github.com/cockroachdb/datadriven"
	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// person is a row of the scripts' table public.people, whose columns are id int8 and name text, with note text if it is added.
type person struct {
	ID   int64
	Name string
	Note *string `pg:"note"`
	Long Maybe[string]
}

// listing prints changes, as a source's page takes them.
type listing struct {
	row  person
	said strings.Builder
	last string // all that was said before the last change
}

func (n *listing) Undo() {
	before := n.last
	n.said.Reset()
	n.said.WriteString(before)
}

func (n *listing) Next() unsafe.Pointer { n.row = person{}; return unsafe.Pointer(&n.row) }
func (n *listing) Add(kind flow.ChangeKind, t flow.Time) {
	n.last = n.said.String()
	fmt.Fprintf(&n.said, "%s id=%d name=%q", kind, n.row.ID, n.row.Name)
	if n.row.Note != nil {
		fmt.Fprintf(&n.said, " note=%q", *n.row.Note)
	}
	if n.row.Long.Sent {
		fmt.Fprintf(&n.said, " long=%q", n.row.Long.Value)
	}
	fmt.Fprintf(&n.said, " at %d\n", t)
}
func (n *listing) Refuse(rec operator.BadRecord) {
	fmt.Fprintf(&n.said, "refused: %s: %s: %s\n", rec.Where, rec.Raw, rec.Reason)
}

// logged are types as the server has them.
var logged = map[uint32]sentType{20: {"int8send", 20, "bigint"}, 25: {"textsend", 25, "text"}, 23: {"int4send", 23, "integer"}, 790: {"cash_send", 790, "money"}}

// message makes one of the log. Values are: null, unsent, a number or a text.
func message(t *testing.T, d *datadriven.TestData, f []string) []byte {
	tuple := func(b []byte, form byte, values []string) []byte {
		b = binary.BigEndian.AppendUint16(append(b, form), uint16(len(values)))
		for _, v := range values {
			switch n, err := strconv.ParseInt(v, 10, 64); {
			case v == "null":
				b = append(b, 'n')
			case v == "unsent":
				b = append(b, 'u')
			case err == nil:
				b = binary.BigEndian.AppendUint64(append(b, 'b', 0, 0, 0, 8), uint64(n))
			default:
				b = append(binary.BigEndian.AppendUint32(append(b, 'b'), uint32(len(v))), v...)
			}
		}
		return b
	}
	switch f[0] {
	case "begin":
		b := append([]byte{'B'}, make([]byte, 20)...)
		at, err := strconv.ParseInt(f[1], 10, 64)
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		binary.BigEndian.PutUint64(b[9:], uint64(at-y2k))
		return b
	case "commit":
		at, err := pglogrepl.ParseLSN(f[1])
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte{'C', 0}, 0), uint64(at)), 0)
	case "table": // table NAME IDENTITY COLUMN:TYPE[:key]...
		b := append([]byte{'R', 0, 0, 0, 7}, "public\x00"+f[1]+"\x00"+f[2]...)
		if f[1] == "others" {
			b[4] = 8
		}
		b = binary.BigEndian.AppendUint16(b, uint16(len(f)-3))
		for _, c := range f[3:] {
			parts := strings.Split(c, ":")
			key := byte(0)
			if len(parts) > 2 {
				key = 1
			}
			oid, _ := strconv.Atoi(parts[1])
			b = append(append(append(b, key), parts[0]...), 0)
			b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, uint32(oid)), math.MaxUint32)
		}
		return b
	case "others": // others MESSAGE is that message for the table others
		b := message(t, d, f[1:])
		if b[0] == 'T' {
			b[9] = 8
		} else {
			b[4] = 8
		}
		return b
	case "insert":
		return tuple([]byte{'I', 0, 0, 0, 7}, 'N', f[1:])
	case "delete": // delete FORM VALUES
		return tuple([]byte{'D', 0, 0, 0, 7}, f[1][0], f[2:])
	case "update": // update [FORM VALUES to] VALUES
		b := []byte{'U', 0, 0, 0, 7}
		for i, v := range f {
			if v == "to" {
				b = tuple(b, f[1][0], f[2:i])
				return tuple(b, 'N', f[i+1:])
			}
		}
		return tuple(b, 'N', f[1:])
	case "truncate":
		return []byte{'T', 0, 0, 0, 1, 0, 0, 0, 0, 7}
	}
	d.Fatalf(t, "unknown message %q", f[0])
	return nil
}

// peopleGuard returns the guard of the table people, which has the OID 7. Its columns note and long are new.
func peopleGuard() *guard {
	return &guard{policy: &policy{}, checked: true, baselines: []*tableBaseline{{
		state: &cdc.Table{}, OID: 7, Name: "public.people", Partitions: []partitionBaseline{{OID: 7, Written: true}},
		Columns: []columnBaseline{{Num: 1, Name: "id", Use: columnRead, Identity: true}, {Num: 2, Name: "name", Use: columnRead},
			{Num: 3, Name: "note", Use: columnRead, Pending: true}, {Num: 4, Name: "long", Use: columnRead, Pending: true}},
	}}}
}

func newDecoder(from place, tables []*sourceTable) *decoder {
	d := &decoder{pgoutput: &pgoutput{guard: peopleGuard(), at: from, of: map[uint32]*relation{}}, tables: tables, types: logged,
		changelog: &cdc.Changelog{To: &listing{}}, values: pgtype.NewMap(), xmin: new(uint32)}
	d.consumer = d
	return d
}

// TestLog runs the script testdata/log.txt: messages of the log, and what becomes of them. Rewrite it by -rewrite.
func TestLog(t *testing.T) {
	of, err := dbrow.NewTable(reflect.TypeFor[person](), "pg")
	if err != nil {
		t.Fatal(err)
	}
	tables := []*sourceTable{{name: pgx.Identifier{"public", "people"}, Table: of}}
	var l *decoder
	datadriven.RunTest(t, "testdata/log.txt", func(t *testing.T, d *datadriven.TestData) string {
		to := &listing{}
		switch d.Cmd {
		case "from":
			var at, read string
			d.ScanArgs(t, "lsn", &at)
			from, err := pglogrepl.ParseLSN(at)
			if err != nil {
				d.Fatalf(t, "%v", err)
			}
			d.MaybeScanArgs(t, "read", &read)
			n, _ := strconv.ParseInt(read, 10, 64)
			l = newDecoder(place{LSN: uint64(from), Read: n}, tables)
			return ""
		case "log":
			l.changelog.To = to
			for line := range strings.Lines(d.Input) {
				b := message(t, d, strings.Fields(line))
				if err := l.message(b); err != nil {
					fmt.Fprintf(&to.said, "error: %v\n", err)
				}
				// One that is cut off is an error, and nothing worse.
				for n := range b {
					cut := newDecoder(l.at, tables)
					cut.of = maps.Clone(l.of)
					if err := cut.message(b[:n:n]); !errors.Is(err, errShort) {
						t.Errorf("the first %d bytes of %q give the error %v", n, line, err)
					}
				}
			}
			fmt.Fprintf(&to.said, "at %s, %d read behind it\n", pglogrepl.LSN(l.at.LSN), l.at.Read)
			return to.said.String()
		}
		d.Fatalf(t, "unknown command")
		return ""
	})
}

func TestPanicOfConsumerIsNotHidden(t *testing.T) {
	d := newDecoder(place{}, nil)
	d.xmin = nil
	defer func() { _ = recover() }()
	t.Errorf("the result is %v", d.message(message(t, nil, []string{"begin", "1"})))
}

// TestSlots: which slots have all that comes behind a place, and of which people are told.
func TestSlots(t *testing.T) {
	at := place{LSN: 500, System: "7"}
	good := slot{There: true, Status: "reserved", Restart: 400, Confirmed: 500, System: "7", Now: 900}
	for want, change := range map[string]func(*slot){
		"":                       func(*slot) {},
		"was dropped":            func(s *slot) { s.There = false },
		"has removed the WAL":    func(s *slot) { s.Status = "lost" },
		"dropped and recreated":  func(s *slot) { s.Confirmed = 501 },
		"the WAL of another":     func(s *slot) { s.System = "8" },
		"restored from a backup": func(s *slot) { s.Now = 499 },
	} {
		s := good
		change(&s)
		err := s.goesOn("weir_people", at)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", s, err, want)
		}
	}
	for _, c := range []struct {
		slot
		confirmed pglogrepl.LSN
		want      string
	}{
		{slot{Restart: 1, Now: 1 << 29}, 1, ""},
		{slot{Restart: 1, Now: 3 << 30}, 1, "retains 3.2 GB of WAL on the server's disk: the job has not yet committed"},
		{slot{Restart: 1, Now: 3 << 30}, 3 << 30, "a long-running transaction on the server"},
		{slot{Restart: 1, Now: 1 << 29, Status: "unreserved"}, 1, "is about to remove this WAL"},
		{slot{Restart: 100, Now: 50}, 50, ""},
	} {
		if got := c.warning("s", c.confirmed); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: %q, want %q", c.slot, got, c.want)
		}
	}
}

func TestServersAreRefused(t *testing.T) {
	for _, c := range []struct {
		version int
		level   string
		want    string
	}{{170005, "logical", ""}, {170005, "replica", "ALTER SYSTEM SET wal_level = logical"}, {130010, "logical", "PostgreSQL 13"}} {
		if err := checkServer(c.version, c.level); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// FuzzLog: whatever comes from the network is a message or an error.
func FuzzLog(f *testing.F) {
	of, err := dbrow.NewTable(reflect.TypeFor[person](), "pg")
	if err != nil {
		f.Fatal(err)
	}
	tables := []*sourceTable{{name: pgx.Identifier{"public", "people"}, Table: of}}
	table := append([]byte{'R', 0, 0, 0, 7}, "public\x00people\x00f\x00\x02\x01id\x00\x00\x00\x00\x14\xff\xff\xff\xff\x00name\x00\x00\x00\x00\x19\xff\xff\xff\xff"...)
	f.Add([]byte("I\x00\x00\x00\x07N\x00\x02b\x00\x00\x00\x08\x00\x00\x00\x00\x00\x00\x00\x01t\x00\x00\x00\x01x"))
	f.Add([]byte("U\x00\x00\x00\x07K\x00\x02n\x00\x00\x02un"))
	f.Add([]byte("I\x00\x00\x00\x07N\x00\x02b\x00\x00\x00\x01\x00n"))
	f.Add([]byte("I\x00\x00\x00\x07N\x00\x01n"))
	f.Add(table)
	f.Fuzz(func(_ *testing.T, b []byte) {
		l := newDecoder(place{}, tables)
		_ = l.message(table)
		if len(b) > 0 {
			_ = l.message(b)
		}
	})
}

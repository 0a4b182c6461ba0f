package mysql

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/klauspost/compress/zstd"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// recorded is a row of the table of that name, in the events that TestRecord has written.
type recorded struct {
	ID    int
	Name  *string
	State string
	Price float64
	At    time.Time
	Data  string
}

// listing prints changes, as a source's page takes them.
type listing struct {
	row  recorded
	said []string
}

func (n *listing) Next() unsafe.Pointer { n.row = recorded{}; return unsafe.Pointer(&n.row) }
func (n *listing) Add(kind flow.ChangeKind, _ flow.Time) {
	name := "NULL"
	if n.row.Name != nil {
		name = *n.row.Name
	}
	n.said = append(n.said, fmt.Sprint(kind, " ", n.row.ID, " ", name, " ", n.row.State, " ", n.row.Price, " ", n.row.At.Format(time.RFC3339Nano), " ", n.row.Data))
}
func (n *listing) Undo()                         { n.said = n.said[:len(n.said)-1] }
func (n *listing) Refuse(rec operator.BadRecord) { n.said = append(n.said, "refused: "+rec.Reason) }

func recordings(t testing.TB) map[string][][]byte {
	t.Helper()
	all := map[string][][]byte{}
	for _, kind := range []string{"mysql", "mariadb"} {
		text, err := os.ReadFile(filepath.Join("testdata", kind+".hex"))
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.FieldsSeq(string(text)) {
			b, err := hex.DecodeString(line)
			if err != nil {
				t.Fatal(err)
			}
			all[kind] = append(all[kind], b)
		}
	}
	all["mysql, compressed"] = compressed(t, all["mysql"])
	return all
}

// compressed has the events of each transaction in one, as MySQL does with binlog_transaction_compression.
func compressed(t testing.TB, events [][]byte) (all [][]byte) {
	t.Helper()
	z, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	var inner []byte
	for _, b := range events {
		end := len(b) - 4
		if inner == nil && !bytes.HasSuffix(b[:end], []byte("BEGIN")) {
			all = append(all, b)
			continue
		}
		inner = append(inner, b[:end]...)
		binary.LittleEndian.PutUint32(inner[len(inner)-end+9:], uint32(end))
		if b[4] == byte(replication.XID_EVENT) {
			all = append(all, made(b, replication.TRANSACTION_PAYLOAD_EVENT, 0, []byte{3, 3, 0xfc, 1, 1, 2, 1, 0, 0}, z.EncodeAll(inner, nil)))
			inner = nil
		}
	}
	return all
}

// made is an event with the header of another one.
func made(like []byte, kind replication.EventType, flags byte, body ...[]byte) []byte {
	b := slices.Concat(like[:replication.EventHeaderSize], slices.Concat(body...))
	b[4], b[17] = byte(kind), flags
	return sealed(b)
}

// sealed is an event with its length and its checksum.
func sealed(b []byte) []byte {
	b = slices.Clone(b)
	if len(b) >= 13 {
		binary.LittleEndian.PutUint32(b[9:], uint32(len(b)+4))
	}
	return binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

// handle reads an event and those in it, and calls then behind each.
func handle(d *decoder, b []byte, to dbrow.To, then func()) error {
	l := d.consumer.(*changelog)
	l.decoder = d // It may be a copy.
	l.to.To = to
	err := d.event(slices.Clone(b))
	for n := 1; err == nil && n > 0; {
		then()
		n, err = d.inner()
	}
	return err
}

func recordedDecoder(t testing.TB, kind string, from place) *decoder {
	t.Helper()
	of, err := dbrow.NewTable(reflect.TypeFor[recorded](), "mysql")
	if err != nil {
		t.Fatal(err)
	}
	s := &source{skipTruncate: true, tables: []*sourceTable{{name: name{"weir", "recorded"}, Table: of, state: &cdc.Table{}}}}
	s.about = about{mariadb: kind == "mariadb", ids: true, now: 1 << 62, collations: map[uint64]string{8: "latin1", 45: "utf8mb4", 46: "utf8mb4", 255: "utf8mb4"}}
	latin1 := &codeTable{}
	for b := range uint32(256) {
		latin1.add(b, rune(b))
	}
	s.server = &server{}
	s.charsets.tables.Store("latin1", latin1.charset())
	d, err := newDecoder(s, from)
	if err != nil {
		t.Fatal(err)
	}
	d.consumer = &changelog{binlogReader: binlogReader{decoder: d}, to: &cdc.Changelog{To: &listing{}}}
	s.tables[0].restore(nil)
	d.follow(s.tables[0])
	return d
}

var wantRecorded = []string{
	`inserted 1 Käse new 12.5 2026-01-02T03:04:05.678Z {"a": [1, 2.5]}`,
	`inserted 2 NULL  0 0001-01-01T00:00:00Z `,
	`updated from 1 Käse new 12.5 2026-01-02T03:04:05.678Z {"a": [1, 2.5]}`,
	`updated to 11 Käse new -12.5 2026-01-02T03:04:05.678Z {"a": [1, 2.5]}`,
	`updated from 2 NULL  0 0001-01-01T00:00:00Z `,
	`updated to 12 NULL  0 0001-01-01T00:00:00Z `,
	`deleted 12 NULL  0 0001-01-01T00:00:00Z `,
	`inserted 3 x  0 0001-01-01T00:00:00Z `,
}

// TestRecorded reads what servers have sent, and goes on from each place on the way.
func TestRecorded(t *testing.T) {
	for kind, events := range recordings(t) {
		to := &listing{}
		d := recordedDecoder(t, kind, place{})
		type stop struct {
			place
			said, event int
		}
		var stops []stop
		begins, before := 0, "" // the event with which the transaction in hand begins, and what was read before it
		for i, b := range events {
			err := handle(d, b, to, func() {
				at := d.now()
				if at.GTID != before {
					begins, before = i+1, at.GTID
				}
				stops = append(stops, stop{at, len(to.said), begins})
			})
			if err != nil {
				t.Fatalf("%s: event %d: %v", kind, i, err)
			}
		}
		if !slices.Equal(to.said, wantRecorded) {
			t.Errorf("%s: got %q\nwant %q", kind, to.said, wantRecorded)
		}
		for _, s := range stops {
			rest := &listing{}
			d := recordedDecoder(t, kind, s.place)
			for i, b := range events {
				if i > 2 && i < s.event { // what the server sends first says how to read the rest
					continue
				}
				if err := handle(d, b, rest, func() {}); err != nil {
					t.Fatalf("%s from %v on: event %d: %v", kind, s.place, i, err)
				}
			}
			if got := slices.Concat(to.said[:s.said], rest.said); s.event > 2 && !slices.Equal(got, wantRecorded) {
				t.Errorf("%s from %v on: %q", kind, s.place, got)
			}
		}
	}
}

// TestCutOff: an event that ends too early is an error, and nothing worse.
func TestCutOff(t *testing.T) {
	for kind, events := range recordings(t) {
		d := recordedDecoder(t, kind, place{})
		for i, b := range events {
			for n := 1; n < len(b) && i > 2; n++ {
				cut := *d
				cut.of, cut.packed = maps.Clone(d.of), packed{}
				_ = handle(&cut, sealed(b[:n]), &listing{}, func() {})
			}
			if err := handle(d, b, &listing{}, func() {}); err != nil {
				t.Fatalf("%s: event %d: %v", kind, i, err)
			}
		}
	}
}

// TestStrangeEvents: what can't be read for certain is an error, which does not show what is in the event.
func TestStrangeEvents(t *testing.T) {
	events := recordings(t)["mysql"]
	begin := events[9]
	head, rest := begin[19:32], begin[32:len(begin)-len("BEGIN")-4] // what is before a statement
	damaged := slices.Clone(events[10])
	damaged[30]++
	until := func(n int) *decoder {
		d := recordedDecoder(t, "mysql", place{})
		for _, b := range events[:n] {
			if err := d.event(slices.Clone(b)); err != nil {
				t.Fatal(err)
			}
		}
		return d
	}
	for want, b := range map[string][]byte{
		"binlog_format = STATEMENT": made(begin, replication.EXECUTE_LOAD_QUERY_EVENT, 0, head, make([]byte, 13), rest, []byte("LOAD DATA INFILE 'x' INTO TABLE recorded")),
		"unknown type 250":          made(begin, 250, 0, head),
		"":                          made(begin, 250, byte(replication.LOG_EVENT_IGNORABLE_F), head),
		"cannot be decoded":         made(begin, replication.MARIADB_QUERY_COMPRESSED_EVENT, 0, head, rest, []byte("a secret")),
		"checksum":                  damaged,
	} {
		if err := until(10).event(b); (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret")) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	// A transaction that was rolled back has an id, too, and is not to be sent again for ever.
	for sql, ends := range map[string]bool{"ROLLBACK": true, "ROLLBACK TO `x`": false} {
		d := until(10)
		before := d.now().GTID
		if err := d.event(made(begin, replication.QUERY_EVENT, 0, head, rest, []byte(sql))); err != nil || (d.now().GTID != before) != ends {
			t.Errorf("%s: %v, and from %s to %s", sql, err, before, d.now().GTID)
		}
	}
	// What is known of tables is not kept for longer than a file.
	d := until(11)
	if err := d.event(slices.Clone(events[1])); err != nil || len(d.of) > 0 {
		t.Errorf("%v, %d tables", err, len(d.of))
	}
}

// FuzzLog: whatever comes from the network is an event or an error.
func FuzzLog(f *testing.F) {
	all := recordings(f)
	for _, events := range all {
		for _, b := range events {
			f.Add(b)
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		d := recordedDecoder(t, "mysql", place{})
		for _, e := range all["mysql"][:8] {
			_ = d.event(slices.Clone(e))
		}
		_ = handle(d, sealed(b), &listing{}, func() {})
	})
}

// TestPlaces: what is kept of a place goes on from there.
func TestPlaces(t *testing.T) {
	for _, p := range []place{{GTID: "0-1-7,3-1-9", Server: "mariadb 1", Behind: true}, {File: "log.000004", Offset: 1 << 33, Server: "mysql x", Behind: true, Time: 9, Schema: "{}"}} {
		if got, err := placeOf(p.version()); err != nil || !reflect.DeepEqual(got, p) {
			t.Errorf("got %+v, %v, want %+v", got, err, p)
		}
	}
	a := about{ids: true, server: "mysql x", settings: map[string]string{"log_bin": "ON", "binlog_format": "ROW", "binlog_row_image": "FULL", "binlog_row_metadata": "FULL"}}
	for want, p := range map[string]place{"": {GTID: "x", Server: "mysql y"}, "another server": {File: "log.1", Server: "mysql y"}, "the binlog of mariadb": {GTID: "0-1-7", Server: "mariadb 1"}} {
		if err := a.goesOn(p); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", p, err, want)
		}
	}
	a.ids = false
	if err := a.goesOn(place{GTID: "x", Server: "mysql y"}); err == nil || !strings.Contains(err.Error(), "gtid_mode") {
		t.Error(err)
	}
}

// TestForm holds fast how positions are kept; see docs/format/mysql.md.
func TestForm(t *testing.T) {
	s := connector.Split[place]{ID: "log", At: place{GTID: "0-1-7", File: "f", Offset: 4, Read: 2, Behind: true, Server: "mariadb 1"}}.Encode()
	var kept map[string]any
	if err := msgpack.Unmarshal(s.Data, &kept); err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(kept), "map[at:map[behind:true file:f gtid:0-1-7 offset:4 read:2 server:mariadb 1]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	s = connector.Split[place]{ID: "log", At: place{Time: 9, Loads: "{}", Schema: "{}", Prepared: []preparedXA{{"x'61',x'',1", "0-1-6", "f", 4}}}}.Encode()
	if err := msgpack.Unmarshal(s.Data, &kept); err != nil {
		t.Fatal(err)
	}
	want := "map[at:map[loads:{} prepared:[map[file:f gtid:0-1-6 offset:4 xid:x'61',x'',1]] schema:{} server: time:9]]"
	if got := fmt.Sprint(kept); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	const marks = " (name varchar(500) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin PRIMARY KEY, mark varchar(255) NOT NULL, written timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP ON UPDATE CURRENT_TIMESTAMP)"
	if epochColumns != marks {
		t.Errorf("the table of marks is now %s; older ones have %s", epochColumns, marks)
	}
}

package export

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/connector/stream"
	"github.com/weirflow/weir/internal/node/sqljob/local"
	"github.com/weirflow/weir/internal/test/kit/streamtest"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/table"
)

// rig has the stream s, whose rounds the test runs itself.
type rig struct {
	*streamtest.Server
	t      *testing.T
	dir    string
	stream streamlog.Stream
	x      *export
}

func start(t *testing.T, policy string) *rig {
	r := &rig{Server: streamtest.Start(t), t: t, dir: filepath.Join(t.TempDir(), "table")}
	var err error
	r.stream, err = r.Log().Create(t.Context(), streamlog.Stream{Name: "s", Partitions: 2,
		Config: streamlog.Config{streamlog.IcebergLocation: r.dir, streamlog.IcebergInterval: "1000", "cleanup.policy": policy}}, false)
	r.must(err)
	r.x = r.exporter()
	return r
}

func (r *rig) exporter() *export {
	x := &export{Exporter: &Exporter{log: r.Log(), registry: r.Registry()}, stream: r.stream, logger: slog.New(slog.DiscardHandler), expireAfter: time.Hour}
	r.t.Cleanup(x.close)
	return x
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) fails(err error, text string) {
	r.t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		r.t.Fatalf("got %v, want an error with %q", err, text)
	}
}

func (r *rig) round() error {
	_, err := r.x.round(r.t.Context())
	if err != nil {
		r.x.close()
	}
	return err
}

// register returns the header of the values with a schema.
func (r *rig) register(typ sr.SchemaType, schema string) string {
	r.t.Helper()
	client, err := sr.NewClient(sr.URLs(r.URL + streams.SchemaRegistryPath))
	r.must(err)
	r.must(client.SetCompatibility(r.t.Context(), sr.SetCompatibility{Level: sr.CompatNone})[0].Err)
	id, err := client.RegisterSchema(r.t.Context(), "s-value", sr.Schema{Schema: schema, Type: typ}, -1, -1)
	r.must(err)
	return string(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)))
}

func (r *rig) avro(fields string) string {
	return r.register(sr.TypeAvro, `{"type":"record","name":"r","fields":[`+fields+`]}`)
}

func long(n int) string   { return string(binary.AppendVarint(nil, int64(n))) }
func str(s string) string { return long(len(s)) + s }

// write appends a record. The empty value is a tombstone.
func (r *rig) write(partition int32, key, value string) {
	r.t.Helper()
	record := batch.Record{Key: []byte(key), Timestamp: 1000 * int64(len(key)), Headers: batch.Headers(nil).With("h", []byte(key))}
	if value != "" {
		record.Value = []byte(value)
	}
	_, err := r.Log().AppendRecords(r.t.Context(), r.stream, map[int32][]batch.Record{partition: {record}})
	r.must(err)
}

// dropExported deletes all records of the log.
func (r *rig) dropExported() error {
	ends := map[streamlog.Partition]int64{}
	for i := range r.stream.Partitions {
		p := streamlog.Partition{Stream: "s", Index: i}
		offsets, _ := r.Log().Range(p)
		ends[p] = offsets.End
	}
	return r.Log().DeleteRecords(r.t.Context(), ends)
}

func (r *rig) relocate() {
	r.dir += "2"
	r.must(r.Log().Alter(r.t.Context(), "s", false, func(st *streamlog.Stream) error {
		st.Config[streamlog.IcebergLocation] = r.dir
		r.stream = *st
		return nil
	}))
	r.x = r.exporter()
}

type output struct {
	columns []table.Column
	rows    []string
}

func (o *output) Begin(columns []table.Column) error { o.columns = columns; return nil }
func (o *output) End() error                         { return nil }

func (o *output) Rows(c *table.Chunk) error {
	for row := range c.Rows {
		var cells []string
		for i, column := range o.columns {
			cells = append(cells, "-")
			if !c.Columns[i].Null(row) {
				cells[i] = c.Columns[i].Text(column.Type, row)
			}
		}
		o.rows = append(o.rows, strings.Join(cells, "|"))
	}
	return nil
}

const batchMode = "SET 'execution.runtime-mode' = 'batch';"

// query returns sorted rows. The table lake is the Iceberg table.
func (r *rig) query(text string) (string, error) {
	connection := func() (stream.Connection, error) { return stream.Connection{Address: r.URL}, nil }
	s := &session.Session{Options: session.Options{Runner: local.Runner{}, Parallelism: 2,
		Drivers: []connector.Driver{stream.Driver(connection), stream.UpsertDriver(connection), iceberg.Driver()}}}
	statements, err := session.Parse(fmt.Sprintf("CREATE TABLE lake WITH (connector = 'iceberg', path = '%s'); %s", r.dir, text))
	r.must(err)
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	var o output
	err = s.RunScript(ctx, statements, func() session.Output { return &o })
	slices.Sort(o.rows)
	return strings.Join(o.rows, " "), err
}

func (r *rig) expect(query, want string) {
	r.t.Helper()
	if got, err := r.query(query); err != nil || got != want {
		r.t.Errorf("%s\n got %s, %v\nwant %s", query, got, err, want)
	}
}

func TestHistoryAndTailAreOneTable(t *testing.T) {
	r := start(t, "delete")
	v1 := r.avro(`{"name":"n","type":"int"},{"name":"City","type":"string"}`)
	r.must(r.round())
	r.write(0, "a", v1+long(1)+str("Oslo"))
	r.write(1, "bb", v1+long(2)+str("Rome"))
	r.write(1, "bb", "")
	r.expect(batchMode+"SELECT n, city FROM s", "1|Oslo 2|Rome")
	r.fails(r.dropExported(), "has been exported only up to offset 0")
	r.must(r.round())
	r.must(r.dropExported())

	v2 := r.avro(`{"name":"n","type":"long"},{"name":"City","type":"string"},{"name":"tip","type":"long","default":7}`)
	r.write(0, "ccc", v2+long(1<<40)+str("Oslo")+long(5))
	r.write(0, "dddd", v1+long(4)+str("Bern"))
	for range 2 { // before and after the export of the new schema
		r.expect(batchMode+"SELECT n, city, tip, _partition, _offset FROM s", "1099511627776|Oslo|5|0|1 1|Oslo|-|0|0 2|Rome|-|1|0 4|Bern|-|0|2")
		r.expect(batchMode+"SELECT count(*), sum(n) FROM s WHERE city = 'Oslo' AND tip IS NULL", "1|1")
		r.expect(batchMode+"SELECT n FROM s WHERE tip > 0", "1099511627776")
		r.expect(batchMode+"SELECT n FROM s WHERE _timestamp BETWEEN '1970-01-01 00:00:02Z' AND '1970-01-01 00:00:03Z'", "1099511627776 2")
		r.expect(`CREATE TABLE d WITH (connector = 'stream', stream = 's', format = 'avro-confluent', 'scan.history' = 'true',
			'scan.bounded.mode' = 'latest-offset'); SELECT tip FROM d`, "- - - 5")
		r.expect("SELECT city FROM s LIMIT 4", "Bern Oslo Oslo Rome")
		r.must(r.round())
	}
	r.expect(`SELECT n, tip, _key, _headers FROM lake WHERE n < 3`, `1|-|\x61|{"h":"a"} 2|-|\x6262|{"h":"bb"}`)
	r.expect(batchMode+"SELECT n FROM s /*+ OPTIONS('scan.history' = 'false') */", "1099511627776 4")
	r.expect(batchMode+"CREATE TABLE t (late AS n + 1) LIKE s; SELECT max(late) FROM t WHERE n < 5", "5")
	r.expect(batchMode+"INSERT INTO s VALUES (9, 'Graz', 1); SELECT city FROM s WHERE n = 9", "Graz")
	_, err := r.query("SELECT * FROM s /*+ OPTIONS('scan.startup.ago' = '1h') */")
	r.fails(err, "whole history")
	_, err = r.query("SELECT * FROM misspelt")
	r.fails(err, "misspelt")
}

// TestTypesEqualTheLog compares the two paths for each type of schema.
func TestTypesEqualTheLog(t *testing.T) {
	for name, c := range map[string]struct {
		typ                 sr.SchemaType
		schema, value, more string
	}{
		"avro": {sr.TypeAvro, `{"type":"record","name":"r","fields":[{"name":"b","type":"boolean"},{"name":"f","type":"float"},
			{"name":"small","type":{"type":"bytes","logicalType":"decimal","precision":6,"scale":2}},
			{"name":"large","type":{"type":"bytes","logicalType":"decimal","precision":30,"scale":4}},
			{"name":"d","type":{"type":"int","logicalType":"date"}},{"name":"t","type":{"type":"int","logicalType":"time-millis"}},
			{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"u","type":{"type":"string","logicalType":"uuid"}},
			{"name":"raw","type":"bytes"},{"name":"tags","type":{"type":"array","items":"string"}},{"name":"m","type":{"type":"map","values":"long"}},
			{"name":"inner","type":{"type":"record","name":"i","fields":[{"name":"x","type":["null","long"]}]}}]}`,
			"\x01\x00\x00\xc0\x3f" + str("\xfb\x2e") + str("\xff\x00\x01") + long(20000) + long(1500) + long(-5) + str("123e4567-e89b-12d3-a456-426614174000") +
				str("\xff\x00") + long(2) + str(`a"b`) + str("c,d") + long(0) + long(1) + str("k") + long(3) + long(0) + long(1) + long(8),
			`SELECT tags[2], m['k'], "inner".x FROM s WHERE b AND 'c,d' = ANY (tags) AND small < 0`},
		"protobuf": {sr.TypeProtobuf, `syntax = "proto3"; message M { int32 n = 1; repeated string tags = 2; I i = 3; message I { double x = 1; } }`,
			"\x00\x08\x07\x12\x01a\x1a\x00", "SELECT i.x FROM s WHERE tags[1] = 'a'"},
		"json": {sr.TypeJSON, `{"type":"object","properties":{"n":{"type":"integer"},"x":{"type":"number"},"any":{},"l":{"type":"array","items":{"type":"integer"}}}}`,
			`{"n":1,"x":0.1,"any":[{"a":null}],"l":[1,null]}`, "SELECT l[1] FROM s WHERE n = 1"},
	} {
		t.Run(name, func(t *testing.T) {
			r := start(t, "delete")
			r.must(r.round())
			r.write(0, "k", r.register(c.typ, c.schema)+c.value)
			queries, want := []string{"SELECT * FROM s", c.more}, map[string]string{}
			for _, q := range queries {
				var err error
				if want[q], err = r.query(batchMode + q); err != nil || want[q] == "" {
					t.Fatalf("%s: %q, %v", q, want[q], err)
				}
			}
			r.must(r.round())
			r.must(r.dropExported())
			for _, q := range queries {
				r.expect(batchMode+q, want[q])
			}
		})
	}
}

func TestUndecodableRecordsAreKept(t *testing.T) {
	r := start(t, "delete")
	r.write(0, "k", "plain")
	r.must(r.round())
	_, err := r.query("SELECT * FROM s")
	r.fails(err, `register one under the subject "s-value"`)
	v := r.avro(`{"name":"n","type":"int"}`)
	for _, value := range []string{v + long(1), v + long(2) + "rest", v + long(3), "\x00\x00\x00\x01\x00x"} {
		r.write(0, "k", value)
	}
	r.must(r.round())
	r.must(r.dropExported())
	r.expect("SELECT _offset, n, length(_value), left(_error, 14) FROM lake", "0|-|5|- 1|1|-|- 2|-|10|4 bytes follow 3|3|-|- 4|-|6|the registry h")
	_, err = r.query(batchMode + "SELECT n FROM s WHERE n = 3")
	r.fails(err, "offset ")
	r.expect(batchMode+"SELECT n, _offset FROM s /*+ OPTIONS('bad-records' = 'skip') */", "1|1 3|3")
}

func TestRecordsExportedBeforeTheirSchema(t *testing.T) {
	r := start(t, "delete")
	const header = "\x00\x00\x00\x00\x01"
	r.write(1, "k", header+long(1))
	r.write(1, "kk", header+long(2))
	r.must(r.round())
	r.write(0, "kkk", r.avro(`{"name":"n","type":"int"}`)+long(3))
	r.must(r.round())
	r.must(r.dropExported())
	r.expect(batchMode+"SELECT _offset, n, length(_key) FROM s WHERE n > 1", "0|3|3 1|2|2")
	r.expect(batchMode+"SELECT count(*) FROM s WHERE _partition = 1", "2")
}

func TestProtobufMessages(t *testing.T) {
	const second, customer = "\x02\x02", `syntax = "proto3"; message Customer { int32 id = 1; string name = 2; } `
	r := start(t, "delete")
	r.write(0, "k", r.register(sr.TypeProtobuf, customer+`message Order { int32 qty = 1; Customer by = 2; }`)+second+"\x08\x05")
	r.must(r.round())
	r.must(r.dropExported())
	r.expect(batchMode+"INSERT INTO s (qty) VALUES (6); SELECT qty FROM s", "5 6")

	r.write(0, "k", r.register(sr.TypeProtobuf, customer+`message Order { int32 qty = 1; string item = 3; }`)+second+"\x08\x07\x1a\x01p")
	r.must(r.round())
	r.must(r.dropExported())
	_, err := r.query("SELECT * FROM s")
	r.fails(err, "independent messages")
	r.expect(`CREATE TABLE o WITH (connector = 'stream', stream = 's', format = 'protobuf-confluent', 'protobuf-confluent.message' = 'Order',
		'scan.history' = 'true', 'scan.bounded.mode' = 'latest-offset'); SELECT * FROM o`, "5|- 6|- 7|p")

	// Two messages with the same fields are told apart, in the history and in the log.
	id := r.register(sr.TypeProtobuf, customer+`message Order { int32 qty = 1; string item = 3; } message Refund { int32 qty = 1; }`)
	r.write(0, "k", id+second+"\x08\x08")
	r.write(0, "k", id+"\x02\x04\x08\x09")
	const orders = `CREATE TABLE o WITH (connector = 'stream', stream = 's', format = 'protobuf-confluent', 'protobuf-confluent.message' = 'Order',
		'scan.history' = 'true', 'scan.bounded.mode' = 'latest-offset', 'bad-records' = '%s'); SELECT qty FROM o`
	for range 2 {
		r.expect(fmt.Sprintf(orders, "skip"), "5 6 7 8")
		_, err = r.query(fmt.Sprintf(orders, "fail"))
		r.fails(err, "is not the table's message Order")
		r.must(r.round())
		r.must(r.dropExported())
	}
}

// TestTableByKey has random updates and deletions, and replaces the exporter now and then.
func TestTableByKey(t *testing.T) {
	r := start(t, "compact")
	v, random, model := r.avro(`{"name":"n","type":"int"}`), rand.New(rand.NewPCG(1, 2)), map[string]int{}
	for round := range 60 {
		for i := range 1 + random.IntN(max(100-20*round, 6)) {
			k := random.IntN(80)
			key, value := fmt.Sprint(k), ""
			delete(model, key)
			if random.IntN(4) > 0 {
				model[key], value = 1000*round+i, v+long(1000*round+i)
			}
			r.write(int32(k%2), key, value)
		}
		r.must(r.round())
		if random.IntN(5) == 0 {
			r.x.close()
		}
		var want []string
		for key, n := range model {
			want = append(want, fmt.Sprintf("%s|%d", key, n))
		}
		slices.Sort(want)
		if round%6 == 5 {
			r.expect("SELECT convert_from(_key, 'UTF8'), n FROM lake", strings.Join(want, " "))
		}
	}
	inTable, err := r.query("SELECT count(*), sum(n) FROM lake")
	r.must(err)
	r.expect(batchMode+"SELECT count(*), sum(n) FROM s", inTable)
	err = r.Log().Alter(t.Context(), "s", false, func(st *streamlog.Stream) error { st.Config["cleanup.policy"] = "delete"; return nil })
	r.fails(err, "together with cleanup.policy")
}

// TestFormerLeaderAddsNothing has two exporters that begin at the same snapshot.
func TestFormerLeaderAddsNothing(t *testing.T) {
	r := start(t, "delete")
	former := r.exporter()
	_, err := former.round(t.Context())
	r.must(err)
	r.write(0, "k", "a")
	r.must(r.round())
	r.write(0, "k", "b")
	if _, err := former.round(t.Context()); !errors.Is(err, iceberg.ErrConflict) {
		t.Fatalf("the former leader got %v", err)
	}
	former.close()
	r.must(r.round())
	r.expect("SELECT _offset FROM lake", "0 1")
}

func TestTableThatCannotContinue(t *testing.T) {
	t.Run("illegal type change", func(t *testing.T) {
		r := start(t, "delete")
		r.write(0, "k", r.avro(`{"name":"n","type":"int"}`)+long(1))
		r.must(r.round())
		r.write(0, "k", r.avro(`{"name":"n","type":"string"}`)+str("x"))
		r.fails(r.round(), "cannot change to string")
		r.fails(r.dropExported(), "wait for the export")
		r.relocate()
		r.must(r.round())
		r.expect("SELECT n FROM lake", "1 x")
	})
	t.Run("string that becomes JSON", func(t *testing.T) {
		r := start(t, "delete")
		r.write(0, "k", r.avro(`{"name":"n","type":"string"}`)+str("null"))
		r.must(r.round())
		r.write(0, "k", r.avro(`{"name":"n","type":["string","int"]}`)+long(1)+long(5))
		r.fails(r.round(), "cannot change to JSON")
		_, err := r.query(batchMode + "SELECT * FROM s")
		r.fails(err, "cannot be read as jsonb")
		r.relocate()
		r.must(r.round())
		r.must(r.dropExported())
		r.expect(batchMode+"SELECT n FROM s", `"null" 5`)
	})
	t.Run("deleted directory", func(t *testing.T) {
		r := start(t, "delete")
		r.avro(`{"name":"n","type":"int"}`)
		r.must(r.round())
		r.x.close()
		r.must(os.RemoveAll(r.dir))
		r.fails(r.round(), "has disappeared")
		_, err := r.query(batchMode + "SELECT * FROM s")
		r.fails(err, "has a history that cannot be read")
	})
	t.Run("stream created again", func(t *testing.T) {
		r := start(t, "delete")
		r.must(r.round())
		r.must(r.Log().Delete(t.Context(), r.stream))
		var err error
		r.stream, err = r.Log().Create(t.Context(), streamlog.Stream{Name: "s", Partitions: 2, Config: r.stream.Config}, false)
		r.must(err)
		r.x = r.exporter()
		r.fails(r.round(), "belongs to another stream")
	})
	t.Run("restored backup", func(t *testing.T) {
		r := start(t, "delete")
		var backup bytes.Buffer
		r.must(r.Log().Backup(t.Context(), &backup))
		r.write(0, "k", "a")
		r.must(r.round())
		r.Restore(&backup)
		r.x = r.exporter()
		r.fails(r.round(), "restore from a backup")
		r.write(0, "k", "b")
		r.write(0, "k", "c") // The log has overtaken the table.
		r.fails(r.round(), "restore from a backup")
	})
}

func TestExporterFollowsDefinitions(t *testing.T) {
	r := start(t, "delete")
	e := Start(r.Log(), r.Registry(), slog.New(slog.DiscardHandler))
	defer e.Close()
	await := func(done func() bool) {
		for deadline := time.Now().Add(time.Minute); !done(); <-time.After(10 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("the lag is %d, and the failure %v", r.Log().ExportLag(r.stream), e.Failure(r.stream))
			}
		}
	}
	r.must(r.Log().Alter(t.Context(), "s", false, func(st *streamlog.Stream) error { st.Partitions = 3; return nil }))
	r.write(2, "k", "a")
	await(func() bool { return r.Log().ExportLag(r.stream) == 0 })
	r.expect("SELECT _partition, _offset FROM lake", "2|0")
	r.must(os.RemoveAll(r.dir))
	r.write(2, "k", "b")
	await(func() bool { return e.Failure(r.stream) != nil })
	r.relocate()
	await(func() bool { return r.Log().ExportLag(r.stream) == 0 && e.Failure(r.stream) == nil })
	r.expect("SELECT _offset FROM lake", "0 1")
}

// A tombstone in a new partition would not delete the key's record in its old one.
func TestCompactedStreamKeepsItsPartitions(t *testing.T) {
	r := start(t, "compact")
	grow := func() error {
		return r.Log().Alter(t.Context(), "s", false, func(st *streamlog.Stream) error { st.Partitions++; return nil })
	}
	r.must(grow())
	r.write(0, "k", "a")
	r.fails(grow(), "copy it to a new stream")
}

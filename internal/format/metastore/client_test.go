package metastore_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/metastore"
	"github.com/weirflow/weir/internal/format/metastore/metastoretest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func connect(t *testing.T, config metastore.Config) *metastore.Client {
	c := &metastore.Client{Config: config}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func partitioned() *metastore.Table {
	t := metastore.NewTable("default", "t", metastore.Storage{Columns: []metastore.Column{{Name: "id", Type: "int"}}, Location: "file:/t"})
	t.PartitionKeys = []metastore.Column{{Name: "k", Type: "string"}}
	return t
}

func TestVersionsAndTransports(t *testing.T) {
	for _, o := range []metastoretest.Options{{}, {Framed: true}, {Without: []string{"get_table_req", "get_partitions_by_names_req"}},
		{Without: []string{"get_table", "get_partitions_by_names", "set_ugi"}}} {
		c, ctx := connect(t, metastore.Config{URIs: metastoretest.Start(t, o).URI, Framed: o.Framed}), t.Context()
		if _, err := c.Table(ctx, "default", "t"); !errors.Is(err, metastore.ErrNoObject) || flow.FailureOf(err).Retryable {
			t.Fatalf("%+v: a missing table gives %v", o, err)
		}
		must(t, c.CreateTable(ctx, partitioned()))
		table, err := c.Table(ctx, "default", "t")
		must(t, err)
		for i := range 310 {
			must(t, c.AddPartition(ctx, table.NewPartition([]string{fmt.Sprint("a/", i)}, "file:/p")))
		}
		names, err := c.PartitionNames(ctx, table)
		must(t, err)
		var got []string
		must(t, c.Partitions(ctx, table, names, func(p *metastore.Partition) error {
			got = append(got, metastore.PartitionName(table.PartitionKeys, p.Values))
			return nil
		}))
		if len(got) != 310 || !slices.Equal(got, names) || !errors.Is(c.CreateTable(ctx, table), metastore.ErrExists) {
			t.Errorf("%+v: %d of %d partitions", o, len(got), len(names))
		}
	}
}

func TestUnknownFieldsAreKept(t *testing.T) {
	s := partitioned().Encode()
	s[99], metastore.Field[metastore.Struct](s, 7)[98] = metastore.ListOf(metastore.Struct{1: 1.5, 2: int8(1)}), metastore.MapOf(map[string]string{"a": "b"})
	p := metastore.Protocol(thrift.NewTMemoryBuffer(), false)
	must(t, metastore.Write(t.Context(), p, metastore.TableOf(s).Encode()))
	if got, err := metastore.Read(t.Context(), p); err != nil || !reflect.DeepEqual(got, s) {
		t.Errorf("got %v, %v; want %v", got, err, s)
	}
}

// answering returns the URI of a server that sends a response to each connection, and then reads until the client closes it.
func answering(t *testing.T, response io.Reader) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_, _ = io.Copy(conn, response)
			_, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}
	}()
	return "thrift://" + l.Addr().String()
}

func TestOtherServers(t *testing.T) {
	const reply = "\x80\x01\x00\x02\x00\x00\x00\x07set_ugi\x00\x00\x00\x01"
	for _, c := range []struct{ response, want string }{
		{"\x04\x00\x00\x00\x13Invalid status -128", "requires SASL (Kerberos"},
		{"\x15\x03\x03\x00\x02\x02\x50", "requires TLS"},
		{"HTTP/1.1 400 Bad Request\r\n\r\n", "check the port"},
		{reply + strings.Repeat("\x0c\x00\x01", 100), "nested more than"},
		{reply + "\x0f\x00\x00\x0c\x00\xff\xff\xff" + strings.Repeat("\x00", 1<<20), "more than 256 MiB"},
		{reply + "\x0b\x00\x00\x7f\xff\xff\xff", "size"},
		{strings.Replace(reply, "ugi", "uga", 1), "another request"},
		{"", "framed.transport"},
	} {
		config := metastore.Config{URIs: answering(t, strings.NewReader(c.response))}
		if c.response == "" {
			config.Timeout = 20 * time.Millisecond
		}
		if _, err := connect(t, config).Table(t.Context(), "default", "t"); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.40q: the error is %v, want %q", c.response, err, c.want)
		}
	}
	_, err := connect(t, metastore.Config{URIs: "thrift://me:secret@localhost"}).Table(t.Context(), "default", "t")
	if err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("the error is %v", err)
	}
}

func TestFailover(t *testing.T) {
	first, second := metastoretest.Start(t, metastoretest.Options{}), metastoretest.Start(t, metastoretest.Options{})
	c := connect(t, metastore.Config{URIs: answering(t, strings.NewReader("HTTP")) + ", " + first.URI + "," + second.URI})
	must(t, c.CreateTable(t.Context(), partitioned()))
	first.Intercept(func(string, func()) bool { return false })
	if _, err := c.Table(t.Context(), "default", "t"); !errors.Is(err, metastore.ErrNoObject) {
		t.Fatalf("the second server was not asked: %v", err)
	}
	var requests atomic.Int32
	second.Intercept(func(method string, handle func()) bool {
		handle()
		return method != "create_table" || requests.Add(1) > 1
	})
	if err := c.CreateTable(t.Context(), partitioned()); err == nil || !flow.FailureOf(err).Retryable || requests.Load() != 1 {
		t.Errorf("a change was sent %d times: %v", requests.Load(), err)
	}
}

func TestClientsShareConnections(t *testing.T) {
	s := metastoretest.Start(t, metastoretest.Options{})
	var connections atomic.Int32
	s.Intercept(func(method string, handle func()) bool {
		if method == "set_ugi" {
			connections.Add(1)
		}
		handle()
		return true
	})
	var clients sync.WaitGroup
	for range 50 {
		c := connect(t, metastore.Config{URIs: s.URI})
		clients.Go(func() {
			if _, err := c.Table(t.Context(), "default", "t"); !errors.Is(err, metastore.ErrNoObject) {
				t.Error(err)
			}
		})
	}
	clients.Wait()
	if n := connections.Load(); n > 8 {
		t.Errorf("50 clients have %d connections", n)
	}
}

func TestDropColumn(t *testing.T) {
	checkDropColumn(t, metastoretest.Start(t, metastoretest.Options{}).URI)
}

// checkDropColumn checks that the columns of an Iceberg table can move, and that those of a Hive table still cannot afterwards.
func checkDropColumn(t *testing.T, uri string) {
	c := connect(t, metastore.Config{URIs: uri})
	for _, kind := range []string{"ICEBERG", "HIVE"} {
		name := fmt.Sprint("t", time.Now().UnixNano())
		must(t, c.CreateTable(t.Context(), metastore.NewTable("default", name, metastore.Storage{Location: "file:" + t.TempDir(),
			SerDe: "org.apache.hadoop.hive.serde2.lazy.LazySimpleSerDe", Columns: []metastore.Column{{Name: "a", Type: "string"}, {Name: "b", Type: "int"}}})))
		table, err := c.Table(t.Context(), "default", name)
		must(t, err)
		table.Parameters["table_type"] = kind
		table.Columns = table.Columns[1:]
		if err := c.AlterTable(t.Context(), table, "", ""); table.IsIceberg() {
			must(t, err)
		} else if !errors.Is(err, metastore.ErrInvalidOperation) {
			t.Errorf("moving a column of a Hive table gives %v", err)
		}
	}
}

func TestLocks(t *testing.T) {
	s := metastoretest.Start(t, metastoretest.Options{})
	a, b := connect(t, metastore.Config{URIs: s.URI}), connect(t, metastore.Config{URIs: s.URI})
	held, err := a.Lock(t.Context(), "default", "t", 0)
	must(t, err)
	if _, err := b.Lock(t.Context(), "default", "t", time.Millisecond); err == nil || !strings.Contains(err.Error(), "SHOW LOCKS") {
		t.Fatalf("a second lock gives %v", err)
	}
	if n := s.ExpireLocks(); n != 1 || !errors.Is(held.Renew(t.Context()), metastore.ErrNoLock) {
		t.Errorf("there were %d locks, or an expired one was renewed", n)
	}

	// The caller gives up while the response is in flight.
	ctx, cancel := context.WithCancel(t.Context())
	s.Intercept(func(method string, handle func()) bool {
		handle()
		if method == "lock" {
			cancel()
		}
		return method != "lock"
	})
	if _, err := a.Lock(ctx, "default", "t", time.Minute); err == nil || s.ExpireLocks() != 0 {
		t.Errorf("a lock remains after %v", err)
	}
}

func TestTypes(t *testing.T) {
	for text, want := range map[string]string{
		"TINYINT": "smallint", "varchar(10)": "string", "decimal": "decimal(10,0)", "decimal(7)": "decimal(7,0)", "decimal(39,1)": "",
		"array<array<decimal(9, 2)>>": "array<array<decimal(9,2)>>", "struct<`A`:int, b:map<string,date>>": "struct<a:int,b:map<string,date>>",
		"uniontype<int,string>": "", "array<void>": "", "array<int": "", "map<int>": "", "struct<>": "", "": "",
	} {
		if got := metastore.ParseType(text); (got.Kind == 0) != (want == "") || want != "" && metastore.TypeName(got) != want {
			t.Errorf("%q is %q, want %q", text, got.Declaration(), want)
		}
	}
}

func FuzzDecoders(f *testing.F) {
	buffer := thrift.NewTMemoryBuffer()
	if err := metastore.Write(f.Context(), metastore.Protocol(buffer, false), partitioned().Encode()); err != nil {
		f.Fatal(err)
	}
	f.Add(buffer.Bytes())
	f.Add([]byte("map<int,struct<a:decimal(3,1)>>"))
	f.Add([]byte("a%2/b=ü:%"))
	keys := partitioned().PartitionKeys
	f.Fuzz(func(t *testing.T, data []byte) {
		if s, err := metastore.Read(t.Context(), metastore.Protocol(thrift.NewStreamTransportR(bytes.NewReader(data)), false)); err == nil {
			metastore.TableOf(s).Encode()
			metastore.PartitionOf(s).Encode()
		}
		metastore.TypeName(metastore.ParseType(string(data)))
		if got, _ := metastore.PartitionValues(keys, metastore.PartitionName(keys, []string{string(data)})); len(data) > 0 && !slices.Equal(got, []string{string(data)}) {
			t.Errorf("the partition value %q became %q", data, got)
		}
	})
}

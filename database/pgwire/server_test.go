package pgwire

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	p "github.com/jackc/pgx/v5/pgproto3"
)

func startup(version uint32, fields ...string) rawBytes {
	body := strings.Join(fields, "\x00") + "\x00\x00"
	return rawBytes(be.AppendUint32(be.AppendUint32(nil, uint32(8+len(body))), version)) + rawBytes(body)
}

func TestStartup(t *testing.T) {
	s := startServer(t, Options{})
	const v3 = p.ProtocolVersion30
	for packet, want := range map[rawBytes]string{
		startup(v3, "user", "u"):                             "AuthenticationOk",
		startup(v3+9, "user", "u"):                           "version 0x30002 [] | AuthenticationOk",
		startup(v3, "user", "u", "_pq_.x", "1"):              "version 0x30000 [_pq_.x] | AuthenticationOk",
		startup(2<<16, "user", "u"):                          "FATAL 0A000 | closed",
		startup(v3, "database", "weir"):                      "FATAL 28000 | closed",
		startup(v3, "user"):                                  "FATAL 08P01 | closed",
		startup(v3, "user", "u", "database", "missing"):      "AuthenticationOk | FATAL 3D000 | closed",
		startup(v3, "user", "u", "replication", "database"):  "FATAL 0A000 | closed",
		startup(v3, "user", "u", "options", "--search-path"): "FATAL 42601 | closed",
		"GET ": "FATAL 08P01 | closed",
	} {
		dialRaw(t, s.address).expect(want, packet)
	}

	c := dialRaw(t, s.address)
	for _, request := range (messages{&p.GSSEncRequest{}, &p.SSLRequest{}}) {
		must(c.Write(must(request.Encode(nil))(t)))(t)
		if answer := must(io.ReadAll(io.LimitReader(c, 1)))(t); string(answer) != "N" {
			t.Errorf("%T: got %q", request, answer)
		}
	}
	c.expect("AuthenticationOk", startup(v3, "user", "u"))

	config := must(pgconn.ParseConfig(s.url + "&min_protocol_version=3.2&max_protocol_version=3.2"))(t)
	config.RuntimeParams["options"] = `-c application_name=a\ b --TimeZone=Asia/Tokyo`
	pg := must(pgconn.ConnectConfig(t.Context(), config))(t)
	defer pg.Close(t.Context())
	if name, zone := pg.ParameterStatus("application_name"), pg.ParameterStatus("TimeZone"); name != "a b" || zone != "Asia/Tokyo" || len(pg.SecretKey()) != 32 {
		t.Errorf("got %q, %q and a key of %d bytes", name, zone, len(pg.SecretKey()))
	}
}

func TestStartupTimeout(t *testing.T) {
	s := startServer(t, Options{}, func(s *Server) { s.startupTimeout = 20 * time.Millisecond })
	dialRaw(t, s.address).expect("closed", rawBytes("\x00\x00"))
}

func selfSigned(t *testing.T) *tls.Config {
	public, private, err := ed25519.GenerateKey(nil)
	check(t, err)
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour)}
	der := must(x509.CreateCertificate(rand.Reader, template, template, public, private))(t)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
}

func TestTLSAndPasswords(t *testing.T) {
	s := startServer(t, Options{TLS: selfSigned(t), RequireTLS: true, Authenticate: func(_ context.Context, _, password string) (bool, error) {
		if password != "reader" && password != "writer" {
			return false, errors.New("unknown token")
		}
		return password == "reader", nil
	}})
	dialRaw(t, s.address).expect("FATAL 28000 | closed", startup(p.ProtocolVersion30, "user", "u"))
	url := func(password string) string {
		return "postgres://u:" + password + "@" + s.address + "/weir?sslmode=require"
	}
	if _, err := pgx.Connect(t.Context(), url("wrong")); sqlState(err) != "28P01" {
		t.Errorf("a wrong password: got %v", err)
	}
	execute(t, connect(t, url("writer")+"&sslnegotiation=direct"), "CREATE TABLE t (i int)", "INSERT INTO t VALUES (1)")
	reader := connect(t, url("reader"))
	if _, err := reader.Exec(t.Context(), "INSERT INTO t VALUES (1)"); err == nil {
		t.Error("a read-only token has written")
	}
	cancelSubscription(t, reader)
}

// cancelSubscription cancels a SUBSCRIBE to t, which has one row, once the server watches the connection.
func cancelSubscription(t *testing.T, c *pgx.Conn) {
	rows := must(c.Query(t.Context(), "SUBSCRIBE t"))(t)
	if !rows.Next() {
		t.Fatal(rows.Err())
	}
	<-time.After(2 * watchDelay)
	check(t, c.PgConn().CancelRequest(t.Context()))
	if rows.Next() || sqlState(rows.Err()) != "57014" {
		t.Errorf("got %v, want a cancellation", rows.Err())
	}
	execute(t, c, "SELECT 1")
}

func TestCancellation(t *testing.T) {
	s := startServer(t, Options{})
	c := connect(t, s.url)
	execute(t, c, "CREATE TABLE t (i int)", "INSERT INTO t VALUES (1)")
	cancelSubscription(t, c)

	// A request has no effect on a later statement, nor with a wrong key.
	check(t, c.PgConn().CancelRequest(t.Context()))
	rows := must(c.Query(t.Context(), "SUBSCRIBE t"))(t)
	rows.Next()
	dialRaw(t, s.address).expect("closed", &p.CancelRequest{ProcessID: c.PgConn().PID(), SecretKey: []byte("none")})
	execute(t, connect(t, s.url), "INSERT INTO t VALUES (2)")
	if !rows.Next() {
		t.Fatal(rows.Err())
	} else if row := must(rows.Values())(t); row[len(row)-1] != int32(2) {
		t.Errorf("got %v", row)
	}
}

func TestDisconnectAndShutdown(t *testing.T) {
	s := startServer(t, Options{})
	idle := connectRaw(t, s.url)
	idle.expect("CREATE TABLE | ready I", query("CREATE TABLE t (i int)"))
	subscribe := func() *rawClient {
		c := connectRaw(t, s.url)
		c.expect("CopyOutResponse", query("COPY (SUBSCRIBE t) TO STDOUT"), query("SELECT 1"))
		return c
	}
	subscribe().Close()
	eventually(t, "the disconnect ends the subscription", func() bool { return s.connections() == 1 })

	busy, starting := subscribe(), dialRaw(t, s.address)
	eventually(t, "the connection is accepted", func() bool { return s.starting.Load() == 1 })
	s.stop()
	for _, c := range []*rawClient{idle, busy, starting} {
		c.expect("FATAL 57P01 | closed")
	}
}

func TestClientReceivesCauseOfContext(t *testing.T) {
	s, l := startServer(t, Options{}), must(net.Listen("tcp", "127.0.0.1:0"))(t)
	defer l.Close()
	ctx, end := context.WithCancelCause(t.Context())
	var serving sync.WaitGroup
	defer serving.Wait()
	defer end(nil)
	serving.Go(func() {
		if nc, err := l.Accept(); err == nil {
			s.ServeConn(ctx, nc)
		}
	})
	c := connectRaw(t, "postgres://weir@"+l.Addr().String()+"/weir?sslmode=disable")
	end(fatalf("28000", "revoked"))
	c.expect("FATAL 28000 | closed")
}

// Messages that the watcher has read ahead are handled in order.
func TestReadAhead(t *testing.T) {
	s := startServer(t, Options{})
	c := connectRaw(t, s.url)
	c.expect("CREATE TABLE | ready I", query("CREATE TABLE t (i int)"))
	c.expect("BEGIN | DECLARE CURSOR | ready T", query("BEGIN; DECLARE c CURSOR FOR SUBSCRIBE t"))
	c.expect(`columns checkpoint:20 diff:20 i:23 | FETCH 0 | ready T | columns a:23 | row ["1"] | SELECT 1 | ready T`,
		query("FETCH 1 FROM c WITH (timeout = '300 ms')"), query("SELECT 1"+strings.Repeat(" ", 2*maxReadAhead)+"AS a"))
}

func TestSlowReader(t *testing.T) {
	s := startServer(t, Options{})
	c := connect(t, s.url)
	execute(t, c, "CREATE TABLE t (s text)", "INSERT INTO t SELECT repeat('x', 10000) FROM generate_series(1, 2000)")
	connectRaw(t, s.url).expect("columns s:25", query("SELECT * FROM t"))
	execute(t, c, "DELETE FROM t", "SELECT * FROM t")
	s.stop()
}

func TestManyConnections(t *testing.T) {
	const n = 500
	s := startServer(t, Options{MaxConnections: n})
	conns := make([]*pgx.Conn, n)
	for i := range conns {
		conns[i] = connect(t, s.url)
	}
	execute(t, conns[0], "CREATE TABLE t (i int PRIMARY KEY)")
	var all sync.WaitGroup
	for i, c := range conns {
		all.Go(func() {
			got := -1
			_, err := c.Exec(t.Context(), "INSERT INTO t VALUES ($1)", i)
			if err = errors.Join(err, c.QueryRow(t.Context(), "SELECT i FROM t WHERE i = $1", i).Scan(&got)); err != nil || got != i {
				t.Errorf("connection %d: got %d, %v", i, got, err)
			}
		})
	}
	all.Wait()
	if _, err := pgx.Connect(t.Context(), s.url); sqlState(err) != "53300" {
		t.Errorf("one connection too many: got %v", err)
	}
	check(t, conns[0].Close(t.Context()))
	eventually(t, "the connection is gone", func() bool { return s.connections() < n })
	connect(t, s.url)
}

func TestLargeMessages(t *testing.T) {
	s := startServer(t, Options{}, func(s *Server) { s.large.limit = 20 << 20 })
	c := connectRaw(t, s.url)
	const rows = 16 << 10
	row := "('" + strings.Repeat("x", 1020) + "'),"
	c.expect(fmt.Sprintf("CREATE TABLE | INSERT 0 %d | ready I", rows+1), query("CREATE TABLE t (s text); INSERT INTO t VALUES "+strings.Repeat(row, rows)+"('')"))
	c.expect("ERROR 53200 | ready I", query(strings.Repeat(" ", 21<<20)))
	c.expect("ERROR 54000 | ready I", query(strings.Repeat(" ", maxMessage)))

	// The size that a message claims reserves nothing.
	must(connectRaw(t, s.url).Write(append(be.AppendUint32([]byte{'Q'}, 19<<20), "SELECT"...)))(t)
	c.expect("EmptyQueryResponse | ready I", query(strings.Repeat(" ", 19<<20)))
	eventually(t, "all memory is returned", func() bool { return s.large.used.Load() == 0 })
}

func TestAudit(t *testing.T) {
	events := make(chan string, 10)
	s := startServer(t, Options{Audit: func(_ context.Context, database, command, text string, err error) {
		events <- fmt.Sprintf("%s: %s: %s: %t", database, command, text, err == nil)
	}})
	c := connectRaw(t, s.url)
	c.expect("CREATE TABLE | INSERT 0 1 | CREATE VIEW | CREATE INDEX | ready I",
		query("CREATE TABLE t (i int); INSERT INTO t\nVALUES (1); CREATE VIEW é AS SELECT 1; CREATE INDEX ON t (i);"))
	c.expect("ParseComplete | BindComplete | ERROR 42P01 | ready I", &p.Parse{Query: "/* x */ drop table missing"}, &p.Bind{}, &p.Execute{}, &p.Sync{})
	s.stop()
	close(events)
	var got []string
	for e := range events {
		got = append(got, e)
	}
	if want := []string{"weir: CREATE TABLE: CREATE TABLE t (i int): true", "weir: CREATE VIEW: CREATE VIEW é AS SELECT 1: true",
		"weir: CREATE INDEX: CREATE INDEX ON t (i): true", "weir: DROP: drop table missing: false"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// countingConn counts calls, each of which would be a system call.
type countingConn struct {
	net.Conn
	reads, writes atomic.Int64
}

func (c *countingConn) Read(b []byte) (n int, err error) {
	if n, err = c.Conn.Read(b); n > 0 {
		c.reads.Add(1)
	}
	return n, err
}

func (c *countingConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

func TestOneReadAndWritePerRoundTrip(t *testing.T) {
	s := startServer(t, Options{})
	near, far := net.Pipe()
	counted := &countingConn{Conn: far}
	var served sync.WaitGroup
	defer served.Wait()
	served.Go(func() { s.ServeConn(t.Context(), counted) })
	defer near.Close()
	config := must(pgx.ParseConfig(s.url))(t)
	config.DialFunc = func(context.Context, string, string) (net.Conn, error) { return near, nil }
	c := must(pgx.ConnectConfig(t.Context(), config))(t)
	execute(t, c, "CREATE TABLE t (i int PRIMARY KEY)", "INSERT INTO t VALUES (1)")
	must(c.Prepare(t.Context(), "read", "SELECT i FROM t WHERE i = $1"))(t)
	reads, writes := counted.reads.Load(), counted.writes.Load()
	for range 100 {
		check(t, c.QueryRow(t.Context(), "read", 1).Scan(new(int)))
	}
	reads, writes = counted.reads.Load()-reads, counted.writes.Load()-writes
	if reads != 100 || writes != 100 {
		t.Errorf("100 round trips took %d reads and %d writes", reads, writes)
	}
}

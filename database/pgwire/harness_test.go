package pgwire

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/internal/node/sqljob/local"
)

// patience is how long a test waits for something that should happen at once.
const patience = time.Minute

func must[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openDatabase(t testing.TB) *database.Server {
	host := must(local.NewHost(database.StateMemory(1 << 30)))(t)
	t.Cleanup(func() { host.Close() })
	db := must(database.Open(context.WithoutCancel(t.Context()), database.Options{Location: t.TempDir(), Work: t.TempDir(), Host: host}))(t)
	t.Cleanup(func() { db.Close() })
	return db
}

// failingLog fails a test with each record that is written to it.
type failingLog struct{ t testing.TB }

func (l failingLog) Write(p []byte) (int, error) {
	l.t.Errorf("the server logged %s", p)
	return len(p), nil
}

func errorLog(t testing.TB) *slog.Logger {
	return slog.New(slog.NewTextHandler(failingLog{t}, &slog.HandlerOptions{Level: slog.LevelError}))
}

// testServer listens on a free port of the loopback interface.
type testServer struct {
	*Server
	address, url string
	stop         func()
}

func startServer(t testing.TB, o Options, adjust ...func(*Server)) *testServer {
	o.Server, o.Log = openDatabase(t), errorLog(t)
	l := must(net.Listen("tcp", "127.0.0.1:0"))(t)
	s := &testServer{Server: New(o), address: l.Addr().String(), url: "postgres://weir@" + l.Addr().String() + "/weir?sslmode=disable"}
	for _, f := range adjust {
		f(s.Server)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := s.Serve(ctx, l); err != nil {
			t.Error(err)
		}
	}()
	s.stop = func() { cancel(); <-done }
	t.Cleanup(s.stop)
	return s
}

func (s *testServer) connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.mu.conns)
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(patience); !holds(); <-tick.C {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func connect(t testing.TB, url string) *pgx.Conn {
	t.Helper()
	c := must(pgx.Connect(t.Context(), url))(t)
	t.Cleanup(func() { c.PgConn().Conn().Close() })
	return c
}

func execute(t testing.TB, c *pgx.Conn, statements ...string) {
	t.Helper()
	for _, s := range statements {
		if _, err := c.Exec(t.Context(), s); err != nil {
			t.Fatalf("%.200s: %v", s, err)
		}
	}
}

// sqlState returns the SQLSTATE of an error, or else its text.
func sqlState(err error) string {
	if e := (*pgconn.PgError)(nil); errors.As(err, &e) {
		return e.Code
	}
	return fmt.Sprint(err)
}

// rawClient exchanges single messages.
type rawClient struct {
	t *testing.T
	net.Conn
	*pgproto3.Frontend
}

func newRawClient(t *testing.T, c net.Conn) *rawClient {
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(patience))
	return &rawClient{t, c, pgproto3.NewFrontend(c, c)}
}

// dialRaw returns a client that has sent nothing.
func dialRaw(t *testing.T, address string) *rawClient {
	return newRawClient(t, must(net.Dial("tcp", address))(t))
}

// connectRaw returns a client that has finished the start-up phase.
func connectRaw(t *testing.T, url string) *rawClient {
	return newRawClient(t, must(must(pgconn.Connect(t.Context(), url))(t).Hijack())(t).Conn)
}

type messages = []pgproto3.FrontendMessage

// rawBytes is sent as it is.
type rawBytes string

func (rawBytes) Frontend()                         {}
func (rawBytes) Decode([]byte) error               { return nil }
func (r rawBytes) Encode(b []byte) ([]byte, error) { return append(b, r...), nil }

func query(text string) *pgproto3.Query { return &pgproto3.Query{String: text} }

// expect sends messages, and compares the answers with want, which has their summaries separated by " | ".
func (c *rawClient) expect(want string, send ...pgproto3.FrontendMessage) {
	c.t.Helper()
	for _, m := range send {
		c.Send(m)
	}
	check(c.t, c.Flush())
	var got []string
	for answer := range strings.SplitSeq(want, " | ") {
		if got = append(got, c.summary()); got[len(got)-1] != answer {
			c.t.Fatalf("got  %s\nwant %s", strings.Join(got, " | "), want)
		}
	}
}

// summary describes the next message.
func (c *rawClient) summary() string {
	m, err := c.Receive()
	if errors.Is(err, context.DeadlineExceeded) || err != nil && strings.Contains(err.Error(), "timeout") {
		return "timeout"
	} else if err != nil {
		return "closed"
	}
	switch m := m.(type) {
	case *pgproto3.ReadyForQuery:
		return "ready " + string(m.TxStatus)
	case *pgproto3.ErrorResponse:
		c.t.Log(m.Message)
		return m.Severity + " " + m.Code
	case *pgproto3.NoticeResponse:
		return m.Severity + " " + m.Code
	case *pgproto3.CommandComplete:
		return string(m.CommandTag)
	case *pgproto3.ParameterStatus:
		return m.Name + "=" + m.Value
	case *pgproto3.ParameterDescription:
		return fmt.Sprint("parameters ", m.ParameterOIDs)
	case *pgproto3.NegotiateProtocolVersion:
		return fmt.Sprintf("version %#x %v", m.NewestMinorProtocol, m.UnrecognizedOptions)
	case *pgproto3.CopyData:
		return fmt.Sprintf("data %q", m.Data)
	case *pgproto3.DataRow:
		return fmt.Sprintf("row %q", m.Values)
	case *pgproto3.RowDescription:
		s := "columns"
		for _, f := range m.Fields {
			s += fmt.Sprintf(" %s:%d", f.Name, f.DataTypeOID)
			if f.TypeModifier != -1 {
				s += fmt.Sprintf("(%d)", f.TypeModifier)
			}
			if f.Format == pgproto3.BinaryFormat {
				s += "b"
			}
		}
		return s
	}
	return strings.TrimPrefix(fmt.Sprintf("%T", m), "*pgproto3.")
}

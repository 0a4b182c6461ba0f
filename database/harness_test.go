package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/internal/node/sqljob/local"
	"github.com/weirflow/weir/table"
)

// testServer is a server that a test can restart.
type testServer struct {
	*Server
	t       testing.TB
	dir     string
	options Options
	host    *local.Host
	conns   []*testConn
	starts  int
	// work, if set, is the working directory of every start.
	work string
	// stateMemory, if set, replaces the default at the next start.
	stateMemory int64
}

func newTestServer(t testing.TB, configure ...func(*Options)) *testServer {
	s := &testServer{t: t, dir: t.TempDir()}
	s.options = Options{Location: filepath.Join(s.dir, "storage"), SecretKey: make([]byte, 32), Drivers: []connector.Driver{datagen.Driver()}}
	if os.Getenv("WEIR_TEST_LOG") != "" {
		s.options.Log = slog.New(slog.NewTextHandler(os.Stderr, nil))
	}
	for _, f := range configure {
		f(&s.options)
	}
	s.start()
	t.Cleanup(s.stop)
	return s
}

// inMemory keeps the storage in memory, where an fsync costs nothing.
func inMemory(t testing.TB) func(*Options) {
	return func(o *Options) {
		o.Location = fmt.Sprintf("mem://database-%p", new(int64)) + filepath.ToSlash(o.Location)
	}
}

func (s *testServer) start() {
	if err := s.open(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *testServer) open() (err error) {
	if s.host, err = local.NewHost(cmp.Or(s.stateMemory, 64<<20)); err != nil {
		s.t.Fatal(err)
	}
	s.starts++
	s.options.Host = s.host
	s.options.Work = cmp.Or(s.work, filepath.Join(s.dir, fmt.Sprint("work", s.starts)))
	if s.Server, err = Open(context.Background(), s.options); err != nil {
		return errors.Join(err, s.host.Close())
	}
	return nil
}

// stop stores nothing, so it leaves what a crash would.
func (s *testServer) stop() {
	s.fail(errClosed)
	for _, c := range s.conns {
		c.Close()
	}
	s.conns = nil
	if err := s.Server.Close(); err != nil {
		s.t.Error(err)
	}
	if err := s.host.Close(); err != nil {
		s.t.Error(err)
	}
}

func (s *testServer) restart() *testConn {
	s.stop()
	s.start()
	return s.connect()
}

type testConn struct {
	*Conn
	t       testing.TB
	notices []string
}

func (s *testServer) connect() *testConn { return s.connectWith(ConnOptions{}) }

func (s *testServer) connectWith(o ConnOptions) *testConn {
	c := &testConn{t: s.t}
	o.Notice = func(e *Error) {
		c.checkNames(e.Message)
		c.notices = append(c.notices, e.Message)
	}
	var err error
	if c.Conn, err = s.Connect(o); err != nil {
		s.t.Fatal(err)
	}
	s.conns = append(s.conns, c)
	return c
}

func formatRows(columns []table.Column, c *table.Chunk) (rows []string) {
	for row := range c.Rows {
		cells := make([]string, len(columns))
		for i, column := range columns {
			cells[i] = "null"
			if !c.Columns[i].Null(row) {
				cells[i] = c.Columns[i].Text(column.Type, row)
			}
		}
		rows = append(rows, strings.Join(cells, "|"))
	}
	return rows
}

// try runs statements as the simple protocol does, and returns the rows of the last, or else its tag.
func (c *testConn) try(ctx context.Context, text string, args ...string) (rows []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	statements, err := c.Parse(text)
	for i := 0; i < len(statements) && err == nil; i++ {
		rows, err = c.run(ctx, statements[i], args...)
	}
	if failed := c.Sync(ctx); err == nil {
		err = failed
	}
	if err != nil {
		c.checkNames(err.Error())
	}
	c.checkNames(rows...)
	return rows, err
}

// storedName matches the schema by which a job refers to a relation. Users' ids begin at 16384.
var storedName = regexp.MustCompile(`@(0|\d{5,})/\d+\.`)

// checkNames fails the test if a client receives a name that only stored queries and plans should have.
func (c *testConn) checkNames(texts ...string) {
	for _, text := range texts {
		if strings.Contains(text, "@") && storedName.MatchString(text) {
			c.t.Errorf("the client has received a stored name: %.300s", text)
		}
	}
}

func (c *testConn) run(ctx context.Context, s *Statement, args ...string) (rows []string, _ error) {
	values := make([]Argument, len(args))
	for i, arg := range args {
		values[i] = Argument{Text: arg, Null: arg == "null"}
	}
	if args != nil && s.types == nil {
		if _, err := c.Describe(ctx, s, nil); err != nil {
			return nil, err
		}
	}
	result, err := c.Execute(ctx, s, values)
	if err != nil {
		return nil, err
	} else if result.Rows == nil {
		return []string{result.Tag}, nil
	}
	defer result.Rows.Close()
	err = drain(ctx, result.Rows, func(chunk *table.Chunk) error { rows = append(rows, formatRows(result.Columns, chunk)...); return nil })
	return rows, err
}

func (c *testConn) exec(text string, args ...string) []string {
	c.t.Helper()
	rows, err := c.try(context.Background(), text, args...)
	if err != nil {
		c.t.Fatalf("%.300s: %v %s", text, err, err.(*Error).Detail)
	}
	return rows
}

// want compares the rows of a statement, which are sorted unless it has an order.
func (c *testConn) want(text string, rows ...string) {
	c.t.Helper()
	if got := inDefinedOrder(text, c.exec(text)); !slices.Equal(got, rows) {
		c.t.Fatalf("%s:\n got %q\nwant %q", text, got, rows)
	}
}

// inDefinedOrder sorts the rows of a statement that does not order them.
func inDefinedOrder(text string, rows []string) []string {
	if text = strings.ToLower(text); !strings.Contains(text, "order by") && !strings.Contains(text, "fetch") {
		slices.Sort(rows)
	}
	return rows
}

// fails expects an error with a SQLSTATE and a part of its text.
func (c *testConn) fails(text, code, part string) *Error {
	c.t.Helper()
	_, err := c.try(context.Background(), text)
	e, _ := err.(*Error)
	if e == nil || e.Code != code || !strings.Contains(e.Error()+e.Detail, part) {
		c.t.Fatalf("%s: got %#v, want SQLSTATE %s and %q", text, e, code, part)
	}
	return e
}

// eventually repeats a query after each epoch, and now and then, until it has some rows.
func (c *testConn) eventually(text string, rows ...string) {
	c.t.Helper()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
		s := c.d.acquire()
		s.release()
		got, _ := c.try(context.Background(), text)
		if slices.Equal(inDefinedOrder(text, got), rows) {
			return
		}
		select {
		case <-s.superseded:
		case <-time.After(50 * time.Millisecond):
		}
	}
	c.want(text, rows...)
}

// noticed expects a notice since the last call.
func (c *testConn) noticed(part string) {
	c.t.Helper()
	if !slices.ContainsFunc(c.notices, func(notice string) bool { return strings.Contains(notice, part) }) {
		c.t.Fatalf("no notice has %q: %q", part, c.notices)
	}
	c.notices = nil
}

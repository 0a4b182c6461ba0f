package web

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/inspect"
	"github.com/weirflow/weir/web/token"
)

// Database is the SQL server of a cluster. It authenticates each session itself, by the token as its password, and
// writes the audit log of statements.
type Database interface {
	// Catalog is called only on the leader.
	Catalog(ctx context.Context) (api.Catalog, error)
	// Object is called only on the leader.
	Object(ctx context.Context, database string, id uint32) (inspect.Object, error)
	// Query is like [SQL.RunSQL]. It lists the tables only on request.
	Query(ctx context.Context, from, password string, q *api.DatabaseQuery, tables bool, show func(*api.SQLView) error) error
	// Watch is like Query, but repeats a single read-only query until it fails or ctx ends.
	Watch(ctx context.Context, from, password string, q *api.DatabaseQuery, show func(*api.SQLView) error) error
	// Dial returns a connection of the PostgreSQL protocol for the client at an address.
	Dial(ctx context.Context, from string) (net.Conn, error)
}

const (
	// sessionLimit is how long a session may last.
	sessionLimit = 365 * 24 * time.Hour
	// maxSessions keeps sessions from taking all of [Options.MaxRequests].
	maxSessions = 128
)

var databaseRoutes = []route{
	{method: "GET", path: "/v1/database/catalog", id: "getCatalog", role: token.Read, response: api.Catalog{},
		summary: "List the databases of the SQL server, with the lineage, state, size and cost of their objects",
		handle:  inDatabase(func(d Database, c *call) (any, error) { return d.Catalog(c.ctx) })},
	{method: "POST", path: "/v1/database/query", id: "queryDatabase", role: token.Data, local: true, stream: true,
		summary: "Run SQL in a database, and return the result; statements that change something require the role submit",
		query:   []param{{"omit_tables", boolean, "do not list the tables, which is slow if many streams have a schema"}},
		request: api.DatabaseQuery{}, response: api.SQLView{}, handle: inDatabase(queryDatabase)},
	{method: "GET", path: "/v1/database/session", id: "openDatabaseSession", role: token.Data, local: true, limit: sessionLimit,
		summary: "Turn this connection into one of the PostgreSQL protocol, with Upgrade: postgresql; the password is the token",
		raw:     "application/octet-stream", handle: inDatabase(openSession)},
}

func inDatabase(handle func(Database, *call) (any, error)) func(*Server, *call) (any, error) {
	return func(s *Server, c *call) (any, error) {
		if s.opts.Database == nil {
			return nil, api.Errorf(api.CodeNotFound, "this server has no SQL server").
				WithHint("set listen.postgres, as in weir agent --dev --listen-postgres 127.0.0.1:5432")
		}
		return handle(s.opts.Database, c)
	}
}

func (c *call) databaseQuery() (*api.DatabaseQuery, error) {
	var q api.DatabaseQuery
	if err := c.body(&q); err != nil {
		return nil, err
	}
	c.about = q.Database
	if q.Database == "" || strings.ContainsRune(q.Database+q.Text, 0) {
		return nil, invalid("the request must name a database, such as weir, and must not contain the character NUL")
	}
	return &q, nil
}

func queryDatabase(d Database, c *call) (any, error) {
	q, err := c.databaseQuery()
	if err != nil {
		return nil, err
	}
	omitTables, err := c.flag("omit_tables")
	if err != nil {
		return nil, err
	}
	return c.streamViews(func(show func(*api.SQLView) error) error {
		return d.Query(c.ctx, c.from(), c.token(), q, !omitTables, show)
	})
}

func watchDatabase(d Database, c *call) (any, error) {
	q, err := c.databaseQuery()
	if err != nil {
		return nil, err
	}
	return c.streamViews(func(show func(*api.SQLView) error) error { return d.Watch(c.ctx, c.from(), c.token(), q, show) })
}

func openSession(d Database, c *call) (any, error) {
	if !strings.EqualFold(c.r.Header.Get("Upgrade"), api.DatabaseProtocol) || c.r.ProtoMajor != 1 {
		return nil, invalid("this route requires Upgrade: %s, over HTTP/1.1", api.DatabaseProtocol).WithHint("POST /v1/database/query runs a script")
	}
	if !c.server.sessions.take() {
		return nil, api.Errorf(api.CodeTooMany, "%d sessions are already open through this server's HTTP API", maxSessions).WithHint("use a PostgreSQL client")
	}
	defer c.server.sessions.free()
	server, err := d.Dial(c.ctx, c.from())
	if err != nil {
		return nil, err
	}
	defer server.Close()
	client, buffered, err := http.NewResponseController(c.w).Hijack()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	if client.SetDeadline(time.Time{}) != nil {
		return nil, nil // The client has left.
	}
	if _, err := fmt.Fprintf(client, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", api.DatabaseProtocol); err == nil {
		Relay(c.ctx, client, buffered, server)
	}
	return nil, nil
}

// drainWithin is how long the server has to read the last bytes of a client that has left.
const drainWithin = time.Second

// Relay copies in both directions between a client, whose bytes come from input, and the SQL server. It returns when
// either side or ctx ends, and closes both connections.
func Relay(ctx context.Context, client net.Conn, input io.Reader, server net.Conn) {
	end := func() { _, _ = client.Close(), server.Close() } // Each side learns of the end from its own socket.
	defer context.AfterFunc(ctx, end)()
	var upstream sync.WaitGroup
	defer upstream.Wait()
	defer end()
	upstream.Go(func() {
		// Hiding the types prevents splice(2), whose pipes would triple the number of open files.
		_, _ = io.Copy(struct{ io.Writer }{server}, struct{ io.Reader }{input})
		if half, ok := server.(interface{ CloseWrite() error }); ok {
			_ = half.CloseWrite()
		}
		_ = server.SetReadDeadline(time.Now().Add(drainWithin))
	})
	_, _ = io.Copy(struct{ io.Writer }{client}, struct{ io.Reader }{server})
}

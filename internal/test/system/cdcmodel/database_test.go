//go:build integration

package cdcmodel

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/jackc/pgx/v5/pgconn"
)

// patience bounds every wait. A seed that passes never uses it up.
const patience = 90 * time.Second

// flavour is a kind of database server.
type flavour string

const (
	postgres flavour = "postgres"
	mariadb  flavour = "mariadb"
	mysql    flavour = "mysql"
)

var flavours = []flavour{postgres, mariadb, mysql}

// server is a database server that several seeds share.
type server struct {
	flavour flavour
	url     url.URL
	// binlog is locked exclusively by a seed that purges it, and shared by the others.
	binlog sync.RWMutex
}

// findServers returns the servers that the environment names. MySQL may be missing.
func findServers(t *testing.T) map[flavour]*server {
	t.Helper()
	servers := map[flavour]*server{}
	for variable, kind := range map[string]flavour{"WEIR_POSTGRES": postgres, "WEIR_MYSQL": mysql} {
		addresses := strings.Fields(os.Getenv(variable))
		if len(addresses) == 0 {
			t.Fatalf("%s is not set; make integration sets it", variable)
		}
		for _, address := range addresses {
			u, err := url.Parse(address)
			if err != nil {
				t.Fatal(err)
			}
			s := &server{flavour: kind, url: *u}
			if strings.Contains(s.connect(t).value("SELECT version()"), "MariaDB") {
				s.flavour = mariadb
			}
			servers[s.flavour] = s
		}
	}
	return servers
}

// createDatabase returns the server with a new, empty database as its default. The database is dropped when t ends.
func (s *server) createDatabase(t *testing.T, name string, options ...string) *server {
	t.Helper()
	admin := s.connect(t)
	admin.do("CREATE DATABASE " + name + " " + strings.Join(options, " "))
	t.Cleanup(func() {
		if s.flavour == postgres {
			admin.dropSlots(name)
			name += " WITH (FORCE)"
		}
		admin.do("DROP DATABASE " + name)
	})
	d := &server{flavour: s.flavour, url: s.url}
	d.url.Path = "/" + name
	return d
}

func (s *server) database() string { return s.url.Path[1:] }

// connection is a session on a server. It belongs to one goroutine.
type connection struct {
	t     *testing.T
	query func(sql string) (rows [][]string, err error)
}

// connect opens a session, which is closed when t ends.
func (s *server) connect(t *testing.T) *connection {
	t.Helper()
	if s.flavour == postgres {
		return s.connectPostgres(t)
	}
	password, _ := s.url.User.Password()
	conn, err := client.Connect(s.url.Host, s.url.User.Username(), password, s.database(),
		func(c *client.Conn) error { c.ReadTimeout = patience; return nil })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &connection{t, func(sql string) ([][]string, error) {
		result, err := conn.Execute(sql)
		if err != nil || result.Resultset == nil {
			return nil, err
		}
		defer result.Close()
		rows := make([][]string, result.RowNumber())
		for i := range rows {
			for j := range result.ColumnNumber() {
				v, err := result.GetString(i, j)
				if err != nil {
					return nil, err
				}
				rows[i] = append(rows[i], strings.Clone(v))
			}
		}
		return rows, nil
	}}
}

func (s *server) connectPostgres(t *testing.T) *connection {
	t.Helper()
	ctx := context.WithoutCancel(t.Context()) // Cleanup functions use the connection.
	conn, err := pgconn.Connect(ctx, s.url.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(ctx) })
	return &connection{t, func(sql string) (rows [][]string, err error) {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		results, err := conn.Exec(ctx, sql).ReadAll()
		if err != nil {
			return nil, err
		}
		for _, row := range results[len(results)-1].Rows {
			values := make([]string, len(row))
			for i, v := range row {
				values[i] = string(v)
			}
			rows = append(rows, values)
		}
		return rows, nil
	}}
}

// do executes a statement that must succeed.
func (c *connection) do(sql string) [][]string {
	c.t.Helper()
	rows, err := c.query(sql)
	if err != nil {
		c.t.Fatalf("%s: %v", sql, err)
	}
	return rows
}

// value returns the result of a query with one row and one column.
func (c *connection) value(sql string) string {
	c.t.Helper()
	return c.do(sql)[0][0]
}

// dropSlots drops the replication slots of a PostgreSQL database whose job has ended.
func (c *connection) dropSlots(database string) {
	c.t.Helper()
	slots := fmt.Sprintf("FROM pg_replication_slots WHERE database = '%s'", database)
	dropped := await(func() bool {
		// Either statement fails if it races with the exit of a walsender.
		_, _ = c.query("SELECT pg_terminate_backend(active_pid) " + slots + " AND active")
		_, _ = c.query("SELECT pg_drop_replication_slot(slot_name) " + slots + " AND NOT active")
		return c.value("SELECT count(*) "+slots) == "0"
	})
	if !dropped {
		c.t.Fatalf("the replication slots of %s are still in use", database)
	}
}

// pollInterval is the time between two checks of a condition or of a target.
const pollInterval = 25 * time.Millisecond

// throttle delays the next poll of a condition whose check takes CPU time from the job. Nothing relies on its length.
func throttle(t *testing.T, intervals time.Duration) {
	select {
	case <-time.After(intervals * pollInterval):
	case <-t.Context().Done():
	}
}

// await reports whether a condition becomes true within patience.
func await(condition func() bool) bool {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for deadline := time.Now().Add(patience); !condition(); <-tick.C {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

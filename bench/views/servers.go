//go:build unix

package main

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5"

	peer "github.com/weirflow/weir/bench/peers/server"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// server is Weir's agent or PostgreSQL, with one connection.
type server struct {
	r    *rig
	conn *pgx.Conn
	pid  int
	// kafka is the address of Weir's broker. It is empty for PostgreSQL.
	kafka string
}

func (s *server) isWeir() bool { return s.kafka != "" }

func (r *rig) startWeir() (*server, error) {
	cluster, err := localcluster.Start(r.ctx, localcluster.Options{Binary: r.binary, Dir: r.dir, Streams: map[string]any{}, Database: map[string]any{},
		Env: []string{"GOGC=", "GOMEMLIMIT="}}) // Weir has its own settings.
	if err != nil {
		return nil, err
	}
	r.cleanups = append(r.cleanups, cluster.Close)
	n := cluster.Servers()[0]
	config, err := pgx.ParseConfig(n.DatabaseURL(token.Admin))
	if err != nil {
		return nil, err
	}
	s := &server{r: r, pid: n.PID(), kafka: n.Kafka}
	for deadline := time.Now().Add(time.Minute); ; { // The SQL server starts after its agent.
		if s.conn, err = r.connect(config); err == nil || time.Now().After(deadline) || retry.Sleep(r.ctx, 50*time.Millisecond) != nil {
			return s, err
		}
	}
}

func (r *rig) startPostgres() (_ *server, err error) {
	if r.postgres == "" {
		if r.postgres, err = r.runPostgres(); err != nil {
			return nil, err
		}
	}
	config, err := pgx.ParseConfig(r.postgres)
	if err != nil {
		return nil, err
	}
	// Parallel workers would raise its CPU time.
	schema := filepath.Base(r.dir)
	config.RuntimeParams["max_parallel_workers_per_gather"], config.RuntimeParams["search_path"] = "0", schema
	s := &server{r: r}
	if s.conn, err = r.connect(config); err != nil {
		return nil, err
	}
	r.Versions = map[string]string{"PostgreSQL": s.conn.PgConn().ParameterStatus("server_version")}
	r.cleanups = append(r.cleanups, func() error {
		if r.ctx.Err() != nil { // The connection is closed.
			return nil
		}
		return s.exec("DROP SCHEMA " + schema + " CASCADE")
	})
	s.pid = parentOf(int(s.conn.PgConn().PID()))
	return s, s.exec("CREATE SCHEMA " + schema)
}

// runPostgres starts a server without data, which is removed after the run.
func (r *rig) runPostgres() (url string, _ error) {
	s, err := peer.Postgres(r.ctx, "views")
	r.cleanups = append(r.cleanups, s.Close)
	return s.Address, err
}

// startBoth returns Weir and PostgreSQL, in that order.
func (r *rig) startBoth() ([]*server, error) {
	weir, err := r.startWeir()
	if err != nil {
		return nil, err
	}
	postgres, err := r.startPostgres()
	return []*server{weir, postgres}, err
}

func (r *rig) connect(config *pgx.ConnConfig) (*pgx.Conn, error) {
	conn, err := pgx.ConnectConfig(r.ctx, config)
	if err == nil {
		r.cleanups = append(r.cleanups, func() error { return conn.Close(context.WithoutCancel(r.ctx)) })
	}
	return conn, err
}

// session returns the server with another connection.
func (s *server) session() (_ *server, err error) {
	other := *s
	other.conn, err = s.r.connect(s.conn.Config())
	return &other, err
}

func (s *server) exec(statements ...string) error {
	for _, text := range statements {
		if _, err := s.conn.Exec(s.r.ctx, text); err != nil {
			return fmt.Errorf("%s: %w", text, err)
		}
	}
	return nil
}

// integer returns the single value of a query.
func (s *server) integer(query string, args ...any) (n int64, _ error) {
	if err := s.conn.QueryRow(s.r.ctx, query, args...).Scan(&n); err != nil {
		return 0, fmt.Errorf("%s: %w", query, err)
	}
	return n, nil
}

// expect checks the single value of a query.
func (s *server) expect(want int64, query string, args ...any) error {
	got, err := s.integer(query, args...)
	if err == nil && got != want {
		err = fmt.Errorf("%s %v returns %d instead of %d", query, args, got, want)
	}
	return err
}

// verify compares a view of Weir's with the result of its query.
func (s *server) verify(view string) error {
	rows, _ := s.conn.Query(s.r.ctx, "VERIFY MATERIALIZED VIEW "+view, pgx.QueryExecModeSimpleProtocol) // rows has the error.
	defer rows.Close()
	if rows.Next() {
		values, _ := rows.Values() // They are only for the message.
		return fmt.Errorf("%s differs from the result of its query: %v", view, values)
	}
	return rows.Err()
}

// timed returns the duration of some work, and the CPU time of all processes of the server meanwhile.
func (s *server) timed(work func() error) (wall, cpu time.Duration, err error) {
	before := cpuOf(s.pid)
	start := time.Now()
	err = work()
	wall = time.Since(start)
	return wall, cpuOf(s.pid) - before, err
}

// awaitIdle returns when the server has finished its background work, such as compactions, or after 30 s.
func (s *server) awaitIdle() error {
	window := s.r.period / 8
	for deadline := time.Now().Add(30 * time.Second); ; {
		_, cpu, err := s.timed(func() error { return retry.Sleep(s.r.ctx, window) })
		if err != nil || cpu <= window/20 || time.Now().After(deadline) {
			return err
		}
	}
}

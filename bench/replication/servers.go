//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/bench/peers/server"
)

func (r *rig) startPostgres(name string) (*database, error) {
	s, err := server.Postgres(r.ctx, name)
	r.cleanups = append(r.cleanups, s.Close)
	if err != nil {
		return nil, err
	}
	d, err := r.connect(s.Address)
	if err != nil {
		return nil, err
	}
	r.Versions["PostgreSQL"] = d.conn.PgConn().ParameterStatus("server_version")
	d.postmaster, err = s.Postmaster()
	// Autovacuum would run during the turn of another consumer, and the interval would delay the start of a subscription.
	return d, errors.Join(err, d.exec("ALTER SYSTEM SET autovacuum = off", "ALTER SYSTEM SET checkpoint_timeout = '1h'",
		"ALTER SYSTEM SET wal_retrieve_retry_interval = '100ms'", "SELECT pg_reload_conf()"))
}

func (r *rig) connect(url string) (*database, error) {
	conn, err := pgx.Connect(r.ctx, url)
	if err != nil {
		return nil, err
	}
	r.cleanups = append(r.cleanups, func() error { return conn.Close(context.WithoutCancel(r.ctx)) })
	return &database{ctx: r.ctx, conn: conn, url: url}, nil
}

// newTarget creates a database in the target server.
func (r *rig) newTarget(name string) (*database, error) {
	if err := r.target.exec("CREATE DATABASE " + name); err != nil {
		return nil, err
	}
	d, err := r.connect(strings.TrimSuffix(r.target.url, "postgres") + name)
	if err == nil {
		d.postmaster = r.target.postmaster
	}
	return d, err
}

func (r *rig) startKafka() (broker, error) {
	r.Versions["Kafka"] = server.KafkaVersion
	s, pid, err := server.Kafka(r.ctx, 1024)
	r.cleanups = append(r.cleanups, s.Close)
	return broker{address: s.Address, pid: pid}, err
}

type broker struct {
	address string
	pid     int
}

// process is a child whose unexpected exit ends the run.
type process struct {
	*exec.Cmd
	stopping atomic.Bool
	exited   chan struct{}
}

func (r *rig) spawn(name string, command ...string) (*process, error) {
	log, err := os.OpenFile(filepath.Join(r.dir, name+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	p := &process{Cmd: exec.CommandContext(r.ctx, command[0], command[1:]...), exited: make(chan struct{})}
	// Weir has its own settings.
	p.Stdout = log
	p.Stderr = log
	p.Env = append(os.Environ(), "GOGC=", "GOMEMLIMIT=")
	if err := p.Start(); err != nil {
		return nil, err
	}
	go func() {
		defer close(p.exited)
		_ = p.Wait() // ProcessState has the outcome.
		if !p.stopping.Load() {
			r.fail(fmt.Errorf("%s has ended: %s", name, p.ProcessState))
		}
	}()
	r.cleanups = append(r.cleanups, func() error { p.stop(syscall.SIGKILL); return nil })
	return p, nil
}

func (p *process) stop(with os.Signal) {
	p.stopping.Store(true)
	_ = p.Process.Signal(with) // It may have exited.
	<-p.exited
}

// cpuOf returns the CPU seconds of a process and of its children, including those that have exited, except for some.
func cpuOf(pid int, except ...int) float64 {
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // The pattern is valid.
	ticks := 0
	for _, file := range files {
		stat, _ := os.ReadFile(file) // The process may have exited.
		text := string(stat)
		fields := strings.Fields(text[strings.LastIndexByte(text, ')')+1:])
		id, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		if len(fields) < 15 || id != pid && fields[1] != strconv.Itoa(pid) || slices.Contains(except, id) {
			continue
		}
		for _, field := range fields[11:15] { // utime, stime, cutime and cstime
			n, _ := strconv.Atoi(field)
			ticks += n
		}
	}
	return float64(ticks) / 100
}

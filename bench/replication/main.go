//go:build unix

// Command replication measures REPLICATE beside a subscription of PostgreSQL and beside Debezium, for bench/report:
//
//	replication pgbench|distinct|tables [TRANSACTIONS]
//
// It runs on Linux in the root of a checkout, uses bin/weir, and prints one line of JSON. Kafka Connect listens on
// BENCH_PORT (default 19560). The servers keep their data in fixed directories, so a checkout can have only one run at
// a time.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/internal/base/retry"
)

var cases = map[string]func(*rig) error{
	"pgbench":  func(r *rig) error { return r.catchUp(pgbench(r.transactions)) },
	"distinct": func(r *rig) error { return r.catchUp(distinct(r.transactions)) },
	"tables":   func(r *rig) error { return r.memory(manyTables(r.transactions)) },
}

// rig is one run of a case.
type rig struct {
	Figures  []bench.Figure    `json:"figures"`
	Versions map[string]string `json:"versions"`

	// ctx ends when a process exits unexpectedly.
	ctx                context.Context
	fail               context.CancelCauseFunc
	dir                string
	port, transactions int
	source, target     *database
	cleanups           []func() error
}

func main() {
	if err := measure(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "replication:", err)
		os.Exit(1)
	}
}

func measure(args []string) (err error) {
	if len(args) == 0 || len(args) > 2 || cases[args[0]] == nil {
		return errors.New("the arguments are pgbench, distinct or tables, and optionally the number of transactions")
	}
	r := &rig{Versions: map[string]string{}, port: 19560, transactions: 100_000}
	if len(args) == 2 {
		if r.transactions, err = strconv.Atoi(args[1]); err != nil || r.transactions < 1000 || r.transactions > 1_000_000 {
			return fmt.Errorf("the number of transactions, %q, must be from 1000 to 1000000", args[1])
		}
	}
	if port := os.Getenv("BENCH_PORT"); port != "" {
		if r.port, err = strconv.Atoi(port); err != nil {
			return fmt.Errorf("BENCH_PORT: %w", err)
		}
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	r.ctx, r.fail = context.WithCancelCause(ctx)
	if r.dir, err = filepath.Abs(".cache/bench/replication"); err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(r.dir), os.MkdirAll(r.dir, 0o755)); err != nil {
		return err
	}
	if r.source, err = r.startPostgres("source"); err == nil {
		r.target, err = r.startPostgres("target")
	}
	if err == nil {
		err = cases[args[0]](r)
	}
	for _, cleanup := range slices.Backward(r.cleanups) {
		err = errors.Join(err, cleanup())
	}
	if err != nil {
		return fmt.Errorf("%w; the logs are in %s", err, r.dir)
	}
	return errors.Join(json.NewEncoder(os.Stdout).Encode(r), os.RemoveAll(r.dir))
}

// say reports progress, with the load average.
func say(format string, args ...any) {
	load, _ := os.ReadFile("/proc/loadavg") // The line is useful without it.
	minute, _, _ := strings.Cut(string(load), " ")
	fmt.Fprintf(os.Stderr, "%s (load %s) %s\n", time.Now().Format(time.TimeOnly), minute, fmt.Sprintf(format, args...))
}

// await polls a condition. An error means that it does not hold yet, as when a table has not been created.
func (r *rig) await(what string, interval time.Duration, holds func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(r.ctx, 10*time.Minute)
	defer cancel()
	for {
		ok, err := holds()
		if ok && err == nil {
			return nil
		}
		if cause := retry.Sleep(ctx, interval); cause != nil {
			return fmt.Errorf("waiting for %s: %w", what, errors.Join(cause, err))
		}
	}
}

// inTurn calls the steps until one fails.
func inTurn(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

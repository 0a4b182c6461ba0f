//go:build unix

// Command views measures the SQL server and its materialized views beside PostgreSQL, for bench/report:
//
//	views reads|writes|freshness|idle|backfill|written
//	views QUERY EVENTS [flink [OPTION...]]
//	views failover MEGABYTES
//
// The second form stores the result of a Nexmark query, or runs the query on Flink over the same topic. The third measures failovers
// and backups of three servers with that much data. The command runs in the root
// of a checkout, uses bin/weir, keeps its data in .cache, and prints one line of JSON.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/weirflow/weir/bench"
)

var cases = map[string]func(*rig) error{
	"reads": (*rig).reads, "writes": (*rig).writes, "freshness": (*rig).freshness, "idle": (*rig).idle, "backfill": (*rig).backfill,
	"written": (*rig).written,
}

// options are what the smoke test changes.
type options struct {
	binary, dir string
	// postgres is the URL of a server on this machine. If it is empty, the run starts its own.
	postgres string
	// orders is the number of rows in the table of that name, and views that of the idle views.
	orders, views int64
	// rounds is the number of failovers of each kind.
	rounds int
	// period is the duration of one measurement, and settle the time after which views count as idle.
	period, settle time.Duration
}

// rig is one run of a case.
type rig struct {
	bench.Result
	Versions map[string]string `json:"versions,omitempty"`
	Settings map[string]string `json:"settings,omitempty"`

	options
	ctx      context.Context
	cleanups []func() error
}

func main() {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	r, err := measure(ctx, options{binary: "bin/weir", dir: ".cache", orders: 1_000_000, views: 100, rounds: 3, period: 4 * time.Second, settle: 30 * time.Second}, os.Args[1:])
	cancel()
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(r)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "views:", err)
		os.Exit(1)
	}
}

func measure(ctx context.Context, o options, args []string) (r *rig, err error) {
	var run func(*rig) error
	if len(args) == 1 {
		run = cases[args[0]]
	} else if len(args) == 2 && args[0] == "failover" {
		if megabytes, err := strconv.ParseInt(args[1], 10, 64); err == nil && megabytes > 0 {
			run = func(r *rig) error { return r.failover(megabytes) }
		}
	} else if len(args) == 2 || len(args) > 2 && args[2] == "flink" {
		if events, err := strconv.ParseInt(args[1], 10, 64); err == nil && events > 0 {
			run = func(r *rig) error { return r.nexmark(args[0], events) }
			if len(args) > 2 {
				run = func(r *rig) error { return r.flink(args[0], events, args[3:]) }
			}
		}
	}
	if run == nil {
		return nil, fmt.Errorf("the arguments are one of %v, failover and a number of megabytes, or a Nexmark query and a number of events", slices.Sorted(maps.Keys(cases)))
	}
	r = &rig{options: o, ctx: ctx}
	if r.dir, err = os.MkdirTemp(o.dir, "views"); err != nil {
		return nil, err
	}
	err = run(r)
	for _, cleanup := range slices.Backward(r.cleanups) {
		err = errors.Join(err, cleanup())
	}
	return r, errors.Join(err, os.RemoveAll(r.dir))
}

// report adds a figure with Weir's value and, optionally, the peer's.
func (r *rig) report(what, unit string, values ...float64) {
	values = append(values, 0)
	r.Figures = append(r.Figures, bench.Figure{What: what, Unit: unit, Value: values[0], PeerValue: values[1]})
}

// reportLatency adds the median and the 99th percentile of Weir's samples and, optionally, of the peer's.
func (r *rig) reportLatency(what string, samples ...[]time.Duration) {
	for _, percent := range []int{50, 99} {
		var values []float64
		for _, all := range samples {
			slices.Sort(all)
			values = append(values, all[len(all)*percent/100].Seconds()*1000)
		}
		r.report(fmt.Sprintf("%s: p%d", what, percent), "ms", values...)
	}
}

// repeat calls f, at most once in an interval, until the returned function is called. That returns the first error of f.
func repeat(interval time.Duration, f func() error) (stop func() error) {
	stopped := make(chan struct{})
	ended := make(chan error, 1)
	go func() {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for {
			if err := f(); err != nil {
				ended <- err
				return
			}
			select {
			case <-tick.C:
			case <-stopped:
				ended <- nil
				return
			}
		}
	}()
	return func() error { close(stopped); return <-ended }
}

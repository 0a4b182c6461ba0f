//go:build linux

// Command scaling runs the same work on 1, 2 and 4 agents, each in a network namespace of its own, for bench/report:
//
//	scaling keyed|tpch
//
// It also measures stream storage on up to eight brokers, for several rounds at once:
//
//	scaling shares|links|join|root|kafka-links|kafka-join ROUNDS
//
// It runs as root on Linux in the root of a checkout, uses bin/weir, and prints one line of JSON.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/bench/floor"
	"github.com/weirflow/weir/internal/test/kit/netns"
	"github.com/weirflow/weir/internal/test/localcluster"
)

// parallelism is the same for all numbers of agents.
const parallelism = 4

// workload runs jobs on a cluster and checks their results.
type workload func(context.Context, *localcluster.Cluster) error

var workloads = map[string]func() workload{"keyed": keyed, "tpch": func() workload { return tpch }}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "scaling:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if len(args) == 2 && streamCases[args[0]] != nil {
		if rounds, err := strconv.Atoi(args[1]); err == nil && rounds > 0 {
			return runSeries(ctx, args[0], rounds)
		}
	}
	if len(args) != 1 || workloads[args[0]] == nil {
		return fmt.Errorf("the arguments are keyed, or tpch, or one of %v and a number of rounds", slices.Sorted(maps.Keys(streamCases)))
	}
	work := workloads[args[0]]()
	var result bench.Result
	var baseline float64
	for _, agents := range []int{1, 2, 4} {
		cpu, bytes, err := measure(ctx, agents, work)
		if err != nil {
			return fmt.Errorf("on %d agents: %w", agents, err)
		}
		what := fmt.Sprintf("agents: %d; ", agents)
		result.Figures = append(result.Figures,
			bench.Figure{What: what + "CPU, beside one agent", Unit: "s", Value: cpu, PeerValue: baseline, Peer: "one agent"},
			bench.Figure{What: what + "sent between hosts", Unit: "MB", Value: float64(bytes) / 1e6})
		if agents == 1 {
			baseline = cpu
		}
	}
	return json.NewEncoder(os.Stdout).Encode(result)
}

// measure returns the CPU seconds of a server and some agents during a workload, and the bytes of all packets between
// their hosts.
func measure(ctx context.Context, agents int, work workload) (cpu float64, bytes int64, err error) {
	root, err := os.Getwd()
	if err != nil {
		return 0, 0, err
	}
	dir, err := os.MkdirTemp("", "weir-bench-")
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	hosts, err := netns.Open("wsc", 1+agents, 1)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, hosts.Close()) }()
	c, err := localcluster.Start(ctx, localcluster.Options{
		Binary: filepath.Join(root, "bin/weir"), Dir: dir, Workers: agents, Slots: parallelism / agents, Secure: true,
		Host: func(node int) string { return hosts.Addr(node + 1) },
		Wrap: func(node int) []string { return hosts.Wrap(node + 1) },
		Configure: func(_ int, c map[string]any) {
			c["sql"] = map[string]any{"locations": []string{filepath.Join(root, ".cache/bench")}}
		},
	})
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	cpu = clusterCPU(c)
	bytes = hosts.Moved().Bytes
	err = work(ctx, c)
	return clusterCPU(c) - cpu, hosts.Moved().Bytes - bytes, err
}

// clusterCPU returns the CPU seconds of a cluster's processes, including the executors that have exited.
func clusterCPU(c *localcluster.Cluster) (seconds float64) {
	const ticksPerSecond = 100
	for pid := range c.Processes() {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			continue // It has exited, and counts for its parent.
		}
		afterName := string(stat[strings.LastIndexByte(string(stat), ')')+1:])
		for _, field := range strings.Fields(afterName)[11:15] { // utime, stime, cutime and cstime; see proc_pid_stat(5)
			ticks, _ := strconv.ParseFloat(field, 64)
			seconds += ticks / ticksPerSecond
		}
	}
	return seconds
}

// keyed returns the job of `weir bench cluster-keyed`. It computes the expected result first, so that the CPU time of an
// idle cluster is not measured meanwhile.
func keyed() workload {
	const events, keys = 100_000_000, 100_000
	want := floor.KeyedSum(events, keys, parallelism).Max
	return func(ctx context.Context, c *localcluster.Cluster) error {
		largest, err := bench.SubmitKeyed(ctx, c, events, keys, parallelism)
		if err == nil && largest != want {
			err = fmt.Errorf("the largest sum is %d instead of %d", largest, want)
		}
		return err
	}
}

// tpch submits each query as a job. The script compares the results with DuckDB's.
func tpch(ctx context.Context, c *localcluster.Cluster) error {
	script := exec.CommandContext(ctx, "bench/peers/sql/run", "cluster", "tpch")
	script.Env = c.CLI(ctx).Env
	script.Stderr = os.Stderr
	return script.Run()
}

//go:build !nobench

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/pprof"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/sdk/run"
)

// runBenchJob runs the job of a benchmark in an executor.
func runBenchJob() { bench.Program() }

func newBenchCmd() *cobra.Command {
	var o bench.Options
	var format, memory, audit, mode, cpuProfile, allocProfile string
	cmd := &cobra.Command{
		Use:   "bench CASE...|all|list",
		Short: "Benchmark the engine against hand-written programs",
		Long: `Bench runs benchmarks in this process. Each one runs a pipeline and a hand-written
program that does the same work without an engine (the baseline, or "floor"). Both are
measured in one run; compare their ratio between machines.

Benchmarks whose names begin with cluster- start agents on loopback, in a temporary
directory, and stop them afterwards.

With --checkpoint-interval or --state the pipeline stores its state on disk and takes
periodic checkpoints, whose cost is also reported.`,
		Example: `  weir bench list
  weir bench keyed
  weir bench keyed --events 100000000 --keys 1000000 -o json
  weir bench wordcount --input ./texts --parallelism 2 --runs 3
  weir bench latency --rate 10000
  weir bench keyed --keys 10000000 --checkpoint-interval 1s --memory 512MB -o json
  weir bench restart --keys 2000000
  weir bench cluster-keyed -o json
  weir bench cluster-recovery
  weir bench cluster-rescale --keys 5000000 --value 1000
  weir bench cluster-startup
  weir bench shuffle
  weir bench lookups
  weir bench nexmark --query q5 --events 10000000 -o json
  weir bench nexmark --query all --checkpoint-interval 10s --memory 512MB
  weir bench nexmark --events 10000000 --write ./events --as parquet
  weir bench nexmark --query q5 --input ./events
  weir bench files --query group --write ./rows --as csv --events 10000000
  weir bench files --query group --input ./rows --mode batch`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return misuse("name a benchmark, or all: %s", cmd.UseLine())
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) (failed error) {
			cases := bench.Cases()
			if args[0] == "list" {
				return listCases(cmd.OutOrStdout(), cases)
			}
			if err := oneOf("-o", format, "text", "json"); err != nil {
				return err
			}
			if memory != "" {
				n, err := run.ParseSize(memory)
				if err != nil {
					return misuse("--memory %s: %v", memory, err)
				}
				o.Memory = n
			}
			if err := oneOf("--mode", mode, "streaming", "batch"); err != nil {
				return err
			}
			o.Audit = run.Audit(audit)
			o.Mode = run.Mode(mode)
			chosen, err := chooseCases(cases, args)
			if err != nil {
				return err
			}
			if len(chosen) > 1 && o.Input != "" {
				return misuse("--input holds text for wordcount, events for nexmark and rows for files: name one of these benchmarks")
			}
			stop, err := profile(cpuProfile, allocProfile)
			if err != nil {
				return err
			}
			defer func() { failed = errors.Join(failed, stop()) }()
			for _, c := range chosen {
				variants, err := c.Variants(o)
				if err != nil {
					return err
				}
				for _, v := range variants {
					r, err := c.Run(cmd.Context(), v)
					if err != nil {
						return err
					}
					if err := printResult(cmd.OutOrStdout(), r, format); err != nil {
						return err
					}
				}
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.Int64Var(&o.Events, "events", 0, "number of records (default: depends on the benchmark)")
	f.Int64Var(&o.Keys, "keys", 0, "number of keys (default: depends on the benchmark)")
	f.IntVar(&o.Value, "value", 0, "bytes of state per key, for cluster-recovery and cluster-rescale")
	f.IntVar(&o.Parallelism, "parallelism", 2, "number of subtasks of each operator")
	f.Float64Var(&o.Rate, "rate", 0, "records per second, for latency; events per second of event time, for nexmark (default 10000)")
	f.StringVar(&o.Query, "query", "all", "for nexmark: q0 to q22; for files: group, window, sort, copy-numbers or copy-records; for sql-state: join or topn; or all")
	f.StringVar(&o.Input, "input", "", "directory of text files, for wordcount (default: 100 MB are generated); of events, for nexmark; of rows, for files")
	f.StringVar(&o.Write, "write", "", "for nexmark and files: write the events or rows to this directory, and run no query")
	f.StringVar(&o.As, "as", "jsonl", "format for --write: jsonl, avro, csv or parquet; --input detects it from the file names")
	f.StringVar(&mode, "mode", "streaming", "streaming or batch")
	f.IntVar(&o.Runs, "runs", 1, "number of runs, of which the best is reported")
	f.DurationVar(&o.Checkpoint, intervalFlag, 0, "time between checkpoints, such as 1s (default: no checkpoints, or 1s with --state; alias --checkpoint)")
	addAlias(f, intervalFlag, "checkpoint")
	f.StringVar(&o.State, "state", "", "directory or URL for checkpoints (default: a temporary directory)")
	f.StringVar(&o.Backend, "backend", "", "state backend: lsm or memory (default: lsm with checkpoints)")
	f.StringVar(&memory, "memory", "", "memory limit of the process, such as 512MiB (default: no limit)")
	f.StringVar(&audit, "audit", "", "action when record counts do not match: stop, hashes, warn or off (default stop)")
	f.StringVar(&cpuProfile, "cpu-profile", "", "write a CPU profile to this file")
	f.StringVar(&allocProfile, "alloc-profile", "", "write an allocation profile to this file")
	f.IntVar(&o.Agents, "agents", 0, "number of simulated agents, for scale (default 1000)")
	f.IntVar(&o.Tasks, "tasks", 0, "total number of simulated tasks (default 10 per agent)")
	f.StringVar(&o.Redis, "redis", "", "`PATH` of redis-server, for lookups (default: the one on PATH, or none)")
	f.StringVar(&o.Profile, "executor-profiles", "", "directory for executor profiles, for cluster benchmarks")
	f.BoolVar(&o.SQL, "sql", false, "for nexmark: run the SQL queries instead of the Go pipelines")
	f.BoolVar(&o.TimeBounds, "time-bounds", false, "with --sql: run q4, q9 and q20 as interval joins")
	f.BoolVar(&o.NoFloor, "no-floor", false, "skip the hand-written baseline")
	f.StringVarP(&format, "format", "o", "text", "text or json")
	return cmd
}

// profile starts the profiles that are asked for; stop writes them.
func profile(cpu, alloc string) (stop func() error, err error) {
	var c *os.File
	if cpu != "" {
		if c, err = os.Create(cpu); err == nil {
			err = pprof.StartCPUProfile(c)
		}
		if err != nil {
			return nil, fmt.Errorf("--cpu-profile: %w", err)
		}
	}
	return func() error {
		var err error
		if c != nil {
			pprof.StopCPUProfile()
			err = c.Close()
		}
		if alloc == "" {
			return err
		}
		a, aerr := os.Create(alloc)
		if aerr == nil {
			aerr = errors.Join(pprof.Lookup("allocs").WriteTo(a, 0), a.Close())
		}
		return errors.Join(err, aerr)
	}, nil
}

func chooseCases(cases []bench.Case, names []string) ([]bench.Case, error) {
	if len(names) == 1 && names[0] == "all" {
		return cases, nil
	}
	var chosen []bench.Case
	for _, name := range names {
		found := false
		for _, c := range cases {
			if c.Name == name {
				chosen = append(chosen, c)
				found = true
			}
		}
		if !found {
			var known []string
			for _, c := range cases {
				known = append(known, c.Name)
			}
			return nil, misuse("no benchmark %q: choose one of %s, or all", name, strings.Join(known, ", "))
		}
	}
	return chosen, nil
}

func listCases(w io.Writer, cases []bench.Case) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, c := range cases {
		fmt.Fprintf(t, "%s\t%s\n", c.Name, c.What)
	}
	return t.Flush()
}

// printFigures prints what a case of clusters has measured, a line each.
func printFigures(w io.Writer, r bench.Result) error {
	fmt.Fprintf(w, "%s\t%d events\t%.1f s\n", r.Case, r.Events, r.WallS)
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, f := range r.Figures {
		fmt.Fprintf(t, "  %s\t%.4g %s", f.What, f.Value, f.Unit)
		if f.Goal > 0 {
			fmt.Fprintf(t, "\tgoal %.4g", f.Goal)
		}
		if f.PeerValue > 0 {
			fmt.Fprintf(t, "\t%s: %.4g", f.Peer, f.PeerValue)
		}
		fmt.Fprintln(t)
	}
	return t.Flush()
}

func printResult(w io.Writer, r bench.Result, format string) error {
	if format == "json" {
		return json.NewEncoder(w).Encode(r)
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "%s\t%d events\t%.2f s\t%.2f M/s\t%.2f CPU s\t%.0f MB\t%.4f allocs/event",
		strings.TrimSpace(r.Case+" "+r.Query), r.Events, r.WallS, r.EventsPerS/1e6, r.CPUS, r.PeakRSSMB, r.AllocsPerEvent)
	if r.FloorPerS > 0 {
		fmt.Fprintf(t, "\tfloor %.2f M/s\tratio %.2f", r.FloorPerS/1e6, r.RatioToFloor)
	}
	if s := r.Shuffle; s != nil {
		fmt.Fprintf(t, "\tframes of %d bytes\t%.0f MB/s, bare %.0f\t%.1f CPU µs each, bare %.1f: ratio %.2f",
			s.FrameBytes, s.MBPerS, s.BareMBPerS, s.CPUMicros, s.BareCPUMicros, s.CPURatio)
	}
	if len(r.Figures) > 0 {
		return printFigures(w, r)
	}
	if s := r.Scale; s != nil {
		fmt.Fprintf(t, "\t%d agents, %d jobs, %d tasks\tdecisions: new %.1f ms, idle %.1f ms, ten lost %.1f ms\tlog: %.0f bytes per agent, %.0f per task, %d entries",
			s.Agents, s.Jobs, s.Tasks, s.DecideNewMS, s.DecideIdleMS, s.DecideLostMS, s.LogBytesPerAgent, s.LogBytesPerTask, s.LogEntries)
		fmt.Fprintf(t, "\tjoined in %.1f s, started in %.1f s\t%.0f heartbeats/s\tleader %.2f CPU, %.0f MB\tlate p99 %.1f ms",
			s.JoinS, s.StartS, s.HeartbeatsPerS, s.LeaderCPU, s.LeaderRSSMB, s.LateP99MS)
	}
	if r.P99MS > 0 {
		fmt.Fprintf(t, "\tp50 %.3f ms\tp99 %.3f ms\tp99.9 %.3f ms", r.P50MS, r.P99MS, r.P999MS)
	}
	if r.FirstRecordMS > 0 {
		fmt.Fprintf(t, "\tfirst record after %.2f ms", r.FirstRecordMS)
	}
	if c := r.Checkpoints; c != nil {
		fmt.Fprintf(t, "\t%d checkpoints\tp50 %.1f ms\tp99 %.1f ms\t%.1f MB\tpause p99 %.3f ms",
			c.Count, c.P50MS, c.P99MS, float64(c.Bytes)/1e6, r.BarrierPauseP99MS)
	}
	if s := r.Restart; s != nil {
		fmt.Fprintf(t, "\t%.1f MB of state, loaded in %.1f s\tfirst result after %.1f ms\t%.2f MB changed\t%.2f MB per checkpoint",
			float64(s.StateBytes)/1e6, s.LoadS, s.FirstResultMS, float64(s.ChangedBytes)/1e6, float64(s.EpochBytes)/1e6)
	}
	fmt.Fprintln(t)
	return t.Flush()
}

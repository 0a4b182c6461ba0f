package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/internal/node/beam"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/web"
)

func newBeamCmd() *cobra.Command {
	var o beam.Options
	var dev bool
	var memory, format, level string
	cmd := &cobra.Command{
		Use: "beam --dev [flags]", Short: "Run Apache Beam's pipelines in this process", Args: atMost(0),
		Long: `Beam is a runner for Apache Beam's portable pipelines, whatever SDK they are written with: their
programs submit them to the port where it listens, and start the workers that run their code, or have them
started. It says in one line when it is ready. What it cannot run it refuses when a pipeline is submitted.

Pipelines whose input has an end run in batch mode, others as streams; the pipeline option weir_mode says
it otherwise. Other options are parallelism, sdk_worker_parallelism, weir_epoch_interval, weir_state and
weir_savepoint. Python's client learns their names from here; a program in Go defines flags of these names.

With --state jobs keep their epochs there, go on from the last one after failures, and can be updated by
a pipeline with the option update. Ctrl-C cancels all jobs and ends.

It has neither TLS nor tokens, and a pipeline may run any command: let it listen on loopback only, unless
you trust all who reach it.`,
		Example: `  weir beam --dev
  weir beam --dev --listen 127.0.0.1:8099 --memory 1GB --state ./state

  go run ./wordcount --runner=universal --endpoint=localhost:8099 --environment_type=LOOPBACK
  python -m apache_beam.examples.wordcount --output=counts --runner=PortableRunner \
      --job_endpoint=localhost:8099 --environment_type=LOOPBACK`,
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.BoolVar(&dev, "dev", false, "be a runner of one process, whose jobs end with it")
	f.StringVar(&o.Listen, "listen", "127.0.0.1:8099", "`HOST:PORT` for clients and SDK workers")
	f.StringVar(&o.Advertise, "advertise", "", "`HOST:PORT` that workers are told (default: that of --listen)")
	f.StringVar(&memory, "memory", "", "what the process may take, such as 512MiB (default: no limit)")
	f.StringVar(&o.State, "state", "", "`DIR` or URL where jobs keep their epochs (default: they keep nothing)")
	f.StringVar(&o.Data, "data", "", "`DIR` for artifacts and working files, which are gone at the end (default: that for temporary files)")
	f.IntVar(&o.Parallelism, "parallelism", 0, "number of subtasks of each operator, for jobs that do not say (default: CPUs)")
	f.DurationVar(&o.Epoch, intervalFlag, 0, "checkpoint interval of jobs that do not set one (default 1s; alias --epoch)")
	addAlias(f, intervalFlag, olderIntervalFlag)
	f.StringVar(&level, "log-level", "info", "least level of what is logged: debug, info, warn or error")
	f.StringVarP(&format, "format", "o", "text", "text or json: how it says that it is ready, and logs")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if !dev {
			return misuse("weir beam runs pipelines in one process, whose jobs end with it: say so with --dev")
		}
		if err := oneOf("-o", format, "text", "json"); err != nil {
			return err
		}
		if memory != "" {
			n, err := run.ParseSize(memory)
			if err != nil || n < beam.LeastMemory {
				return misuse("--memory %s: it must be a size of at least 64 MB, such as 512MiB", memory)
			}
			o.Memory = n
		}
		var least slog.Level
		if err := least.UnmarshalText([]byte(level)); err != nil {
			return misuse("--log-level %s: it must be debug, info, warn or error", level)
		}
		h := slog.HandlerOptions{Level: least}
		o.Log = slog.New(slog.NewTextHandler(os.Stderr, &h))
		if format == "json" {
			o.Log = slog.New(slog.NewJSONHandler(os.Stderr, &h))
		}
		o.EnsureDefaults()
		if err := o.Validate(); err != nil {
			return misuse("%w", err)
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return runBeam(ctx, cmd, o, format)
	}
	return cmd
}

// runBeam serves until the context ends.
func runBeam(ctx context.Context, cmd *cobra.Command, o beam.Options, format string) error {
	s, err := beam.Open(o)
	if err != nil {
		return err
	}
	if format == "json" {
		err = json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]string{"state": "ready", "endpoint": s.Addr()})
	} else {
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "weir beam is ready: submit pipelines to %s\n", s.Addr())
	}
	if err != nil {
		o.Log.Warn("nobody hears that the runner is ready", "error", err)
	}
	if web.Exposure(web.Listen{Address: s.Addr()}) != nil {
		o.Log.Warn("whoever reaches this address may run any command here: there are neither TLS nor tokens", "address", s.Addr())
	}
	return s.Serve(ctx)
}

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
		Use: "beam --dev [flags]", Short: "Run Apache Beam pipelines in this process", Args: atMost(0),
		Long: `Beam starts a portable runner for Apache Beam pipelines written with any SDK. Programs submit pipelines
to its job service port. The SDK workers that run user code are started by the program or by the runner. The
command prints one line when it is ready. Pipelines with unsupported features are rejected at submission.

Bounded pipelines run in batch mode and unbounded ones in streaming mode; the pipeline option weir_mode overrides
this. Other options are parallelism, sdk_worker_parallelism, weir_checkpoint_interval, weir_state and
weir_savepoint. The Python client discovers these options; a Go program must define flags with these names.

With --state, jobs store checkpoints there, resume from the latest one after a failure, and can be updated by
a pipeline with the option update. Ctrl-C cancels all jobs and exits.

The runner has no TLS or authentication, and a pipeline can run any command. Listen only on loopback, unless
you trust everyone who can reach the port.`,
		Example: `  weir beam --dev
  weir beam --dev --listen 127.0.0.1:8099 --memory 1GB --state ./state

  go run ./wordcount --runner=universal --endpoint=localhost:8099 --environment_type=LOOPBACK
  python -m apache_beam.examples.wordcount --output=counts --runner=PortableRunner \
      --job_endpoint=localhost:8099 --environment_type=LOOPBACK`,
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.BoolVar(&dev, "dev", false, "run a single-process runner, whose jobs end when it exits")
	f.StringVar(&o.Listen, "listen", "127.0.0.1:8099", "`HOST:PORT` for clients and SDK workers")
	f.StringVar(&o.Advertise, "advertise", "", "`HOST:PORT` advertised to SDK workers (default: the --listen address)")
	f.StringVar(&memory, "memory", "", "memory limit of the process, such as 512MiB (default: no limit)")
	f.StringVar(&o.State, "state", "", "`DIR` or URL where jobs store checkpoints (default: no checkpoints)")
	f.StringVar(&o.Data, "data", "", "`DIR` for artifacts and working files, which are removed on exit (default: the temporary directory)")
	f.IntVar(&o.Parallelism, "parallelism", 0, "parallelism of jobs that do not set one (default: the number of CPUs)")
	f.DurationVar(&o.Epoch, intervalFlag, 0, "checkpoint interval of jobs that do not set one (default 1s; alias --epoch)")
	addAlias(f, intervalFlag, olderIntervalFlag)
	f.StringVar(&level, "log-level", "info", "minimum log level: debug, info, warn or error")
	f.StringVarP(&format, "format", "o", "text", "format of the ready message and the log: text or json")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if !dev {
			return misuse("weir beam requires --dev: it runs pipelines in a single process, and its jobs end when it exits")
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
		o.Log.Warn("cannot print the ready message", "error", err)
	}
	if web.Exposure(web.Listen{Address: s.Addr()}) != nil {
		o.Log.Warn("anyone who can reach this address can run any command on this host: there is no TLS or authentication", "address", s.Addr())
	}
	return s.Serve(ctx)
}

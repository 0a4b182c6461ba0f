package main

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/agent"
	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/internal/node/idle"
)

func newAgentCmd() *cobra.Command {
	var file string
	var dev bool
	cmd := &cobra.Command{
		Use: "agent [flags]", Short: "Run a cluster agent on this host", Args: atMost(0),
		Long: `Agent is the cluster daemon. It runs the executors of jobs on this host. One, three or five agents of a
cluster are also servers: they schedule executors and serve the HTTP API that weir jobs, weir job and weir node use.

With --dev the agent is a single-node cluster that listens on loopback. Its data directory is temporary and is
removed on exit, unless you set --data-dir. weir dev also opens the ports for Kafka and PostgreSQL clients.

The configuration comes from the file, from environment variables that begin with WEIR_AGENT_, and from flags; see
weir config print. Without TLS and tokens the agent listens only on loopback.`,
		Example: `  weir agent --dev
  weir agent --dev --listen-kafka 127.0.0.1:9092 --data-dir weir-data
  weir agent --dev --listen-postgres 127.0.0.1:5432 --data-dir weir-data
  weir agent --config agent.yaml
  weir agent --server-enabled --server-bootstrap-expect 3 --join 10.0.0.1:7471 --config agent.yaml`,
	}
	config.Register(cmd.Flags())
	cmd.Flags().SortFlags = false
	cmd.Flags().StringVar(&file, "config", "", "the agent's configuration `FILE`")
	cmd.Flags().BoolVar(&dev, "dev", false, "run a temporary single-node cluster for development")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		l, err := config.Load(config.Inputs{File: file, Environ: os.Environ(), Flags: cmd.Flags()})
		if err != nil {
			return &exitError{code: 2, err: err}
		}
		o := agent.Options{Audit: slog.New(slog.NewJSONHandler(os.Stderr, nil)).With("log", "audit")}
		if dev {
			if o.WorkingDir, err = makeSingleNode(&l.Config); err != nil {
				return err
			}
			if l.Source("data_dir").Kind == "default" {
				dir, err := os.MkdirTemp("", "weir-dev-")
				if err != nil {
					return err
				}
				defer os.RemoveAll(dir)
				l.DataDir = dir
				if l.Listen.Kafka != "" {
					fmt.Fprintln(cmd.ErrOrStderr(), "warning: the streams will be deleted when the agent exits; set --data-dir to keep them")
				}
				if l.Listen.Postgres != "" && l.Database.Storage == "" {
					fmt.Fprintln(cmd.ErrOrStderr(), "warning: the databases will be deleted when the agent exits; set --data-dir to keep them")
				}
			}
		}
		if err := l.Check(); err != nil {
			return &exitError{code: 2, err: err}
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		o.Config = l.Config
		return runAgent(ctx, o, func(context.Context, *agent.Agent) {})
	}
	cmd.AddCommand(newAgentRecoverCmd())
	return cmd
}

// makeSingleNode configures a cluster of one agent, and returns the directory to which relative paths in SQL and jobs refer.
func makeSingleNode(c *config.Config) (workingDir string, _ error) {
	c.Server.Enabled = true
	c.Server.BootstrapExpect = 1
	if c.ExecutorUser != "" { // That user may have no access to the directory.
		return "", nil
	}
	return os.Getwd()
}

// runAgent completes the options, and runs an agent until ctx ends. It calls beside on another goroutine.
func runAgent(ctx context.Context, options agent.Options, beside func(context.Context, *agent.Agent)) error {
	c := &options.Config
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	var level slog.Level
	if err := level.UnmarshalText([]byte(cmp.Or(c.Log.Level, "info"))); err != nil {
		return &exitError{code: 2, err: fmt.Errorf("log.level: %w", err)}
	}
	o := &slog.HandlerOptions{Level: level}
	var h slog.Handler = slog.NewTextHandler(os.Stderr, o)
	if strings.EqualFold(c.Log.Format, "json") {
		h = slog.NewJSONHandler(os.Stderr, o)
	}
	log := slog.New(h)
	options.Version = agentVersion()
	options.Program = exe
	options.Log = log
	a, err := agent.Open(options)
	if err != nil {
		return err
	}
	small, done := context.WithCancel(ctx)
	var side sync.WaitGroup
	defer side.Wait()
	defer done()
	side.Go(func() {
		if err := idle.Forget(small, startsWithin); err != nil {
			log.Debug("cannot release memory that was needed only at startup", "err", err)
		}
	})
	side.Go(func() { beside(small, a) })
	return a.Run(ctx)
}

// startsWithin is when an agent has long done what it does but once.
const startsWithin = 3 * time.Second

// agentVersion returns the release as agents compare it: without the v of modules, and "devel" for a build that has no
// version.
func agentVersion() string {
	v := readVersion().Version
	if strings.HasPrefix(v, "(") {
		return "devel"
	}
	return strings.TrimPrefix(v, "v")
}

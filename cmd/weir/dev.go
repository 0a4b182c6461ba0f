package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirflow/weir/agent"
	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/internal/base/atomicfile"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/node/sqljob/sqlserver"
)

// anyPort lets the operating system choose a port on loopback.
const anyPort = "127.0.0.1:0"

// devFlags are the flags that the help of weir dev lists, with their descriptions there.
var devFlags = map[string]string{
	"data-dir":        "`DIR` for the streams, the databases and the jobs (default: weir-data)",
	"listen-http":     "`HOST:PORT` of the web UI and the HTTP API (default: 127.0.0.1:7470)",
	"listen-kafka":    "`HOST:PORT` for Kafka clients (default: 127.0.0.1:9092)",
	"listen-postgres": "`HOST:PORT` for PostgreSQL clients (default: 127.0.0.1:5432)",
	"log-level":       "`LEVEL` of the log: debug, info, warn or error (default: error)",
}

func newDevCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "dev", Short: "Start streams, jobs, a database and the web UI on this machine", Args: atMost(0),
		Long: `Dev starts a cluster of one agent on loopback, with a port for Kafka clients, a port for PostgreSQL clients and the
web UI. It prints their addresses when they are ready. If a default port is in use, it says so and takes the next free one.

The data stays in the directory weir-data when you stop it with Ctrl-C. Relative paths in SQL and jobs refer to the directory in
which you start it. Every configuration key of weir agent is also a flag of this command.`,
		Example: `  weir dev
  weir dev --data-dir ~/weir-data --listen-postgres 127.0.0.1:15432`,
		RunE: runDev,
	}
	config.Register(cmd.Flags())
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		f.Usage = devFlags[f.Name]
		f.DefValue = ""
		f.Hidden = f.Usage == ""
	})
	return cmd
}

func runDev(cmd *cobra.Command, _ []string) error {
	l, err := config.Load(config.Inputs{Environ: os.Environ(), Flags: cmd.Flags()})
	if err != nil {
		return &exitError{code: 2, err: err}
	}
	var o agent.Options
	if o.WorkingDir, err = makeSingleNode(&l.Config); err != nil {
		return err
	}
	setDevDefaults(l)
	if err := l.Check(); err != nil {
		return &exitError{code: 2, err: err}
	}
	if sqlserver.InUse(l.DataDir) {
		return fmt.Errorf("another weir process is using the directory %s: use or stop that process, or choose another directory with --data-dir", l.DataDir)
	}
	// The ports stay open until the agent takes them, so that no other process can.
	opened := map[string]net.Listener{}
	for _, port := range []struct {
		key, purpose string
		address      *string
	}{{"http", "the web UI", &l.Listen.HTTP}, {"kafka", "Kafka clients", &l.Listen.Kafka}, {"postgres", "PostgreSQL clients", &l.Listen.Postgres}} {
		if *port.address == "" {
			return misuse("--listen-%s must not be empty: to run without that port, use weir agent --dev", port.key)
		}
		listener, err := net.Listen("tcp", *port.address)
		if errors.Is(err, syscall.EADDRINUSE) && l.Source("listen."+port.key).Kind == "default" {
			listener, err = listenAbove(cmd.ErrOrStderr(), *port.address, port.purpose)
		}
		if err != nil {
			return fmt.Errorf("%w: choose another address with --listen-%s", err, port.key)
		}
		defer listener.Close()
		*port.address = listener.Addr().String()
		opened[*port.address] = listener
	}
	o.Config = l.Config
	o.Host.Listen = func(address string) (net.Listener, error) {
		if listener := opened[address]; listener != nil {
			return listener, nil
		}
		return net.Listen("tcp", address)
	}
	return runAgent(cmd.Context(), o, func(ctx context.Context, a *agent.Agent) {
		warnIfStartedElsewhere(cmd.ErrOrStderr(), l.DataDir)
		for !a.Serves() {
			if retry.Sleep(ctx, 20*time.Millisecond) != nil {
				return
			}
		}
		fmt.Fprint(cmd.OutOrStdout(), devGreeting(&l.Config, a.Node().HTTP))
	})
}

// setDevDefaults replaces the defaults of an agent.
func setDevDefaults(l *config.Loaded) {
	set := func(key string, field *string, value string) {
		if l.Source(key).Kind == "default" {
			*field = value
		}
	}
	set("listen.kafka", &l.Listen.Kafka, "127.0.0.1:9092")
	set("listen.postgres", &l.Listen.Postgres, "127.0.0.1:5432")
	set("listen.gossip", &l.Listen.Gossip, anyPort)
	set("listen.rpc", &l.Listen.RPC, anyPort)
	set("listen.beam", &l.Listen.Beam, "")
	set("log.level", &l.Log.Level, "error")
}

// listenAbove listens on the next free port after one that is in use. Unlike a random port, that is usually the same after a restart.
func listenAbove(messages io.Writer, taken, purpose string) (l net.Listener, err error) {
	const tries = 100
	host, port, _ := net.SplitHostPort(taken) // The system has accepted the address.
	first, _ := strconv.Atoi(port)
	for next := first + 1; next <= first+tries; next++ {
		if l, err = net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(next))); err == nil {
			fmt.Fprintf(messages, "weir: port %d is in use, so the port for %s is %d\n", first, purpose, next)
			break
		}
	}
	return l, err
}

func devGreeting(c *config.Config, url string) string {
	host, port, _ := net.SplitHostPort(c.Listen.Postgres) // It is the address of a listener.
	export := ""
	at, err := (&cluster{context: os.Getenv("WEIR_CONTEXT"), address: os.Getenv("WEIR_ADDRESS")}).resolve()
	if err != nil || !slices.Equal(at.Addresses, []string{url}) {
		export = "  export WEIR_ADDRESS=" + url + "\n"
	}
	return fmt.Sprintf(`Weir is ready. It keeps its data in %[1]s, and Ctrl-C stops it.

  Web UI      %[2]s
  Kafka       %[3]s
  PostgreSQL  %[4]s

Try these commands in another terminal:

%[5]s  weir ui --open
  weir stream create clicks && echo '{"page": "/home"}' | weir stream produce clicks
  psql -h %[6]s -p %[7]s -U weir weir    # or: weir sql --database weir
`, c.DataDir, url, c.Listen.Kafka, c.Listen.Postgres, export, host, port)
}

// warnIfStartedElsewhere warns if the relative paths that a data directory may store have referred to another directory.
func warnIfStartedElsewhere(messages io.Writer, dataDir string) {
	path := filepath.Join(dataDir, "working-directory")
	before, _ := os.ReadFile(path) // It is missing at the first start.
	now, err := os.Getwd()
	if err != nil || string(before) == now {
		return
	}
	if len(before) > 0 {
		fmt.Fprintf(messages, "weir: %s was last used from %s; the relative paths of its tables, sources and sinks now refer to %s\n", dataDir, before, now)
	}
	_ = atomicfile.WriteFile(path, []byte(now), 0o600) // Only the next warning depends on it.
}

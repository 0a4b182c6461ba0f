package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/obs/display"
)

// cluster is how a command reaches one, and how it shows what it gets.
type cluster struct {
	context, address string
	format           string
	watch            bool
}

// Forms of output.
var tables = []string{"text", "wide", "json"}

// addClusterFlags adds the flags of a command that speaks to a cluster.
func addClusterFlags(cmd *cobra.Command) *cluster {
	c := &cluster{format: "text"}
	cmd.Flags().StringVar(&c.context, "context", os.Getenv("WEIR_CONTEXT"), "`NAME` of the cluster's context, see weir context (WEIR_CONTEXT)")
	cmd.Flags().StringVar(&c.address, "address", os.Getenv("WEIR_ADDRESS"), "`URL` of a server; overrides the context's address (WEIR_ADDRESS)")
	return c
}

// formats adds -o text|wide|json.
func (c *cluster) formats(cmd *cobra.Command) *cluster {
	cmd.Flags().StringVarP(&c.format, "format", "o", "text", "output `FORMAT`: text, wide or json")
	return c
}

// watches adds -w.
func (c *cluster) watches(cmd *cobra.Command) *cluster {
	cmd.Flags().BoolVarP(&c.watch, "watch", "w", false, "refresh the output on every change, until Ctrl-C; with -o json, print one line per change")
	return c
}

func (c *cluster) checkFormat() error { return oneOf("-o", c.format, tables...) }

// defaultAddress is where weir agent --dev listens.
const defaultAddress = "http://127.0.0.1:7470"

// connect makes a client of the cluster that flags, environment or the current context name.
func (c *cluster) connect() (*client.Client, error) {
	at, err := c.resolve()
	if err != nil {
		return nil, err
	}
	return at.client()
}

// resolve applies the flags and the environment to the selected context.
func (c *cluster) resolve() (clusterContext, error) {
	f, err := readContexts()
	if err != nil {
		return clusterContext{}, err
	}
	at := clusterContext{Addresses: []string{defaultAddress}}
	if name := cmp.Or(c.context, f.Current); name != "" {
		found := f.find(name)
		if found == nil {
			return at, misuse("there is no context %q (weir context list shows them)", name)
		}
		at = *found
	}
	if c.address != "" {
		at.Addresses = strings.Split(c.address, ",")
	}
	if file := os.Getenv("WEIR_TOKEN_FILE"); file != "" {
		at.TokenFile = file
	}
	return at, nil
}

// reportRetry explains a long wait. It says nothing about a short one, such as an election.
func reportRetry(err error, elapsed time.Duration) {
	if elapsed > 10*time.Second {
		fmt.Fprintln(os.Stderr, "weir: retrying:", display.Line(err.Error()))
	}
}

// client returns a client for the context.
func (x *clusterContext) client() (*client.Client, error) {
	config, err := x.clientConfig()
	if err != nil {
		return nil, err
	}
	cl, err := client.New(config)
	if err != nil {
		return nil, misuse("%w", err)
	}
	return cl, nil
}

// clientConfig loads the credentials of the context.
func (x *clusterContext) clientConfig() (client.Config, error) {
	config := client.Config{Addresses: x.Addresses, Retrying: reportRetry, SilenceTimeout: 10 * time.Second}
	files := certs.Files{CA: x.CA, Cert: x.Cert, Key: x.Key}
	if err := files.Check(); err != nil {
		return config, err
	}
	if files.Given() {
		id, err := certs.Load(files, certs.Options{})
		if err != nil {
			return config, err
		}
		config.TLS = id.ClientConfig(certs.Server, certs.Agent)
	}
	if x.TokenFile != "" {
		data, err := os.ReadFile(x.TokenFile)
		if err != nil {
			return config, fmt.Errorf("reading the token: %w", err)
		}
		if config.Token = strings.TrimSpace(string(data)); config.Token == "" || len(config.Token) > 1024 || strings.ContainsAny(config.Token, " \n") {
			return config, fmt.Errorf("%s does not contain a token: create one with weir token create", x.TokenFile)
		}
	}
	return config, nil
}

// explained says in addition what to do where no server could be reached.
func explained(err error) error {
	if errors.Is(err, client.ErrUnreachable) {
		return fmt.Errorf("%w (is the agent running? weir context list shows the configured addresses)", err)
	}
	return err
}

// with runs a command that asks the cluster.
func (c *cluster) with(do func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if err := c.checkFormat(); err != nil {
			return err
		}
		cl, err := c.connect()
		if err != nil {
			return err
		}
		defer cl.CloseIdle()
		return explained(do(cmd.Context(), cl, cmd, args))
	}
}

// show writes a value as -o says: a table, or JSON.
func (c *cluster) show(w io.Writer, v any, table func(t *tabwriter.Writer, wide bool)) error {
	switch {
	case c.format == "json" && c.watch:
		e := json.NewEncoder(w) // a line
		e.SetEscapeHTML(false)
		return e.Encode(v)
	case c.format == "json":
		return writeJSON(w, v)
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	table(t, c.format == "wide")
	return t.Flush()
}

// repeat shows what read gives; with -w again whenever it has changed. read gets the
// index of what was shown last, and says whether nothing more will come.
func (c *cluster) repeat(w io.Writer, read func(client.Wait) (index uint64, show func(io.Writer) error, last bool, err error)) error {
	index, show, last, err := read(client.Wait{})
	if err != nil {
		return err
	}
	for first := true; ; first = false {
		if err := c.again(w, first, show); err != nil {
			return err
		}
		if !c.watch || last {
			return nil
		}
		for shown := index; index <= shown; {
			// Where there is nothing there is no index: any is newer then.
			if index, show, last, err = read(client.Wait{Index: max(shown, 1)}); err != nil {
				return err
			}
		}
	}
}

// repeatList is repeat for a list that comes in pages, of which the first one waits.
func repeatList[T any](c *cluster, w io.Writer, read func(client.Page, client.Wait) (items []T, next string, index uint64, err error), show func(io.Writer, []T) error) error {
	return c.repeat(w, func(wait client.Wait) (uint64, func(io.Writer) error, bool, error) {
		var newest uint64
		all, err := client.All(func(p client.Page) ([]T, string, error) {
			if p.Cursor != "" {
				wait = client.Wait{}
			}
			items, next, index, err := read(p, wait)
			newest = max(newest, index)
			return items, next, err
		})
		return newest, func(w io.Writer) error { return show(w, all) }, false, err
	})
}

// again shows once more: on a terminal in the same place.
func (c *cluster) again(w io.Writer, first bool, show func(io.Writer) error) error {
	f, ok := w.(*os.File)
	switch terminal := ok && term.IsTerminal(int(f.Fd())); {
	case c.format == "json":
	case terminal && c.watch:
		fmt.Fprint(w, "\x1b[H\x1b[2J")
	case !first:
		fmt.Fprintln(w)
	}
	return show(w)
}

// exactly wants n arguments, called what.
func exactly(n int, what string) cobra.PositionalArgs { return between(n, n, what) }

// between wants least to most arguments, called what.
func between(least, most int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < least:
			return misuse("name %s: %s", what, cmd.UseLine())
		case len(args) > most:
			return tooMuch(cmd, args[most])
		case slices.Contains(args, ""):
			return misuse("name %s, and not \"\": %s", what, cmd.UseLine())
		}
		return nil
	}
}

// moment is a time of the API for people.
func moment(micro int64) string {
	if micro == 0 {
		return "-"
	}
	return time.UnixMicro(micro).UTC().Format(time.RFC3339)
}

// lasting is a span of the API for people.
func lasting(micros int64) string {
	return (time.Duration(micros) * time.Microsecond).Round(time.Millisecond).String()
}

// dash is a dash for nothing.
func dash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// number is one that counts from 1, and a dash for none.
func number(n uint64) string {
	if n == 0 {
		return "-"
	}
	return strconv.FormatUint(n, 10)
}

// done tells what a request has come to.
func (c *cluster) done(w io.Writer, about string, d api.Done) error {
	return c.show(w, d, func(t *tabwriter.Writer, _ bool) {
		text := about + ": " + display.Line(d.Message)
		if d.Location != "" {
			text += " to " + d.Location
		}
		fmt.Fprintln(t, text)
	})
}

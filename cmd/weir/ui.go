package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/web/ui"
)

func newUICmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ui",
		Short: "Open the web UI of a cluster",
		Long: `UI prints a single-use link to the cluster's web UI, and serves the browser that opens it until
Ctrl-C. It forwards requests to the cluster with the certificate and token of your context.

A server on this host that requires neither serves the web UI directly at its own address, such as
http://127.0.0.1:7470.

The web UI can also show a single-process job that was started with --metrics; weir run --ui does both steps.`,
		Example: `  weir ui
  weir ui --open
  weir ui --context prod --listen 127.0.0.1:8070
  weir ui --address http://127.0.0.1:9400 --job`,
		Args: atMost(0),
	}
	c := addClusterFlags(cmd)
	listen := cmd.Flags().String("listen", "127.0.0.1:0", "loopback `ADDRESS` to listen on; port 0 picks a free port")
	open := cmd.Flags().Bool("open", false, "open the link in the browser")
	job := cmd.Flags().Bool("job", false, "the address belongs to a single-process job (--metrics): wait until it responds, and exit when it stops responding")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, _ []string) error {
		host, _, err := net.SplitHostPort(*listen)
		if ip := net.ParseIP(host); err != nil || ip == nil || !ip.IsLoopback() {
			return misuse("--listen %s: it must be a loopback address and port, such as 127.0.0.1:8070", *listen)
		}
		answers := func() error {
			_, err := cl.Members(ctx, client.Page{Limit: 1})
			return err
		}
		err = answers() // better told here than by an empty page
		for began := time.Now(); *job && err != nil && ctx.Err() == nil && time.Since(began) < jobStarts; err = answers() {
			time.Sleep(100 * time.Millisecond)
		}
		if err != nil {
			return err
		}
		if *job {
			var gone context.CancelFunc
			ctx, gone = context.WithCancel(ctx)
			defer gone()
			go func() {
				for answers() == nil {
					time.Sleep(time.Second)
				}
				gone()
			}()
		}
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", *listen)
		if err != nil {
			return fmt.Errorf("listening: %w", err)
		}
		gate := ui.NewGate(l.Addr().String(), cl.Proxy())
		link := gate.Link()
		fmt.Fprintln(cmd.OutOrStdout(), link)
		fmt.Fprintln(cmd.ErrOrStderr(), "The link works once. Press Ctrl-C to exit.")
		if *open {
			if err := browse(ctx, link); err != nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "Cannot start a browser:", err)
			}
		}
		return answer(ctx, l, gate)
	})
	return cmd
}

// jobStarts is how long a job may take until it answers.
const jobStarts = 30 * time.Second

// answer serves until ctx ends.
func answer(ctx context.Context, l net.Listener, h http.Handler) error {
	base, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	s := &http.Server{Handler: h, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: 2 * time.Minute, BaseContext: func(net.Listener) context.Context { return base }}
	done := make(chan error, 1)
	go func() { done <- s.Serve(l) }()
	select {
	case err := <-done:
		return fmt.Errorf("serving the web UI: %w", err)
	case <-ctx.Done():
	}
	end() // streams go on for ever otherwise
	err := s.Close()
	if served := <-done; !errors.Is(served, http.ErrServerClosed) {
		err = errors.Join(err, served)
	}
	return err
}

// browse opens a link as the desktop does.
func browse(ctx context.Context, link string) error {
	opener := "xdg-open"
	if runtime.GOOS == "darwin" {
		opener = "open"
	}
	return exec.CommandContext(ctx, opener, link).Run()
}

// metricsVariable sets the address at which a job shows its figures.
const metricsVariable = "WEIR_METRICS"

// showInBrowser starts weir ui for the program that this process is about to become. That ends it by not answering any more.
func showInBrowser(ctx context.Context) error {
	at := os.Getenv(metricsVariable)
	if at == "" {
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return fmt.Errorf("finding a port for --ui: %w", err)
		}
		at = l.Addr().String()
		if err := errors.Join(l.Close(), os.Setenv(metricsVariable, at)); err != nil {
			return fmt.Errorf("finding a port for --ui: %w", err)
		}
	}
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("finding weir for --ui: %w", err)
	}
	page := exec.Command(self, "ui", "--address", "http://"+at, "--job") // it outlives this program's context
	page.Stdout, page.Stderr = os.Stderr, os.Stderr
	page.Env = append(os.Environ(), "WEIR_TOKEN_FILE=", "WEIR_CONTEXT=")
	if err := page.Start(); err != nil {
		return fmt.Errorf("starting weir ui: %w", err)
	}
	return nil
}

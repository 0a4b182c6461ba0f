// Command warehouse runs a real-time warehouse. It sends orders to Weir with a Kafka client, reads materialized views
// of them with a PostgreSQL client, and finally checks the views and the Iceberg history against what was acknowledged.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	weir := flag.String("weir", "weir", "`PATH` of the weir command")
	cluster := flag.String("cluster", "", "use the cluster of make cluster, whose files are in `DIR`, instead of starting an agent")
	rate := flag.Int("rate", 2000, "`N` orders per second")
	duration := flag.Duration("duration", 0, "stop after this `TIME` (default: at Ctrl-C)")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := run(ctx, *weir, *cluster, *rate, *duration); err != nil {
		fmt.Fprintln(os.Stderr, "warehouse:", err)
		os.Exit(1)
	}
}

// patience is how long the warehouse may take to start, or to catch up at the end.
const patience = 2 * time.Minute

func run(ctx context.Context, weir, cluster string, rate int, duration time.Duration) (err error) {
	if rate < 1 {
		return errors.New("--rate must be at least 1")
	}
	var at *servers
	if cluster == "" {
		at, err = startAgent(weir)
	} else {
		at, err = findCluster(cluster)
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, at.close()) }()
	starting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	w, err := open(starting, at)
	if err != nil {
		return err
	}
	defer w.close()
	fmt.Printf("The warehouse is running. In another terminal, try:\n\n%s\nPress Ctrl-C to stop.\n\n", at.suggestions())
	if duration > 0 {
		ctx, cancel = context.WithTimeout(ctx, duration)
		defer cancel()
	}
	produced := make(chan error, 1)
	go func() { produced <- w.produce(ctx, rate) }()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			w.report(ctx)
		case err := <-produced:
			checking, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
			defer cancel()
			return errors.Join(err, w.check(checking))
		}
	}
}

// retry repeats an attempt until it succeeds or ctx ends.
func retry(ctx context.Context, attempt func() error) error {
	for {
		err := attempt()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return err
		}
	}
}

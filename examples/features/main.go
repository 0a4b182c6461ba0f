// Command features is a feature store: a streaming job keeps the last hour of each payment card in keyed state, and a
// scoring service queries that state while the job runs. See README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

func main() {
	rate := flag.Float64("rate", 5_000, "generate `N` payments per second")
	cards := flag.Int("cards", 10_000, "`N` cards")
	address := flag.String("listen", "127.0.0.1:7480", "serve state lookups at `ADDRESS`")
	ask := flag.String("ask", "", "query the job \"features\" at `URL` instead of running it")
	over := flag.Duration("for", 10*time.Second, "exit after `TIME`")
	if os.Getenv(api.ExecutorEnv) != "" {
		// An agent has started the program. A cluster runs only the job, and its servers answer the state lookups.
		run.Main("features", func(p *sdk.Pipeline) error {
			build(sdk.Read(p, payments(*rate, *cards)))
			return nil
		})
		return
	}
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	ctx, end := context.WithTimeout(ctx, *over)
	defer end()
	if err := both(ctx, *rate, *cards, *address, *ask, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "features:", err)
		os.Exit(1)
	}
}

// both runs the job and the scoring service in one process. They could also run on different hosts.
func both(ctx context.Context, rate float64, cards int, address, ask string, out io.Writer) error {
	stream := make(chan error, 1)
	if ask == "" {
		ask = "http://" + address
		p := sdk.New("features")
		build(sdk.Read(p, payments(rate, cards)))
		go func() { stream <- run.Run(ctx, p, run.Options{Metrics: address}) }()
	} else {
		stream <- nil
	}
	s, err := newScorer(ask, "features", cards)
	if err == nil {
		err = s.run(ctx, out)
	}
	if serr := <-stream; !errors.Is(serr, context.DeadlineExceeded) && !errors.Is(serr, context.Canceled) {
		err = errors.Join(err, serr)
	}
	return err
}

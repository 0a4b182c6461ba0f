package dbrow

import (
	"context"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
)

const (
	// SlowCommit is how long a sink's transaction runs before it is logged.
	SlowCommit = 10 * time.Second
	// ReportInterval is how often a wait is logged again.
	ReportInterval = 30 * time.Second
)

// ReportSlow calls report after a delay and then every [ReportInterval], until stop is called.
func ReportSlow(ctx context.Context, delay time.Duration, report func(ctx context.Context, elapsed time.Duration)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	start, ended := time.Now(), make(chan struct{})
	go func() {
		defer close(ended)
		for ; retry.Sleep(ctx, delay) == nil; delay = ReportInterval {
			report(ctx, time.Since(start).Round(time.Second))
		}
	}()
	return func() { cancel(); <-ended }
}

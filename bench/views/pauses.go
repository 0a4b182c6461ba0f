//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/internal/base/retry"
)

const (
	requestInterval = 5 * time.Millisecond
	// recoveryLimit is the time after which a cluster that has not recovered fails the run.
	recoveryLimit = 10 * time.Minute
)

// poller is a client that repeats a request, and notes when it succeeds.
type poller struct {
	request   func(context.Context) error
	conn      *pgx.Conn
	successes atomic.Int64
	measuring atomic.Bool

	// The poller's goroutine owns these until observe returns.
	lastSuccess time.Time
	longest     time.Duration
	failures    int
	lastError   error
}

// sqlPoller returns a poller that reconnects if its session ends.
func sqlPoller(url string, statement func(context.Context, *pgx.Conn) error) *poller {
	p := new(poller)
	p.request = func(ctx context.Context) (err error) {
		if p.conn == nil || p.conn.IsClosed() {
			if p.conn, err = pgx.Connect(ctx, url); err != nil {
				return err
			}
		}
		return statement(ctx, p.conn)
	}
	return p
}

func (p *poller) attempt(ctx context.Context) {
	if err := p.request(ctx); err != nil {
		p.failures++
		p.lastError = err
		return
	}
	if p.measuring.Load() {
		p.longest = max(p.longest, time.Since(p.lastSuccess))
	}
	p.lastSuccess = time.Now()
	p.successes.Add(1)
}

// longestPause returns the longest time between two successes, in milliseconds.
func (p *poller) longestPause() float64 { return p.longest.Seconds() * 1000 }

// observe runs pollers from before an event until all of them succeed again.
func (r *rig) observe(event func() error, pollers ...*poller) (err error) {
	ctx, cancel := context.WithTimeout(r.ctx, recoveryLimit)
	defer cancel()
	for _, p := range pollers {
		stop := repeat(requestInterval, func() error {
			p.attempt(ctx)
			return nil
		})
		defer func() {
			err = errors.Join(err, stop())
			if err != nil {
				err = errors.Join(err, p.lastError)
			}
			if p.conn != nil {
				_ = p.conn.Close(ctx) // The server may have closed it.
			}
		}()
	}
	if err := r.awaitSuccesses(ctx, pollers); err != nil {
		return err
	}
	for _, p := range pollers {
		p.measuring.Store(true)
	}
	if err := event(); err != nil {
		return err
	}
	return r.awaitSuccesses(ctx, pollers)
}

// awaitSuccesses waits until each poller has succeeded as often as it can in an eighth of a period, and at least twice.
func (r *rig) awaitSuccesses(ctx context.Context, pollers []*poller) error {
	var wanted []int64
	for _, p := range pollers {
		wanted = append(wanted, p.successes.Load()+max(2, int64(r.period/8/requestInterval)))
	}
	for i, p := range pollers {
		for p.successes.Load() < wanted[i] {
			if err := retry.Sleep(ctx, requestInterval); err != nil {
				return fmt.Errorf("waiting for the requests of a client to succeed: %w", err)
			}
		}
	}
	return nil
}

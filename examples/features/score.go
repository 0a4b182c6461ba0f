package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
)

// scorer scores payments by the features of their cards, which it reads from the job's state. It needs only the job's
// address, its name and the type Hour.
type scorer struct {
	hours *client.State[string, Hour]
	cards int
}

func newScorer(address, job string, cards int) (*scorer, error) {
	c, err := client.New(client.Config{Addresses: []string{address}})
	if err != nil {
		return nil, err
	}
	hours, err := client.NewState[string, Hour](c, job, "features/hour")
	return &scorer{hours, cards}, err
}

// suspicious reports whether a payment is far above the card's mean, or one of many in a minute.
func suspicious(f Features, amount int64) bool {
	return f.Recent > 30 || f.Payments > 10 && amount > 5*f.Amount/f.Payments
}

// second holds the statistics of one second of scoring.
type second struct {
	took    []time.Duration
	refused int
	newest  time.Time // the latest payment in any response
	of      client.Moment
}

// judge scores batches of payments for one second.
func (s *scorer) judge(ctx context.Context, first int64) (r second, next int64, err error) {
	const batch = 20 // payments per lookup
	for began := time.Now(); time.Since(began) < time.Second; first += batch {
		cards := make([]string, batch)
		for i := range cards {
			cards[i] = cardOf(first+int64(i), s.cards)
		}
		at := time.Now()
		r.of, err = s.hours.GetAll(ctx, api.AtNow, cards, func(i int, h Hour) {
			if suspicious(h.Features(at), int64(i)*1000) {
				r.refused++
			}
			if last := h.Last.Std(); last.After(r.newest) {
				r.newest = last
			}
		})
		if err != nil {
			return r, first, err
		}
		r.took = append(r.took, time.Since(at))
		select {
		case <-time.After(5 * time.Millisecond):
		case <-ctx.Done():
			return r, first, context.Cause(ctx)
		}
	}
	slices.Sort(r.took)
	return r, first + batch, nil
}

// run scores payments until ctx is cancelled, and prints statistics every second.
func (s *scorer) run(ctx context.Context, out io.Writer) error {
	fmt.Fprintln(out, "scored/s  refused        median lookup latency  p99 latency  latest payment seen")
	for next := int64(0); ; {
		r, after, err := s.judge(ctx, next)
		if ctx.Err() != nil {
			return nil
		}
		if told := (*api.Error)(nil); errors.Is(err, client.ErrUnreachable) || errors.As(err, &told) && told.Retryable {
			fmt.Fprintln(out, "waiting:", err) // the job is starting or restarting
			continue
		}
		if err != nil {
			return err
		}
		n := len(r.took)
		fmt.Fprintf(out, "%8d  %7d  %27s  %11s  %s before\n", after-next, r.refused, r.took[n/2].Round(10*time.Microsecond),
			r.took[n*99/100].Round(10*time.Microsecond), time.Since(r.newest).Round(time.Millisecond))
		next = after
	}
}

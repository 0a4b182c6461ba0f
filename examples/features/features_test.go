package main

import (
	"bytes"
	"context"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/internal/test/ports"
	"github.com/weirflow/weir/sdk"
)

// TestHour compares an hour with a loop over all payments.
func TestHour(t *testing.T) {
	const seed = 1
	r := rand.New(rand.NewPCG(seed, 0))
	var h Hour
	var all []Payment
	now := time.Date(2026, 3, 2, 9, 0, 0, 0, time.UTC)
	for range 5000 {
		now = now.Add(time.Duration(r.Int64N(int64(2 * time.Minute))))
		if r.IntN(50) == 0 {
			now = now.Add(3 * time.Hour)
		}
		p := Payment{Time: sdk.TimeOf(now), Amount: r.Int64N(1000)}
		h.add(p)
		all = append(all, p)
		later := now.Add(time.Duration(r.Int64N(int64(time.Hour))))
		var want Features
		for _, p := range all {
			if age := later.Unix()/60 - p.Time.Std().Unix()/60; age < 60 {
				want.Payments++
				want.Amount += p.Amount
				if age < 2 {
					want.Recent++
				}
			}
		}
		if got := h.Features(later); got != want {
			t.Fatalf("seed %d: %+v, want %+v", seed, got, want)
		}
	}
}

// TestBoth runs the stream and the service for as long as it takes to judge some payments.
func TestBoth(t *testing.T) {
	address := ports.Address(t)
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	out := &lines{stop: stop}
	if err := both(ctx, 1000, 100, address, "", out); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "before\n") {
		t.Errorf("nothing was judged:\n%s", out)
	}
}

// lines ends the run when there is a line of figures.
type lines struct {
	bytes.Buffer
	stop func()
}

func (l *lines) Write(b []byte) (int, error) {
	if bytes.HasSuffix(b, []byte("before\n")) {
		l.stop()
	}
	return l.Buffer.Write(b)
}

package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/weirflow/weir/bench/nexmark"
	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/table"
)

// watermarkDelay is that of Flink's table, in bench/peers/flink/sql/source.sql.
const watermarkDelay = 4 * time.Second

var nexmarking = Case{
	Name:     "nexmark",
	What:     "the queries of Nexmark over the events of an auction house",
	run:      runNexmark,
	variants: nexmarkQueries,
}

// compared are the queries whose results are added up, as other engines do over the same files:
// of events, and of a folder of Parquet, of which they read only some columns.
var compared = map[string]struct {
	events func(*sdk.Stream[nexmark.Event]) sums
	stored func(p *sdk.Pipeline, dir string) sums
}{
	"q3": {
		func(events *sdk.Stream[nexmark.Event]) sums { return AddUp(nexmark.Q3(events), checkSeller) },
		func(p *sdk.Pipeline, dir string) sums { return AddUp(nexmark.StoredQ3(p, dir), checkSeller) },
	},
	"q8": {
		func(events *sdk.Stream[nexmark.Event]) sums { return AddUp(nexmark.Q8(events), checkNewSeller) },
		func(p *sdk.Pipeline, dir string) sums { return AddUp(nexmark.StoredQ8(p, dir), checkNewSeller) },
	},
	"q20": {
		func(events *sdk.Stream[nexmark.Event]) sums { return AddUp(nexmark.Q20(events), checkExpanded) },
		func(p *sdk.Pipeline, dir string) sums { return AddUp(nexmark.StoredQ20(p, dir), checkExpanded) },
	},
}

func checkSeller(r *nexmark.Seller) int64 {
	return r.Auction + int64(len(r.Name)+len(r.City)+len(r.State))
}

func checkNewSeller(r *nexmark.NewSeller) int64 { return r.ID + int64(len(r.Name)) }

func checkExpanded(r *nexmark.Expanded) int64 {
	b, a := &r.Bid, &r.Auction
	return b.Price + int64(len(b.Channel)+len(b.URL)+len(b.Extra)+len(a.Item)+len(a.Description)+len(a.Extra))
}

// nexmarkQueries are the options for each query that o asks for.
func nexmarkQueries(o Options) ([]Options, error) {
	if o.Write != "" {
		return []Options{o}, nil
	}
	var variants []Options
	var known []string
	for _, q := range nexmark.Queries() {
		if o.Query == "all" || o.Query == q.Name {
			one := o
			one.Query = q.Name
			variants = append(variants, one)
		}
		known = append(known, q.Name)
	}
	if len(variants) == 0 {
		return nil, fmt.Errorf("no query %q: choose all or one of %s", o.Query, strings.Join(known, ", "))
	}
	return variants, nil
}

// runNexmark measures one query, q0 by default. Its time is that from the first event to
// the last result; making the events is a part of it, or reading them. With Write it writes
// them, and runs no query.
func runNexmark(ctx context.Context, o Options) (Result, error) {
	n := o.Events
	if n == 0 {
		n = 10_000_000
	}
	if o.Write != "" {
		// which keeps the order
		o.Query = "write"
		o.Parallelism = 1
		o.Checkpoint = max(o.Checkpoint, time.Hour) // an epoch ends the file
	} else if o.Query == "" {
		o.Query = "q0"
	}
	dir, err := os.MkdirTemp("", "weir-nexmark-") // for what a query writes
	if err != nil {
		return Result{}, err
	}
	defer os.RemoveAll(dir)
	if o.Input != "" && o.Events == 0 {
		if n, err = countEvents(ctx, o); err != nil {
			return Result{}, err
		}
	}
	p := sdk.New("nexmark-" + o.Query)
	of, err := buildNexmark(p, o, n, dir)
	if err != nil {
		return Result{}, err
	}
	r, err := measureJob(ctx, "nexmark-"+o.Query, p, o, func() int64 { return n })
	r.Query = o.Query
	if of != nil {
		r.Results, r.Check = of()
	}
	return r, err
}

// buildNexmark adds the query, or what writes the events. Of a query that is not compared with
// others it returns no sums.
func buildNexmark(p *sdk.Pipeline, o Options, n int64, dir string) (sums, error) {
	query, isCompared := compared[o.Query]
	if o.SQL {
		if o.Input != "" || o.Write != "" {
			return nil, errors.New("the SQL benchmark generates its events while it runs: omit --input and --write")
		}
		if o.TimeBounds && o.Rate != 0 {
			return nil, errors.New("the time bounds hold for the default rate: omit --rate")
		}
		events := nexmark.Source(p, nexmark.Config{Rate: o.Rate, Delay: watermarkDelay, Live: true}, datagen.Count(n), datagen.Splits(o.Parallelism))
		if o.Query == "q10" {
			return nil, nexmark.Q10SQL(p, events, dir)
		}
		rows, _, err := nexmark.SQL(p, events, o.Query, o.TimeBounds)
		if err == nil {
			sdk.Write(rows, blackhole.New[table.Chunk]())
		}
		return nil, err
	}
	if isCompared && o.Input != "" && nexmark.FormatOf(o.Input) == nexmark.Parquet {
		return query.stored(p, o.Input), nil
	}
	var events *sdk.Stream[nexmark.Event]
	if o.Input == "" {
		events = nexmark.Source(p, nexmark.Config{Rate: o.Rate, Delay: watermarkDelay}, datagen.Count(n), datagen.Splits(o.Parallelism))
	} else {
		events = nexmark.Read(p, o.Input)
	}
	if o.Write != "" {
		return nil, nexmark.Write(events, o.Write, nexmark.Format(cmp.Or(o.As, string(nexmark.JSONLines))))
	}
	if isCompared {
		return query.events(events), nil
	}
	for _, q := range nexmark.Queries() {
		if q.Name == o.Query {
			q.Add(events, dir)
		}
	}
	return nil, nil
}

// countEvents counts those in files.
func countEvents(ctx context.Context, o Options) (int64, error) {
	p := sdk.New("count")
	count := nexmark.Count(p, o.Input)
	if err := run.Run(ctx, p, run.Options{Parallelism: o.Parallelism}); err != nil {
		return 0, fmt.Errorf("counting the events: %w", err)
	}
	return count(), nil
}

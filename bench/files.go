package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

var files = Case{
	Name:     "files",
	What:     "queries over files: grouping, windows, sorting and copying",
	run:      runFiles,
	variants: filesQueries,
}

// fileQuery is a pipeline over the files in a folder.
type fileQuery struct {
	name  string
	input fileTable
	// add adds it to p. What it gives is added up; a query that writes files to the folder out
	// returns nil.
	add func(p *sdk.Pipeline, o Options, out string) sums
}

var fileQueries = []fileQuery{
	{"group", numbers{}, group},
	{"window", numbers{}, windowFiles},
	{"sort", records{}, sortFiles},
	{"copy-numbers", numbers{}, copyNumbers},
	{"copy-records", records{}, copyRecords},
}

// filesQueries are the options for each query that o asks for.
func filesQueries(o Options) ([]Options, error) {
	var variants []Options
	var known []string
	for _, q := range fileQueries {
		if o.Query == "all" || o.Query == q.name {
			one := o
			one.Query = q.name
			variants = append(variants, one)
		}
		known = append(known, q.name)
	}
	if len(variants) == 0 {
		return nil, fmt.Errorf("no query %q: choose all or one of %s", o.Query, strings.Join(known, ", "))
	}
	return variants, nil
}

// runFiles measures one query, group by default. Without an input it makes one first, of
// parquet files; with Write it does nothing else.
func runFiles(ctx context.Context, o Options) (Result, error) {
	q := fileQueries[0]
	for _, one := range fileQueries {
		if one.name == o.Query {
			q = one
		}
	}
	if o.Events == 0 && o.Input != "" {
		rows, _, err := readTable(ctx, q.input, o.Input, o)
		if err != nil {
			return Result{}, err
		}
		o.Events = rows
	}
	if o.Events == 0 {
		o.Events = 1_000_000
	}
	if o.Keys == 0 {
		o.Keys = 100_000
	}
	if o.Write != "" {
		return writeTable(ctx, q.input, o)
	}
	dir, err := os.MkdirTemp("", "weir-files-")
	if err != nil {
		return Result{}, err
	}
	defer os.RemoveAll(dir)
	if o.Input == "" {
		o.Input = filepath.Join(dir, "in")
		if _, err := writeTable(ctx, q.input, Options{Events: o.Events, Keys: o.Keys, Write: o.Input, As: "parquet"}); err != nil {
			return Result{}, err
		}
	}
	out := filepath.Join(dir, "out")
	p := sdk.New("files-" + q.name)
	of := q.add(p, o, out)
	r, err := measureJob(ctx, "files-"+q.name, p, o, func() int64 { return o.Events })
	if err != nil {
		return r, err
	}
	r.Query = q.name
	if of != nil {
		r.Results, r.Check = of()
	} else {
		r.Results, r.Check, err = readTable(ctx, q.input, out, o)
	}
	return r, err
}

// readTable counts and adds up the rows of the files in a folder.
func readTable(ctx context.Context, t fileTable, dir string, o Options) (rows, check int64, err error) {
	p := sdk.New("files-read")
	of := t.addUp(p, dir)
	if err := run.Run(ctx, p, run.Options{Parallelism: o.Parallelism}); err != nil {
		return 0, 0, fmt.Errorf("reading %s: %w", dir, err)
	}
	rows, check = of()
	return rows, check, nil
}

// writeTable writes one file to the folder o.Write, in order.
func writeTable(ctx context.Context, t fileTable, o Options) (Result, error) {
	o.Parallelism = 1
	o.Mode = run.ModeStreaming
	o.Checkpoint = max(o.Checkpoint, time.Hour) // an epoch ends the file
	p := sdk.New("files-write")
	if err := t.write(p, o); err != nil {
		return Result{}, err
	}
	return measureJob(ctx, "files-write", p, o, func() int64 { return o.Events })
}

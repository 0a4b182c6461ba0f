package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/weirflow/weir/bench/floor"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

var idling = Case{
	Name: "idle",
	What: "CPU and storage writes of jobs with 1 and 100 aggregations, state on disk and checkpoints, whose source has no new records",
	run:  runIdle,
}

const (
	idleRecords = 1000
	// idleWarmUp includes the time after which the scheduler considers a job idle.
	idleWarmUp = 25 * time.Second
)

func runIdle(ctx context.Context, o Options) (r Result, _ error) {
	if o.State != "" {
		return r, errors.New("it counts the files of its own state directory; omit --state")
	}
	began := time.Now()
	o.Checkpoint, o.Settle = cmp.Or(o.Checkpoint, time.Second), cmp.Or(o.Settle, 20*time.Second)
	for _, aggregations := range []int{1, 100} {
		cpu, files, err := measureIdle(ctx, o, aggregations)
		if err != nil {
			return r, err
		}
		what := fmt.Sprintf("aggregations: %d; ", aggregations)
		r.Figures = append(r.Figures,
			Figure{What: what + "CPU, of one core", Unit: "%", Value: 100 * cpu.Seconds() / o.Settle.Seconds()},
			Figure{What: what + "written to the state directory", Unit: "files", Value: float64(files)})
	}
	r.Events = 2 * idleRecords
	r.WallS = time.Since(began).Seconds()
	return r, nil
}

// measureIdle returns the CPU time of the process, and the number of new files in the state directory, over o.Settle.
func measureIdle(ctx context.Context, o Options, aggregations int) (cpu time.Duration, files int, err error) {
	settings, remove, err := o.settings("idle")
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, remove()) }()
	p := sdk.New("idle")
	rare := sdk.Read(p, datagen.Fill(fillEvents(100), datagen.Rate(1e-5), datagen.Splits(1))) // Only its first record is due.
	byKey := sdk.KeyBy(sdk.Union(events(p, idleRecords-1, 100, 1), rare), func(e floor.Event) uint64 { return e.Key })
	type sum = sdk.KeyValue[uint64, int64]
	sinks := make([]*checkSink[sum], aggregations)
	for i := range sinks {
		sinks[i] = &checkSink[sum]{batch: func([]sum) (uint64, int64) { return 0, 0 }}
		sdk.Write(sdk.Aggregate(byKey, sdk.Sum(func(e floor.Event) int64 { return e.Value })), sinks[i])
	}
	job, stop := context.WithCancelCause(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		stop(run.Run(job, p, settings))
	}()
	if err = retry.Sleep(job, cmp.Or(o.warmUp, idleWarmUp)); err == nil {
		began, before := time.Now(), processCPU()
		err = retry.Sleep(job, o.Settle)
		cpu = processCPU() - before
		files = filesSince(settings.State, began)
	}
	stop(nil)
	<-ended
	for _, sink := range sinks {
		if err == nil && sink.results != idleRecords {
			err = mismatch("number of results", sink.results, idleRecords)
		}
	}
	return cpu, files, err
}

// filesSince counts the files below a directory that were modified after a time, and still exist.
func filesSince(dir string, since time.Time) (n int) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error { // The job removes files meanwhile.
		if err == nil && !entry.IsDir() {
			if info, err := entry.Info(); err == nil && info.ModTime().After(since) {
				n++
			}
		}
		return nil
	})
	return n
}

package hybrid

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
)

// tailRows is the number of archived rows that are remembered. Their hashes take 1 MiB in a checkpoint.
const tailRows = 1 << 17

// tail holds the newest rows of an archive. It is part of the enumerator's snapshot until the switch.
type tail struct {
	// Times and Hashes are the rows that are newer than Cut, or all rows unless Truncated is set.
	Times     []flow.Time `msgpack:"times"`
	Hashes    []uint64    `msgpack:"hashes"`
	Truncated bool        `msgpack:"truncated"`
	Cut       flow.Time   `msgpack:"cut"`
	Newest    flow.Time   `msgpack:"newest"`
}

func newTail() *tail { return &tail{Cut: flow.MinTime, Newest: flow.MinTime} }

func (t *tail) add(r Row) {
	if t.Truncated && r.Time <= t.Cut {
		return
	}
	t.Times, t.Hashes, t.Newest = append(t.Times, r.Time), append(t.Hashes, r.Hash), max(t.Newest, r.Time)
	if len(t.Times) >= 2*tailRows {
		*t = t.newest(tailRows)
	}
}

// newest returns a tail of at most n rows. Rows with the same time are kept or dropped together.
func (t *tail) newest(n int) tail {
	if len(t.Times) <= n {
		return *t
	}
	times := slices.Clone(t.Times)
	slices.Sort(times)
	kept := tail{Truncated: true, Cut: times[len(times)-n-1], Newest: t.Newest}
	for i, at := range t.Times {
		if at > kept.Cut {
			kept.Times, kept.Hashes = append(kept.Times, at), append(kept.Hashes, t.Hashes[i])
		}
	}
	return kept
}

// examine adds the rows of splits of the archive to the tail. It begins with the last split, which usually has the
// newest rows, so that the probe can skip most of the others.
func (o *Overlap[T]) examine(ctx context.Context, t *tail, splits []operator.Split) error {
	for _, s := range slices.Backward(splits) {
		if err := o.examineSplit(ctx, t, s); err != nil {
			return fmt.Errorf("hybrid: looking for the newest rows of phase 0 in split %q: %w", s.ID, err)
		}
		*t = t.newest(tailRows)
	}
	return nil
}

// probeRecords is the number of records that a probe reads at a time.
const probeRecords = 1024

func (o *Overlap[T]) examineSplit(ctx context.Context, t *tail, s operator.Split) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	woken := make(chan struct{}, 1)
	r, err := o.Probe(t.Cut).Reader(&operator.ReaderContext{
		Context: ctx, Name: "hybrid", Parallelism: 1, Log: slog.New(slog.DiscardHandler), Metrics: &obs.Operator{},
		Now: func() flow.Time { return flow.TimeOf(time.Now()) },
		Bad: func(operator.BadRecord) error { return nil }, // The job applies its policy when it reads the split.
		Wake: func() {
			select {
			case woken <- struct{}{}:
			default:
			}
		},
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	if err := r.Add(s); err != nil {
		return err
	}
	identify := o.Identify()
	var read operator.Records[T]
	var rows []Row
	for !read.Done && ctx.Err() == nil {
		read.Reset()
		status, err := r.Read(&read, probeRecords)
		if err != nil {
			return err
		}
		for i := range read.Values {
			rows = identify(&read.Values[i], rows[:0])
			for _, row := range rows {
				t.add(row)
			}
		}
		if status.Wait && !read.Done {
			await(ctx, woken, cmp.Or(status.Until, flow.TimeOf(time.Now().Add(time.Second))))
		}
	}
	return ctx.Err()
}

func await(ctx context.Context, woken <-chan struct{}, until flow.Time) {
	timer := time.NewTimer(time.Until(until.Std()))
	defer timer.Stop()
	select {
	case <-woken:
	case <-timer.C:
	case <-ctx.Done():
	}
}

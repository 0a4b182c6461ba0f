package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/bench/floor"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
)

var clusterKeyed = Case{
	Name: "cluster-keyed",
	What: "the keyed benchmark on a cluster: two executors exchange half of the records, with a checkpoint every second",
	run:  runClusterKeyed,
}

func buildClusterKeyed(p *sdk.Pipeline, o *programOptions) error {
	stream := events(p, o.Events, o.Keys, o.Splits)
	byKey := sdk.KeyBy(stream, func(e floor.Event) uint64 { return e.Key })
	sdk.Write(sdk.Aggregate(byKey, sdk.Sum(func(e floor.Event) int64 { return e.Value })), &tellSink{o: o})
	return nil
}

// tellSink counts results, and has each subtask tell what it has seen when it ends.
type tellSink struct{ o *programOptions }

func (s *tellSink) Info() operator.SinkInfo { return operator.SinkInfo{Kind: "tell"} }
func (s *tellSink) Committer(*operator.CommitterContext) (operator.Committer, error) {
	return nil, nil
}

func (s *tellSink) Writer(c *operator.WriterContext) (operator.Writer[sdk.KeyValue[uint64, int64]], error) {
	return &tellWriter{o: s.o, subtask: c.Subtask}, startProfile(s.o.Profile)
}

type tellWriter struct {
	o       *programOptions
	subtask int
	told    told
}

func (w *tellWriter) Write(b *flow.Batch[sdk.KeyValue[uint64, int64]]) error {
	now := time.Now().UnixMicro()
	if w.told.First == 0 {
		w.told.First = now
	}
	w.told.Last = now
	w.told.Results += int64(len(b.Values))
	for i := range b.Values {
		w.told.Largest = max(w.told.Largest, b.Values[i].Value)
	}
	return nil
}

func (*tellWriter) Idle() error                          { return nil }
func (*tellWriter) Prepare(flow.Barrier) ([]byte, error) { return nil, nil }
func (*tellWriter) Tick(flow.Time) error                 { return nil }

func (w *tellWriter) Close() error {
	err := w.told.tell(w.o.Out, w.subtask)
	if perr := stopProfile(w.o.Profile); err == nil {
		err = perr
	}
	return err
}

func runClusterKeyed(ctx context.Context, o Options) (r Result, err error) {
	po := programOptions{Events: o.Events, Keys: o.Keys, Splits: 2, Profile: o.Profile}
	if po.Events == 0 {
		po.Events = 50_000_000
	}
	if po.Keys == 0 {
		po.Keys = 100_000
	}
	if o.Checkpoint == 0 {
		o.Checkpoint = time.Second
	}
	err = onCluster(ctx, rigged{workers: 2, slots: 1, weir: o.weir}, func(ctx context.Context, c *cluster) error {
		flags := []string{"--checkpoint-interval", o.Checkpoint.String()}
		if o.Backend != "" {
			flags = append(flags, "--backend", o.Backend)
		}
		j, t, err := c.runKeyed(ctx, po, api.JobSpec{SlotsPerExecutor: 1, Args: flags})
		if err != nil {
			return err
		}
		wall := time.Duration(t.Last-t.First) * time.Microsecond
		r = Result{Events: t.Results, WallS: wall.Seconds(), EventsPerS: float64(t.Results) / wall.Seconds(), CPUS: t.CPUS, PeakRSSMB: t.PeakRSSM,
			Checkpoints: &Checkpoints{Count: int(j.Epoch)}}
		if !o.NoFloor {
			f := floor.KeyedSum(po.Events, po.Keys, 2)
			r.FloorPerS = f.EventsPerSecond()
			if t.Largest != f.Max {
				return mismatch("largest sum", t.Largest, f.Max)
			}
		}
		return nil
	})
	return r, err
}

// runKeyed runs the job with one subtask for each split, and checks the number of its results.
func (c *cluster) runKeyed(ctx context.Context, po programOptions, spec api.JobSpec) (j api.JobInfo, t told, err error) {
	po.Out = filepath.Join(c.Dir(), "told")
	if err := os.MkdirAll(po.Out, 0o700); err != nil {
		return j, t, fmt.Errorf("creating the directory for measurements: %w", err)
	}
	spec.Name = "keyed"
	spec.Parallelism = po.Splits
	spec.State = filepath.Join(c.Dir(), "state")
	spec.Args = append(po.args("cluster-keyed"), spec.Args...)
	if j, err = c.runJob(ctx, spec); err != nil {
		return j, t, err
	}
	if t, err = readTold(po.Out); err == nil && t.Results != po.Events {
		err = mismatch("number of results", t.Results, po.Events)
	}
	return j, t, err
}

// SubmitKeyed runs the job of cluster-keyed on a given cluster, and returns its largest sum.
func SubmitKeyed(ctx context.Context, c *localcluster.Cluster, events, keys int64, parallelism int) (largest int64, err error) {
	_, t, err := (&cluster{c}).runKeyed(ctx, programOptions{Events: events, Keys: keys, Splits: parallelism}, api.JobSpec{})
	return t.Largest, err
}

package upgrade

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
)

// paced is a source whose readers rest. That is also how users wrap connectors.
type paced struct {
	operator.Source[Event]
	j *job
}

func (s paced) Reader(ctx *operator.ReaderContext) (operator.Reader[Event], error) {
	r, err := s.Source.Reader(ctx)
	return &pacedReader{Reader: r, j: s.j, slow: s.j.Rest > 0}, err
}

type pacedReader struct {
	operator.Reader[Event]
	j    *job
	slow bool
	next time.Time
	n    int64
}

func (r *pacedReader) Read(into *operator.Records[Event], most int) (operator.Status, error) {
	if r.slow {
		if time.Now().Before(r.next) {
			return operator.WaitUntil(sdk.TimeOf(r.next)), nil
		}
		_, err := os.Stat(filepath.Join(r.j.Dir, "go"))
		r.slow = err != nil
		r.next = time.Now().Add(r.j.Rest)
		most = min(most, 16)
	}
	if left := r.j.Most - r.n; r.j.Most > 0 {
		if left <= 0 {
			return operator.WaitUntil(sdk.TimeOf(time.Now().Add(time.Second))), nil // the end comes first
		}
		most = min(most, int(left))
	}
	status, err := r.Reader.Read(into, most)
	r.n += int64(into.Len())
	r.j.read.Add(int64(into.Len()))
	return status, err
}

// fuse is a sink that writes nothing, and ends the process where an epoch is committed and
// no sink has published it.
type fuse struct{ j *job }

func (fuse) Info() operator.SinkInfo {
	return operator.SinkInfo{Kind: "fuse", Guarantee: "exactly-once"}
}
func (fuse) Writer(*operator.WriterContext) (operator.Writer[Event], error)     { return fuse{}, nil }
func (f fuse) Committer(*operator.CommitterContext) (operator.Committer, error) { return f, nil }

func (fuse) Write(*flow.Batch[Event]) error       { return nil }
func (fuse) Idle() error                          { return nil }
func (fuse) Prepare(flow.Barrier) ([]byte, error) { return []byte("fuse"), nil }
func (fuse) Tick(flow.Time) error                 { return nil }
func (fuse) Close() error                         { return nil }

func (f fuse) Commit(_ context.Context, epoch flow.Epoch, _ [][]byte) error {
	if f.j.Fuse == 0 || epoch < f.j.FuseEpoch || f.j.read.Load() < f.j.Fuse || f.j.blown.Swap(true) {
		return nil
	}
	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		return err
	}
	if f.j.Gently {
		return self.Signal(os.Interrupt)
	}
	if err := self.Kill(); err != nil {
		return err
	}
	select {} // nothing is published any more
}

// unbounded is a bounded source that declares itself unbounded, so that SQL over it gets a streaming plan.
type unbounded struct{ operator.Source[Event] }

func (s unbounded) Info() operator.SourceInfo {
	info := s.Source.Info()
	info.Unbounded = true
	return info
}

// Events adds a source of c.Events events to p, with the sink that kills the process as c.Fuse says. Call it before
// any other sink is added, so that none of them has published the checkpoint in which the process dies.
func Events(p *sdk.Pipeline, c Config) *sdk.Stream[Event] {
	j := &job{Config: c}
	events := read(j, p, "events", unbounded{datagen.New(func(i int64) Event { return Make(1, i) }, datagen.Count(c.Events), datagen.Splits(2))})
	sdk.Write(events, fuse{j}, sdk.ID("fuse"), sdk.Parallelism(1))
	return events
}

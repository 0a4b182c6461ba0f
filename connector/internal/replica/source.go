package replica

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/discovery"
)

// position is the position of a job's only split.
type position struct {
	// Log is the position of the [Log], and State that of the [Tracker].
	Log   []byte `msgpack:"log"`
	State string `msgpack:"state"`
	// Bytes is the size of all records before the position.
	Bytes int64 `msgpack:"bytes"`
	// Inside indicates a position within a transaction or a window, which no checkpoint has.
	Inside bool `msgpack:"inside,omitempty"`
}

// Reader returns the job's source.
func (j *Job) Reader() operator.Source[Record] { return source{j} }

type source struct{ job *Job }

func (s source) Info() operator.SourceInfo {
	info := s.job.Source.Info
	info.Unbounded = true
	info.Transactional = true
	info.Assign = operator.AssignSpread
	info.Changes = 0
	info.Snapshot = false
	tables := s.job.Tables
	if len(tables) == 0 {
		tables = []string{s.job.Source.All}
	}
	info.Attrs = append(slices.Clone(info.Attrs), graph.Attr{Key: "tables", Value: strings.Join(tables, ",")})
	return info
}

// startTimeout bounds the start of a job, which waits for the open transactions of the database.
const startTimeout = 24 * time.Hour

func (s source) Enumerator() (operator.Enumerator, error) {
	return connector.Source[Record, position]{Kind: s.job.Source.Info.Kind, Endless: true, Timeout: startTimeout, List: s.start,
		Open: (&reading{job: s.job}).open}.Enumerator()
}

func (s source) start(ctx context.Context) ([]connector.Split[position], error) {
	job := discovery.From(ctx)
	if !job.Durable {
		return nil, failure("a replication needs checkpoints, from which it resumes: run the job with --state")
	}
	t, err := NewTracker(s.job, "", job.Log)
	if err != nil {
		return nil, err
	}
	t.starting = true
	t.state.Compress = true
	at, err := s.job.Source.Start(ctx, t)
	return []connector.Split[position]{{ID: "log", At: position{Log: at}}}, err
}

func (s source) Reader(task *operator.ReaderContext) (operator.Reader[Record], error) {
	r := &reading{job: s.job, task: task, released: make(chan struct{}, 1)}
	inner, err := connector.Source[Record, position]{Kind: s.job.Source.Info.Kind, Endless: true, Transactional: true, Buffer: 8 << 20,
		Timeout: 10 * time.Minute, Open: r.open, Committed: r.committed}.Reader(task)
	if err != nil {
		return nil, err
	}
	return &reader{inner.(logReader), r}, nil
}

// reading is what the task of a source shares with the goroutine that reads the log.
type reading struct {
	job  *Job
	task *operator.ReaderContext
	// unsealed is the size of the records since the last checkpoint began. committing indicates that it has not been committed.
	unsealed   atomic.Int64
	committing atomic.Bool
	// settled is the field Bytes of the last position that has been committed.
	settled  atomic.Int64
	released chan struct{}
	progress cdc.Progress

	mu  sync.Mutex
	log Log // the one that was opened last
}

// aheadBytes is how much the source emits while the target commits the previous checkpoint. Without a limit, each checkpoint
// of a slow target would be larger than the last.
const aheadBytes = 64 << 20

func (r *reading) awaitTarget(ctx context.Context) error {
	for r.committing.Load() && r.unsealed.Load() > aheadBytes {
		select {
		case <-r.released:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

func (r *reading) committed(_ context.Context, splits []connector.Split[position]) error {
	if len(splits) > 0 {
		r.settled.Store(splits[0].At.Bytes)
	}
	r.committing.Store(false)
	select {
	case r.released <- struct{}{}:
	default:
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.log != nil && len(splits) > 0 {
		r.log.Committed(splits[0].At.Log)
	}
	return nil
}

func (r *reading) open(ctx context.Context, from connector.Split[position]) (connector.Stream[Record, position], error) {
	if from.At.Inside {
		return nil, cdc.ErrInside
	}
	t, err := NewTracker(r.job, from.At.State, r.task.Log)
	if err != nil {
		return nil, err
	}
	t.state.Compress = t.state.Compress || from.At.State == ""
	log, err := r.job.Source.Open(ctx, from.At.Log, t, r.task)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.log == nil { // The restored checkpoint has been committed.
		r.settled.Store(from.At.Bytes)
	}
	r.log = log
	s := &stream{reading: r, tracker: t, Log: log, at: from.At}
	s.core = cdc.Stream{Log: log, Adapter: s, Progress: &r.progress, Gather: gather}
	t.clock.now = s.core.ChangeTime
	return s, nil
}

type logReader interface {
	operator.Reader[Record]
	operator.EpochReader
	operator.FetchReader
}

// reader notices checkpoints, and reports the backlog.
type reader struct {
	logReader
	*reading
}

func (r *reader) Snapshot() ([]operator.Split, error) {
	r.unsealed.Store(0)
	r.committing.Store(true)
	return r.logReader.Snapshot()
}

// Backlog implements [operator.BacklogReader].
func (r *reader) Backlog(ctx context.Context) (b operator.Backlog, err error) {
	if c := r.progress.Reported(); c != nil {
		return r.job.Source.Retention.Backlog(ctx, r.task, c)
	}
	return b, nil
}

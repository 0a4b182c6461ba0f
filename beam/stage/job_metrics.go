package stage

import (
	"context"
	"fmt"
	"sync"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/metric"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// JobMetrics is what the workers of a job have counted. Stages hand over what an epoch has counted
// as sinks do with what they have written: so it is committed with the epoch, once, and known
// where the job's scheduler runs. What was attempted is known where the stages run.
//
// Its methods may be called from any goroutine.
type JobMetrics struct {
	limit     int
	attempted *metric.Store
	mu        struct {
		sync.Mutex
		committed map[flow.OperatorID]*total
	}
}

// total is what is committed of one operator, up to an epoch.
type total struct {
	epoch flow.Epoch
	sum   *metric.Store
}

// NewJobMetrics makes one of at most limit metrics, for each operator and for all together.
func NewJobMetrics(limit int) *JobMetrics {
	t := &JobMetrics{limit: limit, attempted: metric.NewStore(limit)}
	t.mu.committed = map[flow.OperatorID]*total{}
	return t
}

// Attempted is what bundles that ended well have counted in this process.
func (t *JobMetrics) Attempted() []*pipepb.MonitoringInfo { return t.attempted.Attempted() }

// Committed is what is committed, in the process that has the job's scheduler.
func (t *JobMetrics) Committed() []*pipepb.MonitoringInfo {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := metric.NewStore(t.limit)
	for _, c := range t.mu.committed {
		_ = all.Commit(c.sum.Committed()) // what is too much is left out
	}
	return all.Committed()
}

// epochMetrics are those of a stage's subtask since the last barrier.
type epochMetrics struct {
	all *JobMetrics // nil: nobody wants them
	sum *metric.Store
}

// add notes what a bundle has counted. What can't be read or is too much is left out.
func (c *epochMetrics) add(infos []*pipepb.MonitoringInfo) {
	if c.all == nil {
		return
	}
	if c.sum == nil {
		c.sum = metric.NewStore(c.all.limit)
	}
	_ = c.all.attempted.Ended(infos)
	_ = c.sum.Commit(infos)
}

// barrier is what was counted in the epoch, encoded; nil where that is nothing.
func (c *epochMetrics) barrier() ([]byte, error) {
	if c.sum == nil {
		return nil, nil
	}
	data, err := encode(c.sum)
	c.sum = nil
	return data, err
}

func encode(s *metric.Store) ([]byte, error) {
	return proto.MarshalOptions{Deterministic: true}.Marshal(&jobpb.MetricResults{Committed: s.Committed()})
}

// add adds what was encoded. What is too much is left out.
func (t *total) add(data []byte) error {
	r := new(jobpb.MetricResults)
	if err := proto.Unmarshal(data, r); err != nil {
		return err
	}
	_ = t.sum.Commit(r.GetCommitted())
	return nil
}

// sink is the job's side of an operator that counts.
func (t *JobMetrics) sink(op flow.OperatorID) *operator.SinkImpl {
	if t == nil {
		return nil
	}
	return &operator.SinkImpl{Committer: func(*operator.CommitterContext) (operator.Committer, error) {
		return &metricsCommitter{t, op}, nil
	}}
}

// metricsCommitter adds what is committed to the JobMetrics.
type metricsCommitter struct {
	t  *JobMetrics
	op flow.OperatorID
}

// Total is what is committed, encoded.
func (c *metricsCommitter) Total() ([]byte, error) {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	if of := c.t.mu.committed[c.op]; of != nil {
		return encode(of.sum)
	}
	return nil, nil
}

// Resume takes what an earlier attempt has committed, perhaps in a process that has died.
func (c *metricsCommitter) Resume(data []byte) error {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	delete(c.t.mu.committed, c.op)
	if data == nil {
		return nil
	}
	of := &total{sum: metric.NewStore(c.t.limit)}
	c.t.mu.committed[c.op] = of
	return of.add(data)
}

// Commit adds what subtasks have counted in an epoch, unless it is a repeat.
func (c *metricsCommitter) Commit(_ context.Context, epoch flow.Epoch, prepared [][]byte) error {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	of := c.t.mu.committed[c.op]
	if of == nil {
		of = &total{sum: metric.NewStore(c.t.limit)}
		c.t.mu.committed[c.op] = of
	}
	if epoch <= of.epoch {
		return nil
	}
	for _, data := range prepared {
		if err := of.add(data); err != nil {
			return fmt.Errorf("the metrics of stage %q in checkpoint %d: %w", c.op, epoch, err)
		}
	}
	of.epoch = epoch
	return nil
}

// Close does nothing.
func (*metricsCommitter) Close() error { return nil }

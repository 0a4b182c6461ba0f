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

// JobMetrics collects the metrics that a job's workers report. Stages pre-commit their metrics at each barrier, as a
// transactional sink does with records. Committed metrics are therefore counted exactly once, and are available in the
// process that runs the job's scheduler. Attempted metrics are available in the processes that run the stages.
//
// It is safe for concurrent use.
type JobMetrics struct {
	limit     int
	attempted *metric.Store
	mu        struct {
		sync.Mutex
		committed map[flow.OperatorID]*total
	}
}

// total has the committed metrics of one operator, up to a checkpoint.
type total struct {
	epoch flow.Epoch
	sum   *metric.Store
}

// NewJobMetrics returns a JobMetrics that holds up to limit metrics, both per operator and in total.
func NewJobMetrics(limit int) *JobMetrics {
	t := &JobMetrics{limit: limit, attempted: metric.NewStore(limit)}
	t.mu.committed = map[flow.OperatorID]*total{}
	return t
}

// Attempted returns the metrics of the bundles that have succeeded in this process.
func (t *JobMetrics) Attempted() []*pipepb.MonitoringInfo { return t.attempted.Attempted() }

// Committed returns the committed metrics. Only the process that runs the job's scheduler has them.
func (t *JobMetrics) Committed() []*pipepb.MonitoringInfo {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := metric.NewStore(t.limit)
	for _, c := range t.mu.committed {
		_ = all.Commit(c.sum.Committed()) // metrics over the limit are dropped
	}
	return all.Committed()
}

// epochMetrics has the metrics of a stage's subtask since the last barrier.
type epochMetrics struct {
	all *JobMetrics // nil if metrics are not collected
	sum *metric.Store
}

// add adds a bundle's metrics. It drops those that are malformed or over the limit.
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

// barrier returns the encoded metrics since the last barrier, or nil if there are none.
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

// add adds encoded metrics. It drops those over the limit.
func (t *total) add(data []byte) error {
	r := new(jobpb.MetricResults)
	if err := proto.Unmarshal(data, r); err != nil {
		return err
	}
	_ = t.sum.Commit(r.GetCommitted())
	return nil
}

// sink returns the committer side of an operator that reports metrics.
func (t *JobMetrics) sink(op flow.OperatorID) *operator.SinkImpl {
	if t == nil {
		return nil
	}
	return &operator.SinkImpl{Committer: func(*operator.CommitterContext) (operator.Committer, error) {
		return &metricsCommitter{t, op}, nil
	}}
}

// metricsCommitter adds committed metrics to the JobMetrics.
type metricsCommitter struct {
	t  *JobMetrics
	op flow.OperatorID
}

// Total returns the encoded committed metrics.
func (c *metricsCommitter) Total() ([]byte, error) {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	if of := c.t.mu.committed[c.op]; of != nil {
		return encode(of.sum)
	}
	return nil, nil
}

// Resume restores the metrics that an earlier job attempt committed, possibly in a process that has died.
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

// Commit adds the subtasks' metrics for a checkpoint. It ignores a repeated commit.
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

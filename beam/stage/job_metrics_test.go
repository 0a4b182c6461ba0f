package stage

import (
	"testing"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/metric"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// After a process has died, committed metrics resume from the total in the latest checkpoint,
// and its commit, which is repeated.
func TestTallyGoesOn(t *testing.T) {
	committer := func(all *JobMetrics) *metricsCommitter {
		c, err := all.sink("op").Committer(&operator.CommitterContext{})
		if err != nil {
			t.Fatal(err)
		}
		return c.(*metricsCommitter)
	}
	epoch := func(all *JobMetrics, n byte) []byte {
		c := epochMetrics{all: all}
		c.add([]*pipepb.MonitoringInfo{{Urn: urn.MetricElementCount, Type: urn.TypeSumInt64, Payload: []byte{n}}})
		data, err := c.barrier()
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	commit := func(c *metricsCommitter, e flow.Epoch, data []byte) {
		if err := c.Commit(t.Context(), e, [][]byte{data}); err != nil {
			t.Fatal(err)
		}
	}
	want := func(all *JobMetrics, n int64) {
		t.Helper()
		got := all.Committed()
		if len(got) != 1 {
			t.Fatalf("committed is %v", got)
		}
		if v, err := metric.Decode(got[0].GetType(), got[0].GetPayload()); err != nil || v.(metric.Sum[int64]).Sum != n {
			t.Errorf("committed are %v, %v, want %d", v, err, n)
		}
	}
	first := NewJobMetrics(10)
	c := committer(first)
	if total, err := c.Total(); total != nil || err != nil {
		t.Errorf("a total of nothing: %v, %v", total, err)
	}
	commit(c, 1, epoch(first, 1))
	total, err := c.Total() // what the manifest of epoch 2 has
	if err != nil {
		t.Fatal(err)
	}
	two := epoch(first, 2)
	commit(c, 2, two)
	commit(c, 2, two)
	want(first, 3)

	for _, all := range []*JobMetrics{first, NewJobMetrics(10)} {
		c = committer(all)
		if err := c.Resume(total); err != nil {
			t.Fatal(err)
		}
		want(all, 1)
		commit(c, 2, two)
		commit(c, 3, epoch(all, 4))
		want(all, 7)
	}
	if err := c.Resume([]byte{0xff}); err == nil {
		t.Error("garbage is a total")
	}
	if err := c.Resume(nil); err != nil || len(first.Committed()) != 1 {
		t.Error(err)
	}
}

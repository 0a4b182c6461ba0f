package api_test

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/api"
)

func TestPartitionHoldsWatermark(t *testing.T) {
	executor := func(partition string, watermark *int64) api.JobStats {
		p := &api.PartitionWatermarks{Slowest: partition, Lowest: watermark, Highest: watermark}
		return api.JobStats{Operators: []api.OperatorStats{{ID: "1", Name: "clicks", Parallelism: 1, Partitions: p}}}
	}
	for _, c := range []struct {
		first, second *int64
		want          string
	}{
		{nil, nil, ""},
		{new(int64(0)), new(int64(59e6)), ""},
		{new(int64(1)), nil, "Partition b holds back the watermark of source clicks: it has had no record."},
		{new(int64(0)), new(int64(300e6)), "Partition a holds back the watermark of source clicks: its event time is 5 min behind that of other partitions."},
	} {
		stats := api.MergeStats([]api.JobStats{executor("a", c.first), executor("b", c.second)})
		var got []string
		for _, f := range api.Findings(&stats, []api.JobPoint{{}, {Time: 30e6}}) {
			got = append(got, f.Text)
		}
		if strings.Join(got, "") != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

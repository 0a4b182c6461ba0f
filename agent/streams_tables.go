package agent

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirflow/weir/streamlog/tenant"
	"github.com/weirflow/weir/web"
)

var (
	streamsTableSize  = agentDesc("streams_table_size", "Size of a table that Kafka clients fill: a number for connections and partitions, and otherwise bytes.", "table")
	streamsTableLimit = agentDesc("streams_table_limit", "Size at which the table accepts no new entries.", "table")
	streamsTokenShare = agentDesc("streams_token_share_used_ratio", "Part of its share of the table that the token holds. At 1, it can add no entries.", "table", "token")
)

func collectTables(to chan<- prometheus.Metric, tables []tenant.Report) {
	for _, t := range tables {
		to <- prometheus.MustNewConstMetric(streamsTableSize, prometheus.GaugeValue, float64(t.Total), t.Table)
		to <- prometheus.MustNewConstMetric(streamsTableLimit, prometheus.GaugeValue, float64(t.Size), t.Table)
		for token, used := range t.ByToken {
			if token != "" {
				ratio := float64(used) / float64(max(t.Allowance(t.Limit, token), used))
				to <- prometheus.MustNewConstMetric(streamsTokenShare, prometheus.GaugeValue, ratio, t.Table, token)
			}
		}
	}
}

var _ web.SharedStreams = (*openStreams)(nil)

// ChargeTo implements web.SharedStreams.
func (*openStreams) ChargeTo(ctx context.Context, token string) context.Context {
	return tenant.NewContext(ctx, token)
}

package metamorphic

import (
	"fmt"
)

// sqlHopOp aggregates overlapping windows, which a streaming plan does in slices. The size of the second variant is not a
// multiple of the step, and the last variant cumulates. Each window has the time of its last row.
var sqlHopOp = sqlOp(op{name: "sql-hop", net: true, needsEnd: true}, func(n *node) string {
	return fmt.Sprintf(`SELECT k, (sum(v) * 10 + count(DISTINCT v %% 7))::bigint AS v, max(t) AS t
		FROM %s(a, at, %s, INTERVAL '%d microseconds') GROUP BY k, window_start, window_end`,
		[]string{"HOP", "CUMULATE"}[n.p[2]/3], interval(n), hopSize(n))
}, func(n *node, a, _ []sqlRow) (out []sqlRow) {
	step := n.p[1]
	size := hopSize(n)
	byEnd := map[int64][]sqlRow{}
	var ends []int64
	for _, r := range a {
		last := r.T - mod(r.T, step) + size
		if n.p[2] == 3 {
			last = ceiling(r.T, size)
		}
		for end := last; end > r.T; end -= step {
			if byEnd[end] == nil {
				ends = append(ends, end)
			}
			byEnd[end] = append(byEnd[end], r)
		}
	}
	for _, end := range ends {
		rows := byEnd[end]
		result := sqlRow{rows[0].K, int64(len(firstOfEach(rows, 7))), rows[len(rows)-1].T}
		for _, r := range rows {
			result.V += 10 * r.V
		}
		out = append(out, result)
	}
	return out
})

func hopSize(n *node) int64 { return n.p[1] * []int64{4, 5, 6, 6}[n.p[2]] / 2 }

// sqlUpdatingOverOp has partitions that never close, so each row updates the results of others.
var sqlUpdatingOverOp = sqlOp(op{name: "sql-updating-over", net: true, small: true}, func(*node) string {
	return "SELECT k, t, (sum(v) OVER w + lag(v, 1, -1) OVER w)::bigint AS v FROM a WINDOW w AS (PARTITION BY k, at ORDER BY v ROWS UNBOUNDED PRECEDING)"
}, func(_ *node, a, _ []sqlRow) []sqlRow {
	var sum int64
	return withValues(a, func(i int) int64 {
		if i == 0 || a[i-1].T != a[i].T {
			sum = a[i].V
			return sum - 1
		}
		sum += a[i].V
		return sum + a[i-1].V
	})
})

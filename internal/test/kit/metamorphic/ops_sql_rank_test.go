package metamorphic

import (
	"cmp"
	"fmt"
	"slices"
)

// rankVariants have limits that are found by walking a partition, and one that needs counted keys.
var rankVariants = []struct {
	function, order string
	limit           int64
}{{"row_number", "c % 3, g", 4}, {"rank", "c % 3", 5}, {"dense_rank", "c % 3", 2}, {"rank", "c % 3", 200}}

// sqlRankOp ranks groups by a value that rises and falls, with many ties. The rows are long enough to be stored in files.
var sqlRankOp = sqlOp(op{name: "sql-rank", net: true}, func(n *node) string {
	v := rankVariants[n.p[2]]
	return fmt.Sprintf(`SELECT k, g::bigint * 100 + n AS v, t FROM (SELECT *, %s() OVER (PARTITION BY k ORDER BY %s) AS n
		FROM (SELECT k, lpad((v %% 8)::text, 30, '0') AS g, count(*) AS c, max(t) AS t FROM a GROUP BY 1, 2) s) x WHERE n <= %d`,
		v.function, v.order, v.limit)
}, func(n *node, a, _ []sqlRow) (out []sqlRow) {
	type group struct{ number, count, latest int64 }
	groups := make([]group, 8)
	for _, r := range a {
		groups[r.V%8] = group{r.V % 8, groups[r.V%8].count + 1, r.T}
	}
	groups = slices.DeleteFunc(groups, func(g group) bool { return g.count == 0 })
	slices.SortStableFunc(groups, func(x, y group) int { return cmp.Compare(x.count%3, y.count%3) })
	v := rankVariants[n.p[2]]
	ranks := map[string]int64{}
	for i, g := range groups {
		ranks["row_number"]++
		if i == 0 || g.count%3 != groups[i-1].count%3 {
			ranks["rank"] = ranks["row_number"]
			ranks["dense_rank"]++
		}
		if rank := ranks[v.function]; rank <= v.limit {
			out = append(out, sqlRow{a[0].K, g.number*100 + rank, g.latest})
		}
	}
	return out
})

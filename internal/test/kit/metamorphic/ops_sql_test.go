package metamorphic

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/sql"
)

// sqlOps are queries with the stateful operators of SQL. A query gets a batch plan over bounded sources and a streaming plan
// over others, and both must agree with its eval.
var sqlOps = []*op{sqlOverOp, sqlLeadOp, sqlKeepFirstOp, sqlFirstInTimeOp, sqlMatchOp, sqlJoinOp, sqlSemiJoinOp, sqlGroupOp, sqlTopNOp,
	sqlHopOp, sqlIntervalJoinOp, sqlUpdatingOverOp, sqlRankOp}

// inputRow is a row of the tables a and b, which also have the event time as the column at.
type inputRow struct {
	K, V, T int64
	// Padded sorts as V does. It makes a row so long that it is stored in a row file, and not in the index.
	Padded string
}

// sqlRow has the numbers of an inputRow, and is a row of each result.
type sqlRow struct{ K, V, T int64 }

// timedRow is a row of a result to which the watermark still applies.
type timedRow struct {
	K, V int64
	At   time.Time `table:",time"`
}

func rowOf(n *node, r Record) sqlRow { return sqlRow{mod(r.Key, n.p[0]), mod(r.Val, 1000), r.Time} }

func (r sqlRow) record() Record { return Record{Key: r.K, Val: r.V, Time: r.T, Origin: merged} }

// sqlOp completes an op. Its parameters are those of drawWindow, a variant from 0 to 3 in p[2], and in p[3] whether the state
// has a TTL, which is too long to expire. eval gets the rows of one key from each input, ordered by T and V.
func sqlOp(o op, query func(n *node) string, eval func(n *node, a, b []sqlRow) []sqlRow) *op {
	o.inputs, o.outputs, o.grow, o.keyed, o.timed, o.sql = max(o.inputs, 1), 1, 1, true, true, true
	o.draw = func(t *rapid.T, n *node) {
		drawWindow(t, n)
		n.p[2], n.p[3] = rapid.Int64Range(0, 3).Draw(t, "variant"), rapid.Int64Range(0, 1).Draw(t, "days of TTL")
	}
	text := func(n *node) string { return fmt.Sprintf("SET 'table.exec.state.ttl' = '%d d'; %s", n.p[3], query(n)) }
	o.say = func(n *node) string { return fmt.Sprintf("%d key classes: %s", n.p[0], text(n)) }
	o.build = func(b *build, n *node, in []*sdk.Stream[Record]) []*sdk.Stream[Record] {
		return one(buildQuery(b, n, text(n), in))
	}
	o.eval = func(n *node, in [][]Record) [][]Record {
		partitions := make([][2][]sqlRow, n.p[0])
		for side, records := range in {
			for _, r := range records {
				row := rowOf(n, r)
				partitions[row.K][side] = append(partitions[row.K][side], row)
			}
		}
		var out []Record
		for _, sides := range partitions {
			for _, rows := range sides {
				slices.SortFunc(rows, func(x, y sqlRow) int { return cmp.Or(cmp.Compare(x.T, y.T), cmp.Compare(x.V, y.V)) })
			}
			for _, row := range eval(n, sides[0], sides[1]) {
				out = append(out, row.record())
			}
		}
		return [][]Record{out}
	}
	return &o
}

func buildQuery(b *build, n *node, text string, in []*sdk.Stream[Record]) *sdk.Stream[Record] {
	var tables []sql.Option
	for i, s := range in {
		name := string(rune('a' + i))
		rows := sdk.Map(s, func(r Record) inputRow {
			b.yield(r)
			row := rowOf(n, r)
			return inputRow{row.K, row.V, row.T, fmt.Sprintf("%024d", row.V)}
		}, b.named(n, name)...)
		tables = append(tables, sql.TimedTable(name, rows, "at"))
	}
	if !n.op.net {
		return sdk.Map(sql.Query[timedRow](b.built, text, tables...),
			func(r timedRow) Record { return sqlRow{r.K, r.V, r.At.UnixMicro()}.record() }, b.opts(n)...)
	}
	changes := sdk.Map(sql.Changes[sqlRow](b.built, text, tables...), func(c sdk.Change[sqlRow]) Record {
		r := c.Row.record()
		if !c.Kind.There() {
			r.Ord = retracted
		}
		return r
	}, b.opts(n)...)
	return sdk.AssignTime(changes, func(r Record) sdk.Time { return sdk.Time(r.Time) }, b.named(n, "time")...)
}

func interval(n *node) string { return fmt.Sprintf("INTERVAL '%d microseconds'", n.p[1]) }

// withValues returns the rows with other values.
func withValues(rows []sqlRow, value func(i int) int64) []sqlRow {
	out := slices.Clone(rows)
	for i := range out {
		out[i].V = value(i)
	}
	return out
}

// valueAt returns the value of a row, or -1 if there is none.
func valueAt(rows []sqlRow, i int) int64 {
	if i < 0 || i >= len(rows) {
		return -1
	}
	return rows[i].V
}

// firstOfEach returns the first row for each remainder of V.
func firstOfEach(rows []sqlRow, modulus int64) (out []sqlRow) {
	seen := map[int64]bool{}
	for _, r := range rows {
		if !seen[r.V%modulus] {
			seen[r.V%modulus], out = true, append(out, r)
		}
	}
	return out
}

var sqlOverOp = sqlOp(op{name: "sql-over"}, func(n *node) string {
	return "SELECT k, at, (" + []string{
		"sum(v) OVER (PARTITION BY k ORDER BY at RANGE " + interval(n) + " PRECEDING)",
		"sum(v) OVER (PARTITION BY k ORDER BY at, v ROWS UNBOUNDED PRECEDING)",
		"count(DISTINCT v % 5) OVER (PARTITION BY k ORDER BY at, v ROWS 6 PRECEDING)",
		"lag(v, 2, -1) OVER (PARTITION BY k ORDER BY at, v)",
	}[n.p[2]] + ")::bigint AS v FROM a"
}, func(n *node, a, _ []sqlRow) []sqlRow {
	sums := make([]int64, len(a)+1)
	for i, r := range a {
		sums[i+1] = sums[i] + r.V
	}
	sumBefore := func(t int64) int64 {
		i, _ := slices.BinarySearchFunc(a, t, func(r sqlRow, t int64) int { return cmp.Compare(r.T, t) })
		return sums[i]
	}
	return withValues(a, []func(int) int64{
		func(i int) int64 { return sumBefore(a[i].T+1) - sumBefore(a[i].T-n.p[1]) },
		func(i int) int64 { return sums[i+1] },
		func(i int) int64 { return int64(len(firstOfEach(a[max(0, i-6):i+1], 5))) },
		func(i int) int64 { return valueAt(a, i-2) },
	}[n.p[2]])
})

var sqlLeadOp = sqlOp(op{name: "sql-lead", net: true, needsEnd: true}, func(n *node) string {
	return fmt.Sprintf("SELECT k, t, lead(v, %d, -1) OVER (PARTITION BY k ORDER BY at, v) AS v FROM a", n.p[2]+1)
}, func(n *node, a, _ []sqlRow) []sqlRow {
	return withValues(a, func(i int) int64 { return valueAt(a, i+int(n.p[2])+1) })
})

// sqlKeepFirstOp selects only the partition keys, because any row of a partition may arrive first.
var sqlKeepFirstOp = sqlOp(op{name: "sql-keep-first", net: true}, func(*node) string {
	return "SELECT k, v, 0 AS t FROM (SELECT *, row_number() OVER (PARTITION BY k, v ORDER BY proctime()) AS n FROM a) x WHERE n = 1"
}, func(_ *node, a, _ []sqlRow) (out []sqlRow) {
	for _, r := range firstOfEach(a, 1000) {
		out = append(out, sqlRow{r.K, r.V, 0})
	}
	return out
})

var sqlFirstInTimeOp = sqlOp(op{name: "sql-first-in-time"}, func(*node) string {
	return "SELECT k, v, at FROM (SELECT *, row_number() OVER (PARTITION BY k, v % 100 ORDER BY at, v) AS n FROM a) x WHERE n = 1"
}, func(_ *node, a, _ []sqlRow) []sqlRow { return firstOfEach(a, 100) })

// sqlMatchOp finds a row, the rising values after it, and the row that ends the rise.
var sqlMatchOp = sqlOp(op{name: "sql-match", net: true}, func(n *node) string {
	return fmt.Sprintf(`SELECT k, total::bigint AS v, ended AS t FROM a MATCH_RECOGNIZE (PARTITION BY k ORDER BY at, v
		MEASURES sum(up.v) AS total, down.t AS ended AFTER MATCH SKIP %s PATTERN (base up+ down) %s
		DEFINE up AS v > PREV(v), down AS v <= PREV(v))`,
		[]string{"PAST LAST ROW", "TO NEXT ROW"}[n.p[2]%2], []string{"", "WITHIN " + interval(n)}[n.p[2]/2])
}, func(n *node, a, _ []sqlRow) (out []sqlRow) {
	for start := 0; start < len(a); start++ {
		end, total := start+1, int64(0)
		for ; end < len(a) && a[end].V > a[end-1].V; end++ {
			total += a[end].V
		}
		if end == start+1 || end == len(a) || n.p[2]/2 == 1 && a[end].T-a[start].T >= n.p[1] {
			continue
		}
		out = append(out, sqlRow{a[end].K, total, a[end].T})
		if n.p[2]%2 == 0 {
			start = end
		}
	}
	return out
})

const joinCondition = "a.k = b.k AND a.v % 200 = b.v % 200 AND a.v + 400 < b.v AND a.padded < b.padded"

func joins(a, b sqlRow) bool { return a.V%200 == b.V%200 && a.V+400 < b.V }

var sqlJoinOp = sqlOp(op{name: "sql-join", inputs: 2, net: true, small: true}, func(n *node) string {
	return joinQuery(n, joinCondition)
}, func(n *node, a, b []sqlRow) []sqlRow { return joinedRows(n, a, b, joins) })

var sqlIntervalJoinOp = sqlOp(op{name: "sql-interval-join", inputs: 2, net: true, small: true, needsEnd: true}, func(n *node) string {
	return joinQuery(n, fmt.Sprintf("a.k = b.k AND a.v %% 10 = b.v %% 10 AND a.padded < b.padded AND b.at BETWEEN a.at - %[1]s AND a.at + %[1]s", interval(n)))
}, func(n *node, a, b []sqlRow) []sqlRow {
	return joinedRows(n, a, b, func(a, b sqlRow) bool { return a.V%10 == b.V%10 && a.V < b.V && max(a.T-b.T, b.T-a.T) <= n.p[1] })
})

func joinQuery(n *node, condition string) string {
	return "SELECT coalesce(a.k, b.k) AS k, coalesce(a.v, -1) AS v, coalesce(b.v, -1) AS t FROM a " +
		[]string{"INNER", "LEFT", "RIGHT", "FULL"}[n.p[2]] + " JOIN b ON " + condition
}

// joinedRows is the result of a joinQuery.
func joinedRows(n *node, a, b []sqlRow, joins func(a, b sqlRow) bool) (out []sqlRow) {
	matched := make([]bool, len(b))
	for _, left := range a {
		before := len(out)
		for i, right := range b {
			if joins(left, right) {
				matched[i], out = true, append(out, sqlRow{left.K, left.V, right.V})
			}
		}
		if len(out) == before && n.p[2]%2 == 1 {
			out = append(out, sqlRow{left.K, left.V, -1})
		}
	}
	for i, right := range b {
		if !matched[i] && n.p[2]/2 == 1 {
			out = append(out, sqlRow{right.K, -1, right.V})
		}
	}
	return out
}

var sqlSemiJoinOp = sqlOp(op{name: "sql-semi-join", inputs: 2, net: true, small: true}, func(n *node) string {
	return "SELECT k, v, t FROM a WHERE " + []string{"", "NOT "}[n.p[2]%2] + "EXISTS (SELECT 1 FROM b WHERE " + joinCondition + ")"
}, func(n *node, a, b []sqlRow) []sqlRow {
	return slices.DeleteFunc(a, func(left sqlRow) bool {
		return slices.ContainsFunc(b, func(right sqlRow) bool { return joins(left, right) }) == (n.p[2]%2 == 1)
	})
})

var sqlGroupOp = sqlOp(op{name: "sql-group", net: true}, func(*node) string {
	return "SELECT k, count(*) * 1000 + count(DISTINCT v) AS v, max(t) AS t FROM a GROUP BY k"
}, func(_ *node, a, _ []sqlRow) []sqlRow {
	if len(a) == 0 {
		return nil
	}
	return []sqlRow{{a[0].K, int64(len(a)*1000 + len(firstOfEach(a, 1000))), a[len(a)-1].T}}
})

var sqlTopNOp = sqlOp(op{name: "sql-top-n", net: true}, func(n *node) string {
	return fmt.Sprint("SELECT k, v, t FROM (SELECT *, row_number() OVER (PARTITION BY k ORDER BY t DESC, v DESC) AS n FROM a) x WHERE n <= ", n.p[2]+1)
}, func(n *node, a, _ []sqlRow) []sqlRow { return a[max(0, len(a)-int(n.p[2])-1):] })

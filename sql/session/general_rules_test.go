package session

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/evolve"
	"github.com/weirflow/weir/sql/optimize"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
)

// ruleTables adds to the random tables a and b two that are large enough for the cost-based rules. No key but id is unique.
func ruleTables(r *rand.Rand) string {
	return randomTables(r, 60) + fmt.Sprintf(`
		CREATE TABLE big AS SELECT i AS id, nullif(h %% 70, 3)::int AS k, nullif(h / 70 %% 9 - 2, 4)::int AS x, nullif(h %% 101 - 50, 7)::smallint AS small,
			(nullif(h %% 997, 5) / 100.0)::numeric(7,2) AS price, 's' || nullif(h %% 13, 0) AS s
			FROM (SELECT i, (i::bigint * i * %d + i) %% 1000003 AS h FROM generate_series(1, 42000) i) t;
		CREATE TABLE other AS SELECT id - id %% 2 AS id, k, x, s FROM big WHERE id < 41000;`, 1+r.IntN(1e6))
}

// ruleQueries has queries for each batch rule, to which it may or may not apply. {a|b} is a random choice.
var ruleQueries = map[string][]string{
	"anti_joins": {
		"SELECT a.id, b.s FROM a {LEFT|LEFT|FULL} JOIN b ON a.x = {b.x|b.x + 1|coalesce(b.x, 0)} {|AND a.y < b.y} WHERE b.{x|x|y} IS NULL {|AND coalesce(b.k, a.k) = 0}",
	},
	"function_joins": {
		"SELECT a.id, g FROM a JOIN generate_series({-3|0::bigint|a.k}, 40) g ON {g = a.x|a.id = g + 1|g <> 0 AND 20 / g = a.x|g = a.n|g = a.f} {|AND g > a.y|AND g = a.k}",
		"SELECT a.id, u.* FROM a, unnest(ARRAY[1, 1, NULL, 2]) WITH ORDINALITY u(v, i) WHERE {v|i} = a.{x|k} {|AND a.y > 0}",
	},
	"partition_predicates": {
		"SELECT * FROM (SELECT k, x, s, sum(y) OVER (PARTITION BY k, s), rank() OVER (PARTITION BY {k|s|k, x} ORDER BY id) FROM a) t WHERE {k = 0|s IS NULL|k = 1 AND x > 0}",
		"SELECT a.id, t.id FROM a, LATERAL (SELECT id FROM big WHERE k = a.x ORDER BY id DESC LIMIT 2) t WHERE a.id < {5|20}",
		"SELECT id, c FROM (SELECT id, n, count(*) OVER (PARTITION BY n) AS c FROM a) t WHERE {n = 1|n::text = '1.0'}",
	},
	"redundant_distinct": {
		"SELECT k, s FROM a UNION {|ALL} SELECT DISTINCT x, s FROM b {UNION|UNION ALL|EXCEPT ALL} SELECT k, 'a' FROM b",
		"SELECT k, {max(x)|count(DISTINCT x)|count(x)} FROM (SELECT DISTINCT k, x, s FROM a) t GROUP BY k",
		"SELECT DISTINCT t.x, {t.c|u.c} FROM (SELECT x, count(*) AS c FROM a GROUP BY x) t {|LEFT|FULL} JOIN (SELECT x, count(*) AS c FROM b GROUP BY x{|, k}) u ON t.x = u.x",
	},
	"reduce_set_operations": {
		"SELECT x, {k|y} FROM a {INTERSECT|EXCEPT|EXCEPT ALL} SELECT x, k FROM big",
		"SELECT {k|x}, s FROM big {INTERSECT|EXCEPT} SELECT x, {s|'s1'} FROM a",
		"WITH t AS (SELECT id, max(k) AS k FROM big GROUP BY id) SELECT k FROM t WHERE k = 5 AND k + 0 = 5 {INTERSECT|EXCEPT} SELECT k FROM t {|INTERSECT SELECT x FROM a}",
	},
	"merge_scans": {
		"SELECT (SELECT {count(*)|avg(price)|sum(10 / x)} FROM big WHERE x > 0 AND k < 50), (SELECT {min(s)|count(k)} FROM big WHERE k < {50|50|0} {|AND x IS NULL})",
		"SELECT count(k), max(s) FROM big WHERE x = {1|99} UNION ALL SELECT sum(small), min(s) FROM big {|WHERE k > (SELECT avg(k) FROM big WHERE x = 2)}",
	},
	"share_sums": {
		"SELECT {k|s}, sum(x), avg(x), count(x), sum(x + 1), sum(3 - x), avg(x * -2), sum(x * 1.50), sum(x - {0.5|7|null}) FROM a GROUP BY 1",
		"SELECT sum(price), sum(price * 1.190), avg(price + 1), sum(0.001 - price), sum(small + 1), sum(2 * small), avg(small - 4) FROM big WHERE {true|id < 0|price IS NULL}",
		"SELECT sum(y + 1), sum(y + 2), sum(y * 3), sum(y * 0), avg(y), sum({DISTINCT|} y + 4), sum(y + 5) FILTER (WHERE k = 0), sum(n), avg(n), count(n) FROM a GROUP BY {s|ROLLUP (s)}",
	},
	"dependent_keys": {
		"SELECT x, {x + 1|x % 2|x + y|7 + 0}, {upper(s)|k}, s, count(*) FROM a WHERE {true|k = 0|s = 'a' AND x = 99} GROUP BY 1, 2, 3, 4",
		"SELECT {n::text|f::text}, count(*) FROM a GROUP BY n, f, n::text, f::text",
		"SELECT a.x, t.x, t.s, t.big, t.one, sum(a.y) FROM a {||LEFT|RIGHT|FULL} JOIN (SELECT x, max(s) AS s, sum(y) > 5 AS big, 1 AS one FROM b GROUP BY x{|, k}) t " +
			"ON a.x = t.x {|AND a.k = 0} GROUP BY 1, 2, 3, 4, 5",
		"SELECT t.x, t.s, count(*) FROM (SELECT x, s, {row_number|rank}() OVER (PARTITION BY x ORDER BY s) AS r FROM a) t JOIN b ON b.y = t.x WHERE r <= {1|2} GROUP BY 1, 2",
		"SELECT a.id, t.* FROM a JOIN (SELECT x, k, count(*) FROM big WHERE x = {0|1} GROUP BY x, k) t ON t.x = a.x WHERE a.id < 20",
	},
	"preaggregate_outer": {
		"SELECT a.{id|s}, count(*), count(big.x), {avg(price)|sum(price + 1)|count(coalesce(big.x, 0))|sum(a.x)|sum(1)|count(*) FILTER (WHERE big.x IS NULL)} " +
			"FROM a LEFT JOIN big ON a.x = big.k {|AND big.x < a.y} {|WHERE big.x IS DISTINCT FROM 1} GROUP BY 1",
	},
	"preaggregate_joins": {
		"SELECT a.s, count(*), {avg(price)|sum(price / 3)|min(big.s)|avg(small)|count(DISTINCT small)}, {sum|count}(CASE WHEN a.k = 0 THEN price {||ELSE 1} END) " +
			"FROM big {|LEFT} JOIN a ON big.k = a.{id|x} {|AND big.x < a.y} GROUP BY {1|ROLLUP (a.s, a.k)}",
		"SELECT a.s, b.s, {sum(price)|sum(10 / big.x)} FROM big, a, b WHERE big.k = a.id AND big.x = b.id + 1 {|AND a.y > (SELECT min(y) FROM b)} GROUP BY 1, 2",
		"WITH t AS (SELECT a.s, sum(small) AS v, count(*) AS c FROM big JOIN a ON big.k = a.id GROUP BY 1) SELECT t.s, t.v, u.{v|c} FROM t JOIN t u ON t.s < u.s",
		"SELECT count(*) FILTER (WHERE a.k = 0), sum(price) FILTER (WHERE a.k = 1) FROM big JOIN a ON big.k = a.id + {0|1000}",
	},
	"late_materialization": {
		"SELECT id, upper(s), price / 3 FROM big ORDER BY {k|x DESC|small + k NULLS FIRST|2}, id LIMIT 7 {|OFFSET 30}",
		"SELECT big.id, a.x FROM big {LEFT|LEFT|} JOIN a ON a.x = big.k ORDER BY {price|price DESC|a.x}, big.id LIMIT 20",
		"SELECT * FROM (SELECT md5(s), {row_number|rank}() OVER (ORDER BY price, s) AS r FROM big) t WHERE r <= 5",
	},
	"cyclic_joins": {
		"SELECT count(*), sum(big.id) FROM big, a, b WHERE big.k = a.id AND big.x = b.k AND a.{s = b.s|x = b.x} {|AND b.id < 20|AND a.id < 9} {|AND a.y < b.y}",
	},
	"reduce_builds": {
		"SELECT big.id, other.s FROM big, other, a WHERE big.id {|+ 1} = other.id {|AND big.x = other.x} AND big.k = a.id AND a.id + 0 = {1|3|7} AND a.s {IS NULL|IS NOT NULL}",
	},
	"cascade_rollups": {
		"SELECT s, x, k % 2, grouping(s, x, k % 2){|, count(*), avg(price), max(s)|, sum(small) FILTER (WHERE k > 9)|, count(DISTINCT k)} FROM big " +
			"{||WHERE id + 0 <> id|WHERE k IN (SELECT id FROM a)} GROUP BY {ROLLUP (s, x, k % 2)|s, ROLLUP (k % 2, x)|ROLLUP (x, (s, k % 2), x)|CUBE (s, x), k % 2}",
		"WITH t AS (SELECT s, x, count(*) AS c, sum(k) AS v FROM big GROUP BY ROLLUP (s, x)) SELECT t.s, t.c, u.{c|v} FROM t JOIN t u ON t.s = u.s AND u.x IS NULL",
	},
	"unused_joins": {
		"WITH t AS (SELECT x, max(y) AS y FROM b GROUP BY x{||, k}) SELECT a.id{||, t.y|, u.y} FROM a {LEFT|LEFT|FULL} JOIN t ON t.x = a.x {|AND t.y > a.y} " +
			"{LEFT|LEFT|} JOIN t u ON u.x {||/ 2} = {t.y|a.k} {||WHERE t.y IS NULL}",
	},
	"outer_build_side": {
		"SELECT count(*), count(a.id), sum(a.y * big.x), count(big.id) FROM a {LEFT|FULL} JOIN big ON a.{x|id} = big.{k|id} {||AND a.y < big.x}",
	},
	"limit_exists": {
		"SELECT id, {|NOT} EXISTS (SELECT 1 FROM $FILE WHERE {k = 5|id = 41999|k = 3}) FROM a WHERE {|NOT} EXISTS (SELECT 1 FROM $FILE f WHERE {x = 1|x = 4|f.id = a.id * 600})",
		"SELECT id{|, c} FROM a, (SELECT {count(*)|count(*) - 30000} AS c FROM $FILE) t WHERE c > {0|0|30000}",
	},
	"flatten_unions": {
		"WITH t AS (SELECT k, x FROM a UNION {ALL|} SELECT 1, {x|y} FROM b) SELECT {x, k|x, x|k + 1, x} FROM t UNION {ALL|} SELECT k, x FROM {a|t WHERE x > 2}",
	},
	"common_subexpressions": {
		"SELECT x * y, x * y + k, (x * y + k) * 2, upper(s), {length(upper(s))|try_cast(upper(s) AS int)}, CASE WHEN x <> 0 THEN y / x END, x = 0 OR y / x > 1 FROM a",
		"SELECT x + k, sum((x + k) * y), max((x + k) * y + 1), sum(y / x) FILTER (WHERE x > 0), sum(y / x + 1) FILTER (WHERE x < 0), " +
			"{count(DISTINCT x + k)|array_agg(x + k ORDER BY id)} FROM a GROUP BY 1",
	},
}

// TestBatchRules compares the results of random queries with those without one rule, and without any optional rule.
func TestBatchRules(t *testing.T) {
	sessions := sessionsWith(t, ruleTables(rand.New(rand.NewPCG(63, 1))))
	file := "'" + t.TempDir() + "/big.parquet'"
	if _, err := sessions[0].ask(t, "COPY (SELECT * FROM big) TO "+file); err != nil {
		t.Fatal(err)
	}
	var plan string
	for _, s := range sessions[:2] {
		s.testing.compiled = func(ctx context.Context, s *Session, p *physical.Plan) (*physical.Plan, error) {
			plan = p.Explain()
			return roundTrip(ctx, s, p)
		}
	}
	choice := regexp.MustCompile(`\{[^}]*\}`)
	for rule, templates := range ruleQueries {
		t.Run(rule, func(t *testing.T) {
			r := rand.New(rand.NewPCG(63, 2))
			applied := 0
			for i := range max(16, 6*len(templates)) {
				query := choice.ReplaceAllStringFunc(templates[i%len(templates)], func(text string) string {
					all := strings.Split(text[1:len(text)-1], "|")
					return all[r.IntN(len(all))]
				})
				query = strings.ReplaceAll(query, "$FILE", file)
				s := sessions[r.IntN(4)/3]
				s.testing.without = rule
				without, err := s.ask(t, query)
				planWithout := plan
				s.testing.without = ""
				with, errWith := s.ask(t, query)
				plain, errPlain := sessions[2].ask(t, query)
				slices.Sort(with)
				for _, want := range [][]string{without, plain} {
					slices.Sort(want)
					if err != nil || errWith != nil || errPlain != nil || !slices.Equal(with, want) {
						t.Fatalf("%s\n%s%v, %v, %v: %s", query, plan, errWith, err, errPlain, difference(with, want))
					}
				}
				if plan != planWithout && len(with) > 0 {
					applied++
				}
			}
			if applied < 2 {
				t.Errorf("the rule changed the plans of only %d queries with rows", applied)
			}
		})
	}
}

// TestRulesKeepOverflows checks that a value out of range fails although the rewritten plan does not compute it for each row.
func TestRulesKeepOverflows(t *testing.T) {
	sessions := sessionsWith(t, "CREATE TABLE t (x int); INSERT INTO t VALUES (2147483640), (-2147483640), (null), (0)")
	const sums = "SELECT sum(x + 1), sum(x + 2), sum(x + 3), sum(x + 7), sum(x - 8)%s FROM t"
	sameRows(t, sessions[0], fmt.Sprintf(sums, ""), sessions[2], fmt.Sprintf(sums, ""))
	for _, query := range []string{fmt.Sprintf(sums, ", sum(x + 8)"), fmt.Sprintf(sums, ", avg(x - 9)"), fmt.Sprintf(sums, ", sum(8 - x)"),
		fmt.Sprintf(sums, ", sum(x * 2)"), "SELECT x, x + 8 FROM t GROUP BY 1, 2"} {
		if _, err := sessions[0].ask(t, query); err == nil || !strings.Contains(err.Error(), "out of range") {
			t.Errorf("%s: got %v, want an overflow", query, err)
		}
	}
}

// TestStablePlans checks that the batch rules affect neither a streaming job, nor an edit of a job that ran without them.
func TestStablePlans(t *testing.T) {
	s := &Session{Options: Options{Drivers: []connector.Driver{estimatedDriver(true)}}}
	if _, err := s.ask(t, "CREATE TABLE b AS SELECT 1 AS x; CREATE TABLE u (x int) WITH (connector = 'estimated', rows = '1')"); err != nil {
		t.Fatal(err)
	}
	var statements []compile.Statement
	job := jobSQL{session: s, compile: func(o compile.Options) (*physical.Plan, error) { return s.compile(t.Context(), statements, o) }}
	for _, name := range []string{"b", "u"} {
		query, err := parse.ParseQuery("SELECT DISTINCT x, x + 1 FROM " + name)
		if err != nil {
			t.Fatal(err)
		}
		statements = append(statements, compile.Statement{Query: query, Sink: physical.Sink{Table: relationSink + name}})
		stable, err := job.plan(compile.Options{Rules: optimize.Options{Stable: true}})
		if err != nil {
			t.Fatal(err)
		}
		fresh, err := job.plan(compile.Options{})
		if err != nil || (fresh.Explain() == stable.Explain()) != stable.Unbounded() {
			t.Fatalf("%v: the batch rules must change exactly the bounded job:\n%s", err, stable.Explain())
		}
		if _, edit, err := job.edit(t.Context(), &version{plan: stable}, evolve.Options{Generation: 1}); err != nil || !edit.Identical {
			t.Errorf("the edit of\n%sgave %+v, %v", stable.Explain(), edit, err)
		}
	}
}

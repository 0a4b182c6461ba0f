package database

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestAsofJoinsAndWindowFunctions compares views over random changes with queries that use neither feature.
func TestAsofJoinsAndWindowFunctions(t *testing.T) {
	s := newTestServer(t)
	c := s.connect()
	c.exec("CREATE TABLE l (k int, at int, v int); CREATE TABLE r (k int, at int, v int)")
	queries := [][2]string{{
		"SELECT k, at, sum(v) OVER (PARTITION BY k ORDER BY at) AS total FROM r WHERE k > 0 AND at > 0",
		"SELECT k, at, (SELECT sum(v) FROM r o WHERE o.k = r.k AND o.at BETWEEN 1 AND r.at) FROM r WHERE k > 0 AND at > 0"}}
	for _, q := range [][3]string{{"LEFT", "l.k = r.k AND l.at >= r.at", "DESC"}, {"", "l.k = r.k AND r.at < l.at", "DESC"},
		{"", "l.k = r.k AND l.at <= r.at", "ASC"}, {"LEFT", "l.at + 1 < r.at", "ASC"}} {
		nearest := fmt.Sprintf("(SELECT r.v FROM r WHERE %s ORDER BY r.at %s, r.k, r.v LIMIT 1)", q[1], q[2])
		queries = append(queries, [2]string{fmt.Sprintf("SELECT l.*, r.v AS found FROM l ASOF %s JOIN r ON %s", q[0], q[1]),
			fmt.Sprintf("SELECT * FROM (SELECT l.*, %s AS found FROM l) x WHERE found IS NOT NULL OR %v", nearest, q[0] == "LEFT")})
	}
	for i, q := range queries {
		c.exec(fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS %s", i, q[0]))
	}
	random := rand.New(rand.NewPCG(1, 1))
	for round := range 12 {
		for _, name := range []string{"l", "r"} {
			row := func() string {
				return fmt.Sprintf("(nullif(%d, 0), nullif(%d, 0), %d)", random.IntN(3), random.IntN(9), random.IntN(5))
			}
			c.exec(fmt.Sprintf("INSERT INTO %s VALUES %s, %s, %s; DELETE FROM %[1]s WHERE at = %[5]d; UPDATE %[1]s SET at = at + 1 WHERE v = %[6]d",
				name, row(), row(), row(), random.IntN(12), random.IntN(5)))
		}
		if round == 6 {
			c = s.restart()
		}
		for i, q := range queries {
			want := slices.Sorted(slices.Values(c.exec(q[1])))
			c.want(fmt.Sprint("TABLE v", i), want...)
			if batch := slices.Sorted(slices.Values(c.exec(q[0]))); !slices.Equal(batch, want) || round == 11 && len(want) == 0 {
				t.Fatalf("%s:\n got %q\nwant %q, which must not stay empty", q[0], batch, want)
			}
		}
	}
	for _, on := range []string{"ON l.k = r.k", "ON l.at < r.at AND l.v < r.v", "ON l.at < r.at AND r.v = 1", "USING (k)"} {
		c.fails("SELECT * FROM l ASOF JOIN r "+on, "0A000", "one inequality")
	}
	c.want("SELECT count(*) > 0 FROM l AS asof JOIN r emit ON asof.k = emit.k", "true")
}

func TestLookupJoinOfUpdatedRows(t *testing.T) {
	s := newTestServer(t)
	c := s.connect()
	c.exec(`CREATE TABLE orders (id int PRIMARY KEY, product text); CREATE TABLE prices (product text, price int);
		INSERT INTO orders VALUES (1, 'tea'), (2, 'jam'); INSERT INTO prices VALUES ('tea', 10)`)
	c.exec(`CREATE MATERIALIZED VIEW sold AS SELECT o.product, p.price FROM orders o
		LEFT JOIN prices FOR SYSTEM_TIME AS OF proctime() p ON p.product = o.product AND p.price > length(o.product)`)
	c.want("TABLE sold", "jam|null", "tea|10")
	c.exec("INSERT INTO orders VALUES (3, 'tea'); UPDATE prices SET price = 20; INSERT INTO prices VALUES ('jam', 5), ('jam', 5), ('jam', 1)")
	c.want("TABLE sold", "jam|null", "tea|10", "tea|20")
	c = s.restart()
	c.exec("DELETE FROM orders WHERE id = 1; INSERT INTO orders VALUES (4, 'jam')")
	c.want("TABLE sold", "jam|5", "jam|5", "jam|null", "tea|20")
	c.exec("DELETE FROM prices; UPDATE orders SET id = 5 WHERE id = 4; DELETE FROM orders WHERE id = 2")
	c.want("TABLE sold", "jam|null", "tea|20")
}

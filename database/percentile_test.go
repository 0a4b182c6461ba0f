package database

import (
	"fmt"
	"testing"
)

func TestApproximatePercentiles(t *testing.T) {
	c := newTestServer(t).connect()
	c.exec("CREATE TABLE t (x double precision); INSERT INTO t SELECT i * i * i / 7.0 FROM generate_series(-2000::bigint, 5000) i UNION ALL SELECT NULL")
	items := "SELECT true"
	for _, fraction := range []string{"0", "0.1 + 0.1", "0.5", "0.99", "1"} {
		for _, order := range []string{"x", "x DESC"} {
			items += fmt.Sprintf(" AND abs(approx_percentile(%s, 0.02) WITHIN GROUP (ORDER BY %s) / percentile_disc(%[1]s) WITHIN GROUP (ORDER BY %[2]s) - 1) <= 0.02", fraction, order)
		}
	}
	c.exec("CREATE MATERIALIZED VIEW v (close) AS " + items + " FROM t")
	c.want("TABLE v", "true")
	c.exec("DELETE FROM t WHERE x > 1e9")
	c.want("TABLE v", "true")
	c.want(items+" FROM t", "true")
	c.want(`SELECT approx_percentile(0) WITHIN GROUP (ORDER BY x), approx_percentile(0.5) WITHIN GROUP (ORDER BY x), approx_percentile(1) WITHIN GROUP (ORDER BY x),
		approx_percentile(NULL) WITHIN GROUP (ORDER BY x), percentile_cont(NULL) WITHIN GROUP (ORDER BY x)
		FROM (VALUES ('NaN'::float8), (0), ('-Infinity')) v (x)`, "-Infinity|0|NaN|null|null")
	c.fails("SELECT approx_percentile(0.5, 0) WITHIN GROUP (ORDER BY x) FROM t", "22003", "relative error")
	c.fails("SELECT approx_percentile(x) WITHIN GROUP (ORDER BY x) FROM t", "0A000", "constant")
}

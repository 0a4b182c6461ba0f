package session

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
)

// Orders and rates of five currencies. One has no rate, the others none at first, and some orders have the time of a rate.
const (
	someOrders = `SELECT n::integer AS id, CASE WHEN n % 17 > 0 THEN (n % 5)::integer END AS currency, TIMESTAMP '2026-01-01' + (n / 2) * INTERVAL '1' SECOND AS at
		FROM generate_series(1, 3000) g (n) ORDER BY n`
	someRates = `SELECT n % 4 AS currency, n * 37 % 100 AS rate, TIMESTAMP '2026-01-01' + (20 + 7 * n) * INTERVAL '1' SECOND AS since FROM generate_series(1, 200) g (n) ORDER BY n`
	// The same as FOR SYSTEM_TIME AS OF o.at, by what else there is.
	ratesUntil = ` JOIN (SELECT *, lead(since) OVER (PARTITION BY currency ORDER BY since) AS until FROM (` + someRates + `) r) r
		ON r.since <= o.at AND (o.at < r.until OR r.until IS NULL) AND o.currency = r.currency`
)

// TestTemporal wants each order to get the rate of its time, whether both are read to their ends or are streams.
func TestTemporal(t *testing.T) {
	orders, ordersFrom := streamed(t, "orders", someOrders, ", WATERMARK FOR at AS at", 2)
	rates, ratesFrom := streamed(t, "rates", someRates, ", WATERMARK FOR since AS since, PRIMARY KEY (currency) NOT ENFORCED", 3)
	const asOf = " JOIN rates FOR SYSTEM_TIME AS OF o.at AS r ON o.currency = r.currency"
	for _, query := range []string{
		"SELECT o.id, r.rate, r.since FROM {orders} o {rates}",
		"SELECT o.id, r.rate FROM {orders} o LEFT {rates}",
		"SELECT o.id, r.rate FROM {orders} o {rates} WHERE r.rate > 50 AND o.id % 3 = 0",
		"SELECT o.id, r.rate, r.currency FROM {orders} o LEFT {rates} AND r.rate > 50 AND r.rate % 2 = o.id % 2",
		"SELECT window_end, sum(rate) FROM TABLE(TUMBLE(TABLE (SELECT o.at, r.rate FROM {orders} o {rates}), DESCRIPTOR(at), INTERVAL '1' MINUTE)) GROUP BY window_end",
	} {
		want, err := ask(t, strings.NewReplacer("{orders}", "("+someOrders+")", "{rates}", ratesUntil).Replace(query), Session{})
		slices.Sort(want)
		if err != nil || len(want) < 20 {
			t.Fatalf("%s\n%d rows, %v", query, len(want), err)
		}
		for i := range 4 {
			s := Session{Options: Options{Parallelism: 1 + i%2, Drivers: []connector.Driver{ordersFrom, ratesFrom}}}
			s.testing.live = i < 2
			got, err := ask(t, orders+rates+strings.NewReplacer("{orders}", "orders", "{rates}", asOf).Replace(query), s)
			slices.Sort(got)
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%s\nin run %d: %v %s", query, i, err, difference(got, want))
			}
		}
	}
	s := Session{Options: Options{Drivers: []connector.Driver{ordersFrom, ratesFrom}}}
	got, err := ask(t, orders+rates+"SELECT r.rate FROM orders o JOIN rates FOR SYSTEM_TIME AS OF PROCTIME() AS r ON o.currency = r.currency WHERE o.id = 1", s)
	if err != nil || !slices.Equal(got, []string{"89"}) { // of the 197th rate
		t.Errorf("the newest version: %q, %v", got, err)
	}
	s.testing.live = true
	for query, want := range map[string]string{
		"orders o JOIN rates FOR SYSTEM_TIME AS OF o.at AS r ON o.id = r.rate":                                      "has none on currency",
		"rates r JOIN orders FOR SYSTEM_TIME AS OF r.since AS o ON o.currency = r.currency":                         "is not versioned",
		"orders o FULL JOIN rates FOR SYSTEM_TIME AS OF o.at AS r ON o.currency = r.currency":                       "write JOIN or LEFT JOIN",
		"(SELECT currency, max(at) AS at FROM orders GROUP BY 1) o" + asOf:                                          "left input must be append-only and have a watermark",
		"(SELECT count(*) AS n FROM orders) o JOIN rates FOR SYSTEM_TIME AS OF PROCTIME() AS r ON o.n = r.currency": "left input must be append-only",
	} {
		if _, err := ask(t, orders+rates+"SELECT 1 FROM "+query, s); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, and not %q", query, err, want)
		}
	}
}

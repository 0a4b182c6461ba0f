package session

import (
	"slices"
	"testing"

	"github.com/weirflow/weir/internal/base/mempool"
)

// TestGroupLargerThanMemory aggregates one group whose values are several times the memory.
func TestGroupLargerThanMemory(t *testing.T) {
	const limit = 4 << 20
	for query, want := range map[string][]string{
		"SELECT median(n), percentile_cont(0.25) WITHIN GROUP (ORDER BY n) FROM generate_series(0, 1000000) g (n)": {"500000|250000"},
		`SELECT n > 2, ltrim(mode() WITHIN GROUP (ORDER BY repeat('x', 100) || least(n, 99998)), 'x')
			FROM generate_series(1, 100000) g (n) GROUP BY 1 ORDER BY 1`: {"false|1", "true|99998"},
		`SELECT string_agg((n % 10)::text, '' ORDER BY lpad(n::text, 200, '0') DESC) = repeat('0987654321', 10000)
			FROM generate_series(1, 100000) g (n)`: {"true"},
	} {
		got, peak, err := askWithin(t, &Session{Options: Options{Parallelism: 2}}, mempool.New(limit), query)
		if err != nil || !slices.Equal(got, want) || peak > 2*limit {
			t.Errorf("%s returns %v in %d bytes, want %v: %v", query, got, peak, want, err)
		}
	}
}

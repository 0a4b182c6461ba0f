package connector_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
)

// TestReadStopsAtTransactionBoundary requests a barrier at every point of two interleaved splits. Their transactions
// span several pages, end with an empty page, and are larger than the buffer.
func TestReadStopsAtTransactionBoundary(t *testing.T) {
	const pageSize, pages = 4, 4 // per transaction; its last page has only the commit
	const size = pageSize * (pages - 1)
	src := connector.Source[int, int]{Kind: "transactions", Endless: true, Transactional: true, Buffer: 40,
		List: func(context.Context) ([]connector.Split[int], error) {
			return []connector.Split[int]{{ID: "a"}, {ID: "b"}}, nil
		},
		Fetch: func(_ context.Context, from connector.Split[int], page *connector.Page[int, int]) error {
			page.Next, page.InTransaction = from.At+1, from.At%pages != pages-1
			for i := 0; page.InTransaction && i < pageSize; i++ {
				page.Append(from.At, flow.MinTime)
			}
			return nil
		}}
	if !src.Info().Transactional {
		t.Error("the source does not describe itself as transactional")
	}
	for reads := 1; reads < 30; reads++ {
		t.Run(fmt.Sprint(reads), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pending, wake := false, make(chan struct{}, 1)
				r, err := src.Reader(&operator.ReaderContext{Context: t.Context(), Metrics: &obs.Operator{},
					BarrierPending: func() bool { return pending }, Wake: func() {
						select {
						case wake <- struct{}{}:
						default:
						}
					}})
				if err != nil {
					t.Fatal(err)
				}
				defer func() { _ = r.Close() }()
				for _, id := range []string{"a", "b"} {
					if err := r.Add(connector.Split[int]{ID: id}.Encode()); err != nil {
						t.Fatal(err)
					}
				}
				count, status := map[string]int{}, operator.More
				read := func() {
					synctest.Wait()
					if status.Wait {
						<-wake // A deadlock fails the test.
					}
					var got operator.Records[int]
					if status, err = r.Read(&got, 5); err != nil {
						t.Fatal(err)
					}
					count[got.Split] += len(got.Values)
				}
				for range reads {
					read()
				}
				a, b := count["a"], count["b"]
				for pending = true; status.InTransaction; {
					read()
				}
				next := func(n int) int { return (n + size - 1) / size * size }
				if count["a"] != next(a) || count["b"] != next(b) {
					t.Errorf("the barrier was requested after %d and %d records, and follows %v; transactions have %d", a, b, count, size)
				}
			})
		})
	}
}

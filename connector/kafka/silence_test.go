package kafka_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/connector/kafka"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
)

// TestWakeWhenPartitionIsEmpty asks, as the source does, only after a wakeup. The source holds back its watermark until
// it learns that a partition is empty, and no record arrives to wake it.
func TestWakeWhenPartitionIsEmpty(t *testing.T) {
	t.Parallel()
	for _, endUnknown := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, dial := inBubble(t, "a")
			src := source(c.ListenAddrs(), []string{"a"}, kafka.Discover(0), kafka.Dialer(dial))
			e, err := src.Enumerator()
			must(t, err)
			defer e.Close()
			d, err := e.Discover(t.Context())
			must(t, err)
			c.ControlKey(int16(kmsg.ListOffsets), func(r kmsg.Request) (kmsg.Response, error, bool) {
				c.KeepControl()
				req := r.(*kmsg.ListOffsetsRequest)
				if !endUnknown || req.IsolationLevel == 0 || req.Topics[0].Partitions[0].Timestamp != -1 {
					return nil, nil, false
				}
				return noOffsets(req, kerr.NotLeaderForPartition), nil, true
			})
			woken := make(chan struct{}, 100)
			r, err := src.Reader(&operator.ReaderContext{Context: t.Context(), Log: slog.Default(), Metrics: &obs.Operator{},
				Wake: func() { woken <- struct{}{} }})
			must(t, err)
			defer r.Close()
			for _, s := range d.Splits { // The second partition is added while the reader waits for records of the first.
				must(t, r.Add(s))
				for empty := false; !empty; _, empty = r.(operator.FetchReader).Empty(s.ID) {
					select {
					case <-woken:
					case <-time.After(2 * time.Minute):
						t.Fatalf("the source never learns that %s is empty (end offset unknown: %t)", s.ID, endUnknown)
					}
				}
				time.Sleep(time.Minute)
				if len(woken) > 2 {
					t.Errorf("an idle reader woke the source %d times", len(woken))
				}
				for len(woken) > 0 {
					<-woken
				}
			}
		})
	}
}

package session

import (
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
)

// A bounded job reports its progress after progressDelay, and then at each progressInterval.
const (
	progressDelay    = 2 * time.Second
	progressInterval = 250 * time.Millisecond
)

// reportProgress reports the share of the input that a job has read, until the returned function is called.
func (n *Session) reportProgress(p *physical.Plan, registry *obs.Registry) (finish func()) {
	total := inputBytes(p)
	onlyFiles := !slices.ContainsFunc(p.Scans(), func(s *logical.Scan) bool {
		_, isConnector := s.Table.(*connectorTable) // It may count its progress in another unit.
		return isConnector
	})
	if n.Progress == nil || total == 0 || !onlyFiles {
		return func() {}
	}
	done := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for wait := progressDelay; ; wait = progressInterval {
			select {
			case <-done:
				n.Progress(1)
				return
			case <-time.After(wait):
			}
			var read int64
			for _, counter := range registry.Operators() {
				read += counter.Done.Load()
			}
			n.Progress(min(float64(read)/float64(total), 0.99))
		}
	})
	return func() {
		close(done)
		running.Wait()
	}
}

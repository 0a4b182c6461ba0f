package aggregate

import (
	"context"
	"sync"
)

// mergedGroups passes the set of a worker to the task, which closes done when it no longer reads the set.
type mergedGroups struct {
	groups *groupSet
	done   chan struct{}
}

// mergeInParallel merges runs of partitions in several goroutines. It serves the distinct values of a global
// aggregation, whose final phase has only one task. emit is still called by that task, because it may run a user's code.
func (m *blockMerger) mergeInParallel(s *blockStore, runs [][]*blockPartition, workers int) error {
	queue := make(chan []*blockPartition, len(runs))
	for _, run := range runs {
		queue <- run
	}
	close(queue)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(m.ctx)
	defer cancel()
	results := make(chan mergedGroups)
	ended := make(chan error, workers)
	for range workers {
		running.Go(func() { ended <- m.work(ctx, s, queue, results) })
	}
	var err error
	for workers > 0 && err == nil {
		select {
		case r := <-results:
			err = m.emitMerged(r)
		case err = <-ended:
			workers--
		}
	}
	return err
}

func (m *blockMerger) emitMerged(r mergedGroups) error {
	defer close(r.done)
	return m.emit(r.groups)
}

// work merges runs from a queue in a table of its own.
func (m *blockMerger) work(ctx context.Context, s *blockStore, queue <-chan []*blockPartition, results chan<- mergedGroups) error {
	groups, err := newGroupSet(m.groups.setLayout)
	if err != nil {
		return err
	}
	env := m.mergeEnv
	env.ctx = ctx
	worker := newBlockMerger(env, groups, func(*groupSet) error {
		done := make(chan struct{})
		select {
		case results <- mergedGroups{groups, done}:
			<-done
		case <-ctx.Done():
		}
		return ctx.Err()
	})
	defer worker.close()
	for run := range queue {
		if err := worker.merge(s, run); err != nil {
			return err
		}
	}
	return nil
}

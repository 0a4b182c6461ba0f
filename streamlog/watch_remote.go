package streamlog

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
)

// awaitChanges waits until the offsets of a partition that the shard leads differ from the known ones. It returns those that
// do, by their indexes in the request, or none after watchWait.
const awaitChanges Method[[]watchedPartition, map[int]Range] = "watch"

const watchWait = 20 * time.Second

type watchedPartition struct {
	_msgpack  struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	Partition partitionID
	Known     Range
}

// followLeaders keeps one request open to each shard that leads some of the watcher's partitions. It begins with the offsets
// of an empty partition, so it may report a change that the reader has already seen, but misses none.
func (w *Watcher) followLeaders(ctx context.Context) {
	known := make([]Range, len(w.partitions))
	for ctx.Err() == nil {
		redefined := w.log.Redefined()
		byShard := map[Shard][]int{}
		w.log.inspect(func(s *state) {
			for i, p := range w.partitions {
				if p != nil && p.home.Shard != s.shard {
					byShard[p.home.Shard] = append(byShard[p.home.Shard], i)
				}
			}
		})
		round, endRound := context.WithCancel(ctx)
		var polls sync.WaitGroup
		for _, shard := range slices.Sorted(maps.Keys(byShard)) {
			polls.Go(func() { w.poll(round, shard, byShard[shard], known) })
		}
		select {
		case <-redefined:
		case <-ctx.Done():
		}
		endRound()
		polls.Wait()
	}
}

// poll watches the partitions with some indexes in one shard.
func (w *Watcher) poll(ctx context.Context, shard Shard, indexes []int, known []Range) {
	backoff := retry.Backoff{Min: 50 * time.Millisecond, Max: time.Second}
	for failures := 0; ctx.Err() == nil; {
		request := make([]watchedPartition, len(indexes))
		for at, i := range indexes {
			request[at] = watchedPartition{Partition: w.partitions[i].id, Known: known[i]}
		}
		changes, err := awaitChanges.Call(ctx, w.log, shard, request)
		if err != nil {
			failures++
			_ = retry.Sleep(ctx, backoff.Limit(failures)) // The loop ends with the context.
			continue
		}
		failures = 0
		for at, offsets := range changes {
			known[indexes[at]] = offsets
			w.dirty[indexes[at]].Store(true)
		}
		if len(changes) == 0 {
			continue
		}
		select { // Without waiting for the reader, each commit of a busy shard would cost a request.
		case w.changed <- struct{}{}:
		case <-ctx.Done():
			signal(w.changed)
		}
	}
}

func (l *Log) serveWatch(ctx context.Context, watched []watchedPartition) (map[int]Range, error) {
	ctx, cancel := context.WithTimeout(ctx, watchWait)
	defer cancel()
	redefined := l.Redefined() // The shard may not know a partition yet.
	w := l.newWatcher(len(watched), func(s *state, i int) *partition { return s.partition(watched[i].Partition) })
	defer w.Close()
	for {
		changes := map[int]Range{}
		l.inspect(func(*state) {
			for i, p := range w.partitions {
				if p != nil && !p.foreign && (Range{p.Start, p.End}) != watched[i].Known {
					changes[i] = Range{p.Start, p.End}
				}
			}
		})
		if len(changes) > 0 {
			return changes, nil
		}
		select {
		case <-w.changed:
		case <-redefined:
			return changes, nil
		case <-l.Closed():
			return changes, ErrClosed
		case <-ctx.Done():
			return changes, nil
		}
	}
}

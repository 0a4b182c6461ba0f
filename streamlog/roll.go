package streamlog

import (
	"context"

	"github.com/weirflow/weir/streamlog/journal"
)

// roll seals the active extent and starts the next one. The new extent's snapshot is what makes the old one sealed:
// after a crash before that, recovery ignores the seal and continues in the old extent.
func (l *Log) roll(ctx context.Context) error {
	var (
		spans  []span
		stored *snapshot
		info   fileInfo
	)
	l.inspect(func(s *state) {
		for p := range s.allPartitions() {
			for i := range p.spans {
				if p.spans[i].file == s.active {
					spans = append(spans, p.spans[i])
				}
			}
		}
		stored = s.snapshot()
		info.Name = s.active.Name
	})
	old := l.extent
	info.Seal = old.Size()
	entry, infos := sealEntry(info.Seal, spans)
	if err := l.retry(ctx, func() error { return old.Append(entry) }); err != nil {
		return err
	}
	info.Size = old.Size()
	stored.Files = append(stored.Files, info)
	number := l.lastFile.Add(1)
	if err := l.retry(ctx, l.newExtent(number, stored)); err != nil {
		return err
	}
	_ = old.Close() // everything in it has been synced
	l.inspect(func(s *state) {
		s.rolled(info, infos, fileName(number, extentSuffix))
		s.active.Size = l.extent.Size()
		if s.spans > l.o.testing.pack.spans {
			signal(l.indexGrown)
		}
	})
	l.recordDurable()
	l.measureFreeSpace()
	signal(l.rolled)
	return nil
}

// postponesRoll lets a full extent grow to twice its limits while the store could not create the next one.
func (l *Log) postponesRoll(ctx context.Context, extentSize int64) bool {
	if l.o.MayRoll == nil || l.extent.Size()-l.extent.snapshotSize >= 2*extentSize {
		return false
	}
	var batches int
	l.inspect(func(s *state) { batches = s.activeBatches })
	return batches < 2*maxExtentBatches && !l.o.MayRoll(ctx)
}

// sealEntry returns the entry that seals a file at a position, and the spans as it lists them.
func sealEntry(position int64, spans []span) (*journal.Entry, []spanInfo) {
	entry := new(journal.Entry)
	infos := make([]spanInfo, len(spans))
	for i, s := range spans {
		at, _ := entry.Add(s.index)
		s.IndexPosition, s.IndexChecksum = uint32(position+journal.HeaderSize+int64(at)), journal.Checksum(s.index)
		infos[i] = s.spanInfo
	}
	entry.Metadata = (&command{Seal: &seal{infos}}).encode()
	return entry, infos
}

// newExtent returns a function that creates an extent and makes it the active one. The function may be retried.
func (l *Log) newExtent(number uint64, from *snapshot) func() error {
	w := l.store.Create(fileName(number, extentSuffix), journal.OnAppend)
	first := journal.Entry{Metadata: (&command{Snapshot: from}).encode()}
	return func() error {
		err := w.Append(&first)
		if err == nil {
			l.extent.Appender, l.extent.snapshotSize, l.extent.entries = w, w.Size(), 0
		}
		return err
	}
}

// sealActive returns when the active extent has been sealed.
func (l *Log) sealActive(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.pending.seal = true
	if err := l.awaitLocked(ctx, l.requestCommitLocked()); err != nil {
		return err
	}
	return l.awaitLocked(ctx, l.requestCommitLocked()) // the writer rolls between the two commits
}

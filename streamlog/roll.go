package streamlog

import (
	"context"

	"github.com/cockroachdb/pebble/v2/vfs"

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
			first := len(p.spans)
			for first > 0 && p.spans[first-1].file == s.active {
				first--
			}
			spans = append(spans, p.spans[first:]...)
		}
		stored, info.Name = s.snapshot(), s.active.Name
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
	if err := l.retry(ctx, func() error { return l.startExtent(number, stored) }); err != nil {
		return err
	}
	_ = old.handle.Close() // everything in it has been synced
	l.inspect(func(s *state) {
		s.rolled(info, infos, fileName(number, extentSuffix))
		s.active.Size = l.extent.Size()
	})
	l.recordDurable()
	l.measureFreeSpace()
	signal(l.rolled)
	return nil
}

// sealEntry returns the entry that seals a file at a position, and the spans as it lists them.
func sealEntry(position int64, spans []span) (*journal.Entry, []spanInfo) {
	entry, infos := new(journal.Entry), make([]spanInfo, len(spans))
	for i, s := range spans {
		at, _ := entry.Add(s.index)
		s.IndexPosition, s.IndexChecksum = uint32(position+journal.HeaderSize+int64(at)), journal.Checksum(s.index)
		infos[i] = s.spanInfo
	}
	entry.Metadata = (&command{Seal: &seal{infos}}).encode()
	return entry, infos
}

// startExtent creates an extent atomically, so that every extent has a complete snapshot.
func (l *Log) startExtent(number uint64, from *snapshot) error {
	name := fileName(number, extentSuffix)
	size, err := l.writeAtomically(fileName(number, temporarySuffix), name, (&command{Snapshot: from}).encode())
	if err != nil {
		return err
	}
	handle, err := l.o.FS.OpenReadWrite(l.path(name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	l.extent.handle, l.extent.Writer, l.extent.snapshotSize = handle, journal.NewWriter(handle, size), size
	return nil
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

package streamlog

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/streamlog/journal"
)

// runPacking packs as soon as an extent is sealed, because many partitions can fill the index between two runs of maintenance.
func (l *Log) runPacking(ctx context.Context) {
	for {
		select {
		case <-l.indexGrown:
		case <-ctx.Done():
			return
		}
		l.maintaining.Lock()
		err := l.packIndex(ctx)
		l.maintaining.Unlock()
		if err != nil && ctx.Err() == nil {
			l.o.Log.Error("cannot pack the index of the streams; it grows until a retry succeeds", "err", err)
		}
	}
}

// packIndex writes packs until the index in memory is within its limits. The caller holds the lock maintaining.
func (l *Log) packIndex(ctx context.Context) error {
	limits := l.o.testing.pack
	allowed := l.o.MayPack()
	for ctx.Err() == nil {
		var contents []span
		change := new(packChange)
		l.inspect(func(s *state) {
			if !allowed && len(s.packs) == 0 {
				return
			}
			if chosen, spans := s.filesToPack(limits.among(len(s.shards.owners))); spans > 0 {
				change.ID = l.lastFile.Add(1)
				contents, change.References = s.planPack(change.ID, chosen, spans, limits.references)
			}
		})
		if change.ID == 0 {
			return nil
		}
		if err := l.commitPack(ctx, change.ID, contents, &swap{Packs: change}); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// commitPack writes sorted spans to the file with a number, and commits it together with a swap. It archives the members
// that have been offloaded. The caller holds the lock maintaining.
func (l *Log) commitPack(ctx context.Context, number uint64, contents []span, c *swap) error {
	w := packWriter{info: fileInfo{Name: fileName(number, packSuffix), Pack: &packInfo{ID: c.Packs.ID}}, members: map[*file]int{}}
	files := w.count(contents)
	l.inspect(func(s *state) {
		for _, f := range files {
			w.addMember(f, s.sealed[f.Name] != nil, c.Packs)
		}
	})
	if len(contents) > 0 {
		if err := w.write(l.store, contents, l.o.testing.pack.pageSpans); err != nil {
			return fmt.Errorf("writing the pack %s: %w", l.path(w.info.Name), err)
		}
		c.Add = append(c.Add, w.info)
	}
	return l.commitSwap(ctx, c, func(s *state) {
		if f := s.sealed[w.info.Name]; f != nil {
			f.reviewed, _ = l.clock.read()
			f.scrubbed = f.reviewed
		}
	})
}

// commitSwap waits for the outcome even if ctx ends, because the next step of maintenance plans with it.
func (l *Log) commitSwap(ctx context.Context, c *swap, applied ...func(*state)) error {
	return l.execute(context.WithoutCancel(ctx), func(*state) (*command, error) {
		for _, info := range c.Add {
			l.mu.stats.RewrittenBytes += info.Size
		}
		l.mu.pending.applied = append(l.mu.pending.applied, applied...)
		return &command{Swap: c}, nil
	})
}

type packWriter struct {
	info      fileInfo
	directory packDirectory
	// members has the index of each file in the directory.
	members map[*file]int
}

// count computes the totals of the pack, and returns its members.
func (w *packWriter) count(contents []span) (files []*file) {
	for i := range contents {
		s := &contents[i]
		if s.isReference() {
			continue
		}
		w.info.Pack.Spans++
		w.info.Pack.Bytes += s.Bytes
		if _, known := w.members[s.file]; !known {
			w.members[s.file] = len(files)
			files = append(files, s.file)
		}
	}
	return files
}

// addMember needs the log's lock. A corrupt file stays in the state, where scrubbing checks it again.
func (w *packWriter) addMember(f *file, inState bool, c *packChange) {
	m := packMember{Name: f.Name, Seal: f.Seal, Size: f.Size, RecordBytes: f.recordBytes}
	if f.Object != "" && !(inState && f.corrupt) {
		m.Object = f.Object
		w.info.Pack.Archived += f.Size
		if inState {
			c.Archived = append(c.Archived, f.Name)
		}
	} else if f.MemberOf == 0 {
		c.Members = append(c.Members, f.Name)
	}
	w.directory.Members = append(w.directory.Members, m)
}

// write creates the file, and reads it back.
func (w *packWriter) write(store journal.Store, contents []span, pageSpans int) error {
	out := store.Create(w.info.Name, journal.OnClose)
	err := w.writePages(out, contents, pageSpans)
	if err == nil {
		w.info.Seal = out.Size()
		err = out.Append(&journal.Entry{Metadata: (&command{Directory: &w.directory}).encode()})
		w.info.Size = out.Size()
	}
	if err := errors.Join(err, out.Close()); err != nil {
		return err
	}
	return verifyFile(store, w.info)
}

func (w *packWriter) writePages(out journal.Appender, contents []span, pageSpans int) error {
	var entry journal.Entry
	var page spanEncoder
	for spans := range slices.Chunk(contents, pageSpans) {
		page = spanEncoder{data: page.data[:0]}
		for i := range spans {
			page.add(&spans[i], w.members[spans[i].file])
		}
		position, _ := entry.Add(page.data)
		last := page.previous
		w.directory.Pages = append(w.directory.Pages, packPage{Stream: last.Partition.Stream, Index: last.Partition.Index, End: last.End,
			Position: uint32(out.Size() + journal.HeaderSize + int64(position)), Size: uint32(len(page.data)), Checksum: journal.Checksum(page.data)})
		if entry.Size() < segmentEntry {
			continue
		}
		if err := out.Append(&entry); err != nil {
			return err
		}
		entry.Reset()
	}
	return out.Append(&entry)
}

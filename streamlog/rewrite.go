package streamlog

import (
	"context"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/journal"
)

// rewrite copies the plan's spans into new segments, and commits one swap of those for the inputs. Until that commit,
// the segments are unreferenced files, which a failure leaves for removeUnreferenced.
func (l *Log) rewrite(ctx context.Context, plan rewritePlan) error {
	w := segmentWriter{log: l, listed: map[string][]spanInfo{}}
	defer w.close()
	r := l.newBackgroundReader()
	defer r.Close()
	for _, s := range plan.spans {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := w.copySpan(r, s); err != nil {
			return err
		}
	}
	if err := w.seal(); err != nil {
		return err
	}
	if err := l.syncDir(l.o.Dir); err != nil {
		return err
	}
	return l.execute(ctx, func(*state) (*command, error) {
		l.mu.pending.applied = func(s *state) {
			for _, info := range w.sealed {
				s.attach(s.sealed[info.Name], w.listed[info.Name])
				l.mu.stats.RewrittenBytes += info.Size
			}
		}
		return &command{Swap: &swap{Add: w.sealed, Remove: plan.inputs}}, nil
	})
}

// segmentWriter writes batches to a series of segments.
type segmentWriter struct {
	log    *Log
	sealed []fileInfo
	listed map[string][]spanInfo
	batch  []byte

	// The current segment, if handle is not nil.
	name    string
	handle  vfs.File
	writer  *journal.Writer
	entry   journal.Entry
	spans   []span
	batches int
}

// segmentEntry is the amount of data between syncs. Larger syncs would delay those of the journal.
const segmentEntry = 2 << 20

func (w *segmentWriter) copySpan(r *Reader, s span) error {
	x, err := r.readIndex(s)
	if err != nil {
		return err
	}
	x = x.from(s.Start)
	for i := range x.len() {
		at := x.at(i)
		if w.batch, err = r.readBatch(w.batch[:0], s.file, at); err != nil {
			return err
		}
		if err := w.add(s, at); err != nil {
			return err
		}
	}
	return nil
}

func (w *segmentWriter) add(from span, at location) error {
	if w.handle == nil {
		w.name = fileName(w.log.lastFile.Add(1), segmentSuffix)
		handle, err := w.log.o.FS.Create(w.log.path(w.name), vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		w.handle, w.writer, w.spans, w.batches = handle, journal.NewWriter(handle, 0), nil, 0
	}
	position, _ := w.entry.Add(w.batch)
	at.position = uint32(w.writer.Size() + journal.HeaderSize + int64(position))
	w.spans = addBatch(w.spans, from.Partition, nil, at)
	if at.offset < from.Start {
		// The deleted part of a batch cannot be reclaimed. If it counted as waste, rewriting would never end.
		w.spans[len(w.spans)-1].Start = from.Start
	}
	w.batches++
	if int64(at.position)+int64(at.size) >= w.log.o.ExtentSize || w.batches >= maxExtentBatches {
		return w.seal()
	}
	if w.entry.Size() >= segmentEntry {
		return w.flush()
	}
	return nil
}

func (w *segmentWriter) flush() error {
	defer w.entry.Reset()
	return w.writer.Append(&w.entry)
}

// seal completes the current segment, if there is one, and reads it back.
func (w *segmentWriter) seal() error {
	if w.handle == nil {
		return nil
	}
	defer w.close()
	if err := w.flush(); err != nil {
		return err
	}
	position := w.writer.Size()
	entry, spans := sealEntry(position, w.spans)
	if err := w.writer.Append(entry); err != nil {
		return err
	}
	if err := journal.Verify(w.handle, w.writer.Size()); err != nil {
		return fmt.Errorf("verifying the new segment %s: %w", w.log.path(w.name), err)
	}
	w.sealed, w.listed[w.name] = append(w.sealed, fileInfo{Name: w.name, Seal: position, Size: w.writer.Size()}), spans
	return nil
}

func (w *segmentWriter) close() {
	if w.handle != nil {
		_ = w.handle.Close() // it has been synced, or is abandoned
		w.handle = nil
	}
}

package streamlog

import (
	"context"
	"errors"
	"fmt"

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
	c := &swap{Add: w.sealed}
	for _, f := range plan.inputs {
		c.Remove = append(c.Remove, f.Name)
	}
	return l.commitSwap(ctx, c, func(s *state) { w.attach(s) })
}

// segmentWriter writes batches to a series of segments.
type segmentWriter struct {
	log     *Log
	sealed  []fileInfo
	listed  map[string][]spanInfo
	batch   []byte
	created []string

	// The current segment, if writer is not nil.
	name    string
	writer  journal.Appender
	entry   journal.Entry
	spans   []span
	batches int
	// ended means that the next batch begins a new span.
	ended bool
}

func (w *segmentWriter) endSpan() { w.ended = true }

// segmentEntry is the amount of data between syncs. Larger syncs would delay those of the journal.
const segmentEntry = 2 << 20

func (w *segmentWriter) copySpan(r *Reader, s span) error {
	x, err := r.readIndex(s)
	if err != nil {
		return err
	}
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
	if w.writer == nil {
		w.name = fileName(w.log.lastFile.Add(1), segmentSuffix)
		w.log.inspect(func(*state) { w.log.mu.creating[w.name] = true })
		w.writer, w.spans, w.batches, w.created = w.log.store.Create(w.name, journal.OnClose), nil, 0, append(w.created, w.name)
	}
	position, _ := w.entry.Add(w.batch)
	at.position = uint32(w.writer.Size() + journal.HeaderSize + int64(position))
	if w.ended {
		w.spans = append(w.spans, addBatch(nil, from.Partition, nil, at)...)
		w.ended = false
	} else {
		w.spans = addBatch(w.spans, from.Partition, nil, at)
	}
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
	if w.writer == nil {
		return nil
	}
	if err := w.flush(); err != nil {
		return err
	}
	info := fileInfo{Name: w.name, Seal: w.writer.Size()}
	entry, spans := sealEntry(info.Seal, w.spans)
	err := errors.Join(w.writer.Append(entry), w.writer.Close())
	info.Size = w.writer.Size()
	w.writer = nil
	if err != nil {
		return err
	}
	if err := verifyFile(w.log.store, info); err != nil {
		return fmt.Errorf("verifying the new segment %s: %w", w.log.path(w.name), err)
	}
	w.sealed = append(w.sealed, info)
	w.listed[w.name] = spans
	return nil
}

func verifyFile(store journal.Store, info fileInfo) error {
	handle, err := store.Open(info.Name)
	if err != nil {
		return err
	}
	return errors.Join(journal.Verify(handle, info.Size), handle.Close())
}

// attach installs the spans of the segments after their commit, and returns the size of the segments.
func (w *segmentWriter) attach(s *state) (size int64) {
	for _, info := range w.sealed {
		s.attach(s.sealed[info.Name], w.listed[info.Name])
		size += info.Size
	}
	return size
}

// close allows the deletion of any segments that have not been committed.
func (w *segmentWriter) close() {
	if w.writer != nil {
		_ = w.writer.Close() // the segment is abandoned
	}
	w.log.inspect(func(*state) {
		for _, name := range w.created {
			delete(w.log.mu.creating, name)
		}
	})
}

// discard deletes segments that no command refers to. On a full disk, maintenance would wait for the space that they take.
func (w *segmentWriter) discard() {
	w.close()
	for _, name := range w.created {
		_ = errors.Join(w.log.store.Remove(name), w.log.store.Remove(journal.TemporaryName(name))) // Maintenance tries again.
	}
}

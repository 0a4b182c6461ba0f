package database

import (
	"errors"
	"slices"
	"strings"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/database/internal/storage"
	"github.com/weirflow/weir/database/internal/streamref"
	"github.com/weirflow/weir/database/internal/zset"
)

// One commit replaces references by up to copyInlineBytes of inline rows, or by a block file of up to copyFileBytes.
const (
	copyInlineBytes = 1 << 20
	copyFileBytes   = 64 << 20
)

// keyedRecord is a record of a change log with its key.
type keyedRecord struct {
	key []byte
	logRecord
}

// copyReferences replaces the references that a hold is asked to give up by their rows, or all if hold is nil. It also replaces those
// before them, so that one number, [stats.Copied], says where the next search begins.
func (w *worker) copyReferences(hold *streams.Hold) error {
	first, last, err := w.epochsToCopy(hold)
	if err != nil || last < first {
		return err
	}
	var lostRows int64
	var cause error
	rows := &streamRows{lost: func(p zset.Part, err error) { // Such a reference stays, so that its readers fail.
		lostRows += p.Rows
		cause = err
	}}
	rest := keyRange{logKey(w.object.ID, first), logKey(w.object.ID, last+1)}
	for err == nil && epochOfKey(rest.from) <= last {
		rest.from, err = w.copyBatch(rest, rows)
	}
	if lostRows > 0 {
		w.d.log.Error("the source cannot copy rows from its stream", "object", w.object.Name, "rows", lostRows, "err", cause)
	}
	return err
}

func (w *worker) epochsToCopy(hold *streams.Hold) (first, last uint64, _ error) {
	s := w.d.acquire()
	defer s.release()
	logged := s.stats.of(w.object.ID)
	first = max(logged.Copied, logged.Floor) + 1
	if o := s.catalog.Retained(w.object.ID); o == nil || len(o.Decodings) == 0 {
		return first, 0, nil
	}
	// The offsets of a partition ascend, so it is open only until a reference reaches the wanted offset.
	open := map[int32]bool{}
	for i := 0; hold != nil && i < len(hold.Wanted); i++ {
		if hold.Starts[i] < hold.Wanted[i] {
			open[int32(i)] = true
		}
	}
	err := s.eachReference(keyRange{logKey(w.object.ID, first), keyOf(logKeys, w.object.ID+1)}, func(r keyedRecord) bool {
		for _, run := range streamref.Decode(r.part.Data).Runs {
			if hold == nil || run.Precedes(hold.Wanted) {
				last = epochOfKey(r.key)
			}
			if open[run.Partition] && run.End >= hold.Wanted[run.Partition] {
				delete(open, run.Partition)
			}
		}
		return hold == nil || len(open) > 0
	})
	return first, last, err
}

// eachReference passes the records in a range that refer to a stream to f, until that returns false.
func (s *snapshot) eachReference(keys keyRange, f func(keyedRecord) bool) error {
	c, err := s.openRecords(keys)
	if err != nil {
		return err
	}
	for more := true; more && c.Valid(); c.Next() {
		r, err := c.record()
		if err != nil {
			return errors.Join(err, c.Close())
		} else if r.part.Kind == zset.InStream {
			r.part.Data = strings.Clone(r.part.Data)
			more = f(keyedRecord{slices.Clone(c.Key()), r})
		}
	}
	return c.Close()
}

// copyBatch replaces the first references in a range in one commit, and returns the key at which the rest begins.
func (w *worker) copyBatch(keys keyRange, rows *streamRows) (next []byte, _ error) {
	s := w.d.acquire()
	defer s.release()
	var batch []keyedRecord
	var size int64
	isLarge := func(r keyedRecord) bool { return r.part.Size >= int64(w.d.fileBytes()) }
	next = keys.to
	err := s.eachReference(keys, func(r keyedRecord) bool {
		fits := true
		if len(batch) > 0 && isLarge(batch[0]) { // A block file belongs to one epoch.
			fits = size < copyFileBytes && epochOfKey(r.key) == epochOfKey(batch[0].key)
		} else if len(batch) > 0 {
			fits = size < copyInlineBytes && !isLarge(r)
		}
		if fits {
			batch = append(batch, r)
			size += r.part.Size
		} else {
			next = r.key
		}
		return fits
	})
	if err != nil || len(batch) == 0 {
		return next, err
	}
	copies, err := w.copyRecords(s, batch, rows, isLarge(batch[0]))
	if err != nil {
		return nil, err
	}
	return next, w.submit(true, func(e *epoch) error {
		for _, r := range copies {
			if epochOfKey(r.key) > e.base.stats.of(w.object.ID).Floor {
				e.replaced = append(e.replaced, r)
			} else if r.part.Kind == zset.InFile { // The rows have expired meanwhile.
				w.d.files.retire(0, storage.DecodeExtent(r.part.Data).File)
			}
		}
		e.updateStats(w.object.ID, func(s *stats) { s.Copied = epochOfKey(next) - 1 })
		return nil
	})
}

// copyRecords returns the records with their rows, which are inline or in one block file. It omits those that are lost.
func (w *worker) copyRecords(s *snapshot, batch []keyedRecord, rows *streamRows, inFile bool) (copies []keyedRecord, _ error) {
	file := w.d.newBlockWriter(loopOwner)
	defer file.close()
	for _, r := range batch {
		blocks, err := rows.blocks(w.ctx, s, s.catalog.Retained(w.object.ID), r.key, r.part)
		switch {
		case err != nil:
			return nil, err
		case blocks == nil:
			continue
		case inFile:
			r.part, err = file.addPart(blocks)
			if err != nil {
				return nil, err
			}
		default:
			r.part = zset.Part{Data: strings.Join(blocks, "")}
		}
		copies = append(copies, r)
	}
	_, err := file.seal(w.ctx)
	return copies, err
}

// addPart appends some blocks to the file as exactly one part.
func (w *blockWriter) addPart(blocks []string) (zset.Part, error) {
	for _, block := range blocks {
		for block != "" {
			var e zset.Entry
			e, block = zset.Cut(block)
			if err := w.add(e); err != nil {
				return zset.Part{}, err
			}
		}
	}
	if err := w.endPart(); err != nil {
		return zset.Part{}, err
	}
	return w.parts[len(w.parts)-1], nil
}

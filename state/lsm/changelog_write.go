package lsm

import (
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
)

// An earlier release lets Pebble replay the changelog as its write-ahead log. Pebble skips a log whose file number is
// too low, and prefers the entry with the higher sequence number. The changelog therefore starts further ahead of the
// database than that can advance in the life of a store, at one number for each SST.
const fileNumberLead, sequenceLead = 1_000_000_000, 1 << 36

// logWriter writes the file of one cut. It runs on the task's goroutine: a block goes to the page cache in the time that
// waking another goroutine would take, and no queue holds a second copy of the entries.
type logWriter struct {
	s         *Store
	file      *logFile
	out       vfs.File
	records   *record.Writer
	sum       hash.Hash32
	buckets   buckets
	open      []openBlock // by bucket
	blockSize int
	err       error
}

type openBlock struct {
	batch   []byte
	entries uint32
}

// newLogWriter creates the next file of the changelog.
func (s *Store) newLogWriter() (*logWriter, error) {
	if s.log.nextFile == 0 {
		if err := s.numberLog(); err != nil {
			return nil, err
		}
	}
	b := bucketsOf(s.opts.KeyGroups)
	name := fmt.Sprintf("%d.log", s.log.nextFile)
	s.log.nextFile++
	f := &logFile{savedFile: savedFile{Name: name}, path: s.fs.PathJoin(s.dirLog, name), blocks: make([][]logBlock, b.len())}
	out, err := s.fs.Create(f.path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, f.wrap(err)
	}
	sum := crc32.New(castagnoli)
	return &logWriter{
		s: s, file: f, out: out, sum: sum, records: record.NewWriter(io.MultiWriter(sum, out)),
		buckets: b, open: make([]openBlock, b.len()), blockSize: s.env.logBlockSize(b.len()),
	}, nil
}

// numberLog chooses the first file number and sequence number of the changelog.
func (s *Store) numberLog() error {
	names, err := s.fs.List(s.dirDB)
	if err != nil {
		return err
	}
	var last uint64
	for _, name := range names {
		// The database has at least its own log, which is empty. Other names count as zero.
		n, _ := strconv.ParseUint(strings.TrimSuffix(name, ".log"), 10, 64)
		last = max(last, n)
	}
	b := s.db.NewBatch() // Pebble reveals its sequence number only in a committed batch. This one has no entries.
	if err := s.guarded(func() error { return errors.Join(b.LogData(nil, nil), b.Commit(pebble.NoSync)) }); err != nil {
		return err
	}
	s.log.nextFile = last + fileNumberLead
	s.log.sequence = b.SeqNum() + sequenceLead
	return b.Close()
}

// add appends an entry, or a deletion if value is nil.
func (w *logWriter) add(g flow.KeyGroup, id uint16, key, value []byte) {
	i := w.buckets.of(g)
	b := &w.open[i]
	if b.batch == nil {
		b.batch = make([]byte, batchrepr.HeaderLen, 128)
	}
	b.batch = appendLogEntry(b.batch, g, id, key, value)
	b.entries++
	if value == nil {
		w.file.deletions++
	}
	if len(b.batch) >= w.blockSize {
		w.endBlock(i)
	}
}

// endBlock writes the open block of a bucket.
func (w *logWriter) endBlock(i int) {
	b := w.open[i]
	w.open[i] = openBlock{}
	if b.entries == 0 || w.err != nil {
		return
	}
	batchrepr.SetSeqNum(b.batch, w.s.log.sequence)
	batchrepr.SetCount(b.batch, b.entries)
	w.s.log.sequence += pebble.SeqNum(b.entries)
	w.file.entries += int64(b.entries)
	start := w.records.Size()
	to, err := w.records.Next()
	if err == nil {
		_, err = to.Write(b.batch)
	}
	w.err = err
	w.file.blocks[i] = append(w.file.blocks[i], logBlock{start, w.records.Size(), crc32.Checksum(b.batch, castagnoli)})
	if cap(b.batch) <= 2*w.blockSize { // The memory of a large value is not retained.
		w.open[i].batch = b.batch[:batchrepr.HeaderLen]
	}
}

// close completes the file.
func (w *logWriter) close() (*logFile, error) {
	for i := range w.open {
		w.endBlock(i)
	}
	w.file.Size = w.records.Size()
	if w.err == nil {
		w.err = w.records.Close()
	}
	if err := errors.Join(w.err, w.out.Close()); err != nil {
		return nil, w.file.wrap(err)
	}
	w.file.CRC32C = w.sum.Sum32()
	return w.file, nil
}

// startLogFile gives the cut that is being drained a file, and reports whether it succeeded.
func (s *Store) startLogFile() bool {
	if s.failed() {
		return false
	}
	s.filling.assertChanged()
	w, err := s.newLogWriter()
	if err != nil {
		s.fail(s.wrap("writing changed entries", err))
	}
	s.log.writer = w
	return err == nil
}

// endLogFile completes the file of the cut that is being drained, if it has one.
func (s *Store) endLogFile() {
	w := s.log.writer
	if w == nil {
		return
	}
	s.log.writer = nil
	f, err := w.close()
	if err != nil {
		s.fail(s.wrap("writing changed entries", err))
		return
	}
	s.filling.file = f
	s.learnEntrySize(f.Size+f.entries*(refSize-prefixSize), f.entries)
}

package batch

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/internal/engine/extsort"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/shuffle/spill"
)

// SorterOptions configure a Sorter. Either Key or ByHash is required.
type SorterOptions[T any] struct {
	// Key appends the sort key of a record to dst. Keys are compared bytewise: see AppendInt and the related functions.
	Key func(dst []byte, v *T) []byte
	// ByHash sorts by the hashes in the input batches, which are also returned with the output. The records of one key
	// are then adjacent and in arrival order, but may be interleaved with records of other keys that have the same
	// hash.
	ByHash bool
	// Memory is the budget in bytes. Default 64 MB, at least 64 kB.
	Memory int
	// FS and Dir specify where runs are spilled. Default: the operating system's temporary directory.
	FS  vfs.FS
	Dir string
	// Compression of the runs. Default none.
	Compression spill.Compression
	// FanIn is the maximum number of runs that are merged at once, at least 2. Default: as many as the memory budget
	// allows.
	FanIn int
}

// DefaultMemory is the default memory budget, and MinMemory is the minimum.
const (
	DefaultMemory = 64 << 20
	MinMemory     = 64 << 10
)

// SorterStats holds the statistics of a Sorter.
type SorterStats struct {
	Records int64
	// Runs is the number of runs written, excluding those produced by merges.
	Runs int
	// Merges is the number of intermediate merges.
	Merges int
	// Spilled is the number of bytes written to disk.
	Spilled int64
	// Memory is the peak memory use.
	Memory int
}

// Sorter is an external merge sort, for more records than fit in memory. Records are encoded and buffered, sorted when
// memory runs out, and spilled as runs, which are merged at the end.
//
// The generic part is thin, because it is compiled again for each record type of a program.
type Sorter[T any] struct {
	sorter
	codec *codec.Codec[T]
	keyOf func(dst []byte, v *T) []byte // nil: by hash
	key   []byte
	value []byte
}

// sorter is the part of a Sorter that does not depend on the record type.
type sorter struct {
	entries extsort.Sorter
	memory  int // the budget
	peak    int
	records int64
	err     error // the first error; later calls return it
}

// NewSorter returns a Sorter. The error names the part of T that cannot be encoded.
func NewSorter[T any](opt SorterOptions[T]) (*Sorter[T], error) {
	c, err := codec.For[T]()
	if err != nil {
		return nil, fmt.Errorf("operator/batch: sorting: %w", err)
	}
	if opt.Key == nil && !opt.ByHash {
		return nil, errors.New("operator/batch: a sorter needs a key")
	}
	s := &Sorter[T]{codec: c, keyOf: opt.Key}
	if opt.ByHash {
		s.keyOf = nil
	}
	s.open(opt.FS, opt.Dir, opt.Compression, opt.Memory, opt.FanIn)
	return s, nil
}

func (s *sorter) open(fs vfs.FS, dir string, c spill.Compression, memory, fanIn int) {
	if memory == 0 {
		memory = DefaultMemory
	}
	memory = max(memory, MinMemory)
	s.memory = memory
	s.entries = extsort.Sorter{MaxFanIn: fanIn, Reserve: s.reserve,
		Runs: extsort.Runs{Dir: spillfile.Dir{FS: fs, Path: dir}, BlockSize: min(max(memory/128, 1<<10), 128<<10)}}
	if c != spill.None {
		s.entries.Compressor = &compressor{writer: spill.BlockWriter{Compression: c}}
	}
}

// reserve leaves a quarter of the budget for blocks that are being written and records that are being decoded.
func (s *sorter) reserve(bytes int64) bool {
	if bytes > int64(s.memory/4*3) {
		return false
	}
	s.peak = max(s.peak, int(bytes))
	return true
}

// compressor compresses runs in the block format of package spill.
type compressor struct {
	writer spill.BlockWriter
	block  []byte
	input  bytes.Reader
	reader *spill.BlockReader
}

func (c *compressor) Compress(block []byte) (_ []byte, err error) {
	c.block, err = c.writer.Append(c.block[:0], block)
	return c.block, err
}

func (c *compressor) Decompress(dst, compressed []byte) ([]byte, error) {
	c.input.Reset(compressed)
	if c.reader == nil {
		c.reader = spill.NewBlockReader(&c.input)
	}
	block, _, err := c.reader.Next()
	return append(dst, block...), err
}

// Add adds the records of a batch, which it does not retain.
func (s *Sorter[T]) Add(ctx context.Context, b *flow.Batch[T]) error {
	if s.err != nil {
		return s.err
	}
	if s.err = ctx.Err(); s.err == nil {
		s.err = s.add(ctx, b)
	}
	return s.err
}

func (s *Sorter[T]) add(ctx context.Context, b *flow.Batch[T]) (err error) {
	defer shuffle.RecoverEncodeError("operator/batch", &err)
	if s.keyOf == nil && len(b.Hashes) != len(b.Values) {
		return fmt.Errorf("operator/batch: %d records to be sorted by hash came with %d hashes", len(b.Values), len(b.Hashes))
	}
	for i := range b.Values {
		if s.keyOf == nil {
			s.key = AppendUint(s.key[:0], uint64(b.Hashes[i]))
		} else {
			s.key = s.keyOf(s.key[:0], &b.Values[i])
		}
		s.value = s.codec.Append(appendTime(s.value[:0], b.Time(i)), &b.Values[i])
		if err := s.take(ctx, s.key, s.value); err != nil {
			return err
		}
	}
	return nil
}

// maxEntry is the size of the largest record with its key.
const maxEntry = spill.MaxBlock / 2

// take adds an encoded record.
func (s *sorter) take(ctx context.Context, key, value []byte) error {
	if size := len(key) + len(value); size > maxEntry {
		return fmt.Errorf("operator/batch: a record has %d bytes; the limit for sorting is %d", size, maxEntry)
	}
	s.records++
	return sortError(s.entries.Add(ctx, key, value))
}

// appendTime appends a record's timestamp, which takes one byte if there is none.
func appendTime(dst []byte, t flow.Time) []byte {
	if t == flow.MinTime {
		return append(dst, 0)
	}
	return binary.LittleEndian.AppendUint64(append(dst, 1), uint64(t))
}

// cutTime reads what appendTime has written.
func cutTime(value []byte) (t flow.Time, rest []byte) {
	if value[0] == 0 {
		return flow.MinTime, value[1:]
	}
	return flow.Time(binary.LittleEndian.Uint64(value[1:])), value[9:]
}

// sortError wraps an error of the external sort, so that callers can test for spill.ErrCorrupt.
func sortError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, spillfile.ErrCorrupt):
		return fmt.Errorf("operator/batch: sorting: %w: %w", spill.ErrCorrupt, err)
	}
	return fmt.Errorf("operator/batch: sorting: %w", err)
}

// Sort ends the input and returns the output. Runs are merged until few enough are left for the final merge, which is
// done while the output is read.
func (s *Sorter[T]) Sort(ctx context.Context) (*Sorted[T], error) {
	entries, err := s.sort(ctx)
	if err != nil {
		return nil, err
	}
	return &Sorted[T]{codec: s.codec, byHash: s.keyOf == nil, entries: entries}, nil
}

func (s *sorter) sort(ctx context.Context) (*extsort.Iterator, error) {
	if s.err != nil {
		return nil, s.err
	}
	entries, err := s.entries.Sort(ctx)
	if s.err = sortError(err); s.err != nil {
		return nil, s.err
	}
	s.err = errors.New("operator/batch: sorted already")
	return entries, nil
}

// again starts a new input. The previous output must have been closed.
func (s *sorter) again() error {
	s.err = sortError(s.entries.Close())
	return s.err
}

// Stats returns the statistics so far.
func (s *sorter) Stats() SorterStats {
	stats := s.entries.Stats
	return SorterStats{Records: s.records, Runs: stats.Runs, Merges: stats.Merges, Spilled: stats.Spilled, Memory: s.peak}
}

// Close removes the files. The output must have been closed.
func (s *sorter) Close() error {
	if s.err == nil {
		s.err = errors.New("operator/batch: the sorter is closed")
	}
	return sortError(s.entries.Close())
}

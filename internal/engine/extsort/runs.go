package extsort

import (
	"context"
	"errors"
	"slices"

	"github.com/weirflow/weir/internal/base/spillfile"
)

// DefaultBlockSize is the size of a block in bytes. A merge holds one block of each run in memory.
const DefaultBlockSize = 64 << 10

// Compressor compresses the blocks that are spilled.
type Compressor interface {
	// Compress returns the compressed block, which is valid until the next call.
	Compress(block []byte) ([]byte, error)
	// Decompress appends the original block to dst.
	Decompress(dst, compressed []byte) ([]byte, error)
}

// Stats are the statistics of a sort.
type Stats struct {
	// Runs is the number of runs, excluding those produced by merges. Merges is the number of intermediate merges.
	Runs, Merges int
	// Spilled is the number of bytes written to disk.
	Spilled int64
}

// Runs stores sorted runs and merges them. The zero value is empty; the exported fields may be set before it is used.
type Runs struct {
	Dir spillfile.Dir
	// BlockSize is the size of the blocks that merges write. Default: DefaultBlockSize.
	BlockSize int
	// Compressor is nil if blocks are spilled as they are.
	Compressor Compressor
	Stats      Stats

	runs         []*Run
	inMemory     []*block
	resident     int64
	largestBlock int
	files        []*sharedFile // the last is being written
	compressed   []byte
}

// Run is a sorted run.
type Run struct {
	blocks []*block
	load   func() ([]byte, error) // of a run that is stored elsewhere
	bytes  int64
}

// block is in memory, or else in a file.
type block struct {
	data []byte
	file *sharedFile
	at   spillfile.Block
}

// sharedFile holds the blocks of many runs, so that a sort needs few file descriptors.
type sharedFile struct {
	spillfile.File
	unread int // blocks
}

// Begin adds an empty run.
func (r *Runs) Begin() *Run {
	run := &Run{}
	r.runs = append(r.runs, run)
	r.Stats.Runs++
	return run
}

// Append adds a block to a run, in memory. It takes ownership of data.
func (r *Runs) Append(run *Run, data []byte) {
	b := &block{data: data}
	run.blocks = append(run.blocks, b)
	run.bytes = run.bytes + int64(len(data))
	r.inMemory = append(r.inMemory, b)
	r.resident = r.resident + int64(cap(data))
	r.largestBlock = max(r.largestBlock, len(data))
}

// AddExternal adds a run of about the given size that is stored elsewhere. load returns its next block, or nil at the end.
func (r *Runs) AddExternal(bytes int64, load func() ([]byte, error)) {
	*r.Begin() = Run{load: load, bytes: bytes}
}

// Resident returns the size of the blocks in memory. It decreases while the result of Merge is read.
func (r *Runs) Resident() int64 { return r.resident }

// Spill moves all blocks from memory to disk. It may also be called while the result of Merge is read.
func (r *Runs) Spill() error {
	for _, b := range r.inMemory {
		if b.data == nil {
			continue
		}
		if err := r.write(b, b.data); err != nil {
			return err
		}
		r.resident = r.resident - int64(cap(b.data))
		b.data = nil
	}
	r.inMemory = nil
	return nil
}

func (r *Runs) write(b *block, data []byte) (err error) {
	if len(r.files) == 0 {
		r.nextFile()
	}
	r.largestBlock = max(r.largestBlock, len(data))
	if r.Compressor != nil {
		if data, err = r.Compressor.Compress(data); err != nil {
			return err
		}
	}
	b.file = r.files[len(r.files)-1]
	if b.at, err = b.file.Append(data); err != nil {
		return err
	}
	b.file.unread++
	r.Stats.Spilled += int64(len(data))
	return nil
}

func (r *Runs) nextFile() { r.files = append(r.files, &sharedFile{File: spillfile.File{Dir: r.Dir}}) }

func (r *Runs) blockSize() int {
	if r.BlockSize == 0 {
		return DefaultBlockSize
	}
	return r.BlockSize
}

// writeRun writes entries to disk as the blocks of run.
func (r *Runs) writeRun(ctx context.Context, run *Run, entries *Iterator) error {
	return entries.Blocks(r.blockSize(), func(data []byte) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		b := &block{}
		run.blocks = append(run.blocks, b)
		run.bytes = run.bytes + int64(len(data))
		return r.write(b, data)
	})
}

// FanIn chooses how many runs to merge at once: all of them if reserve grants the memory for their read buffers, and
// otherwise as many as it grants, but at least 2.
func (r *Runs) FanIn(reserve func(bytes int64) bool) int {
	n := len(r.runs)
	for n > 2 && !reserve(int64(n)*int64(max(r.largestBlock, r.blockSize()))) {
		n = n * 3 / 4
	}
	return max(n, 2)
}

// Merge returns the entries of all runs in order; they can be read once. While there are more than fanIn runs, it first
// merges some of them on disk.
func (r *Runs) Merge(ctx context.Context, fanIn int) (*Iterator, error) {
	if err := r.reduce(ctx, fanIn); err != nil {
		return nil, err
	}
	return newIterator(r.sources(r.runs)), nil
}

// reduce merges adjacent runs, the smallest first. Merging only neighbours keeps the sort stable.
func (r *Runs) reduce(ctx context.Context, fanIn int) error {
	for len(r.runs) > fanIn {
		n := min(fanIn, len(r.runs)-fanIn+1)
		var first int
		var size, smallest int64
		for i, run := range r.runs {
			size += run.bytes
			if i >= n {
				size -= r.runs[i-n].bytes
			}
			if i == n-1 || i >= n && size < smallest {
				first = i - n + 1
				smallest = size
			}
		}
		r.nextFile()
		merged := &Run{}
		if err := r.writeRun(ctx, merged, newIterator(r.sources(r.runs[first:first+n]))); err != nil {
			return err
		}
		r.runs = slices.Replace(r.runs, first, first+n, merged)
		r.Stats.Merges++
	}
	return nil
}

func (r *Runs) sources(runs []*Run) []source {
	sources := make([]source, len(runs))
	for i, run := range runs {
		sources[i] = &runSource{owner: r, run: run}
	}
	return sources
}

// Close discards the runs and their files. r can then be used again.
func (r *Runs) Close() (err error) {
	for _, f := range r.files {
		err = errors.Join(err, f.Close())
	}
	*r = Runs{Dir: r.Dir, BlockSize: r.BlockSize, Compressor: r.Compressor, Stats: r.Stats}
	return err
}

// runSource reads a run, and releases each block that it has read.
type runSource struct {
	owner     *Runs
	run       *Run
	buf, rest []byte
}

func (s *runSource) next(e *Entry) (_ bool, err error) {
	if len(s.rest) == 0 {
		if s.rest, err = s.nextBlock(); err != nil || s.rest == nil {
			return false, err
		}
	}
	if err := e.parse(s.rest); err != nil {
		return false, err
	}
	s.rest = s.rest[len(e.encoded):]
	return true, nil
}

func (s *runSource) nextBlock() (data []byte, err error) {
	r, run := s.owner, s.run
	if run.load != nil {
		return run.load()
	}
	if len(run.blocks) == 0 {
		return nil, nil
	}
	b := run.blocks[0]
	run.blocks = run.blocks[1:]
	if b.data != nil {
		data, b.data = b.data, nil
		r.resident -= int64(cap(data))
		return data, nil
	}
	if r.Compressor == nil {
		s.buf, err = b.file.Read(b.at, s.buf)
	} else if r.compressed, err = b.file.Read(b.at, r.compressed); err == nil {
		s.buf, err = r.Compressor.Decompress(s.buf[:0], r.compressed)
	}
	b.file.unread--
	if err == nil && b.file.unread == 0 {
		err = b.file.Close()
	}
	return s.buf, err
}

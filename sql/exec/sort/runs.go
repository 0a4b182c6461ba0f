package sort

import (
	"errors"
	"slices"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/table"
)

const (
	// frameBytes is the size of the values in a frame of a run.
	frameBytes = 64 << 10
	// The bounds of the number of runs that are merged at once. Each step of a merge searches all of them.
	minFanIn, maxFanIn = 4, 128
)

// runs stores sorted runs and merges them.
type runs struct {
	ctx     *operator.Context
	types   []table.Type
	keys    []Key
	frames  *Spool
	all     [][]int // the frames of each run
	largest int     // the size of a frame
	memory  *mempool.Reservation
}

func newRuns(ctx *operator.Context, types []table.Type, keys []Key) *runs {
	return &runs{ctx: ctx, types: types, keys: keys, frames: NewSpool(ctx), largest: frameBytes, memory: Reserve(ctx)}
}

// begin adds an empty run, and returns its index.
func (r *runs) begin() int {
	r.all = append(r.all, nil)
	return len(r.all) - 1
}

// extend makes the next item of the spool a frame of a run.
func (r *runs) extend(run, size int) {
	r.all[run] = append(r.all[run], r.frames.Len())
	r.largest = max(r.largest, size)
}

// writer begins a run on disk.
func (r *runs) writer() Emit {
	run := r.begin()
	return framed(r.ctx, r.types, func(frame []byte) error {
		r.extend(run, len(frame))
		return r.frames.write(frame)
	})
}

// framed returns a function that encodes rows as the frames of a run. A frame is valid only during the call.
func framed(ctx *operator.Context, types []table.Type, to func(frame []byte) error) Emit {
	encoder := block.NewEncoder(types)
	var frame []byte
	return func(c *table.Chunk) error {
		for rows := range Pieces(c.Columns, eval.Selection(c), frameBytes) {
			frame = encoder.Append(frame[:0], c.Columns, rows)
			if err := to(frame); err != nil {
				return err
			}
		}
		return ctx.Task.Context().Err()
	}
}

// merge emits the rows of all runs in order, and discards the runs.
func (r *runs) merge(emit Emit) error {
	if len(r.all) == 0 {
		return nil
	}
	const copies = 4             // A frame is read, decoded, joined and sorted.
	const decoderBytes = 1 << 10 // for each column
	runBytes := int64(copies*r.largest + decoderBytes*len(r.types))
	fanIn := min(len(r.all), maxFanIn)
	for !r.memory.TryResize(int64(fanIn)*runBytes) && fanIn > minFanIn {
		fanIn = max(fanIn*3/4, minFanIn)
	}
	for len(r.all) > fanIn {
		if err := r.reduce(fanIn); err != nil {
			return err
		}
	}
	if err := r.mergeSome(r.frames, r.all, emit); err != nil {
		return err
	}
	return r.close()
}

// reduce merges adjacent runs, which keeps the sort stable, into a new file.
func (r *runs) reduce(fanIn int) (err error) {
	frames := r.frames
	all := r.all
	defer func() { err = errors.Join(err, frames.Close()) }()
	r.frames = NewSpool(r.ctx)
	r.all = nil
	for some := range slices.Chunk(all, fanIn) {
		if err := r.mergeSome(frames, some, r.writer()); err != nil {
			return err
		}
	}
	return nil
}

// head is the unread part of a run.
type head struct {
	frames  []int
	decoder *block.Decoder
	data    []byte
	chunk   table.Chunk
	rows    []int32
}

// fill reads the next frame if there are no rows.
func (h *head) fill(frames *Spool) error {
	if len(h.rows) > 0 || len(h.frames) == 0 {
		return nil
	}
	frame, err := frames.Take(h.frames[0], &h.data)
	if err != nil {
		return err
	}
	h.frames = h.frames[1:]
	h.chunk, _ = h.decoder.Decode(frame)
	h.rows = eval.Selection(&h.chunk)
	return nil
}

// mergeSome merges runs without comparing each row. Of the current frames, one ends first in the order. No unread frame
// has a row before that end, so the rows up to it are sorted together, within the CPU's cache.
func (r *runs) mergeSome(frames *Spool, some [][]int, emit Emit) error {
	heads := make([]*head, len(some))
	for i, run := range some {
		heads[i] = &head{frames: run, decoder: block.NewDecoder(r.types)}
	}
	compare := compareBy(r.keys)
	leading := &leadingRows{types: r.types, keys: r.keys}
	for {
		for _, h := range heads {
			if err := h.fill(frames); err != nil {
				return err
			}
		}
		heads = slices.DeleteFunc(heads, func(h *head) bool { return len(h.rows) == 0 })
		if len(heads) == 0 {
			return nil
		}
		leading.take(heads, compare)
		if err := leading.emit(emit); err != nil {
			return err
		}
	}
}

func (r *runs) close() error {
	r.all = nil
	r.memory.Free()
	return r.frames.Close()
}

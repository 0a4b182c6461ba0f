package spill

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/shuffle/local"
)

// LostError says that an output cannot be read: its producer has to run again. What is
// behind it is what was found; callers may use errors.As and errors.Is.
type LostError struct {
	ID  ID
	Err error
}

// Error names the output and what was found.
func (e *LostError) Error() string {
	return fmt.Sprintf("shuffle/spill: output of %s: %v", e.ID, e.Err)
}

// Unwrap is what was found.
func (e *LostError) Unwrap() error { return e.Err }

// ErrUnreachable says that the agent that has an output does not answer: what else it has
// cannot be read either. Callers may use errors.Is.
var ErrUnreachable = errors.New("shuffle/spill: the agent cannot be reached")

// ErrInterrupted says that an output could not be read to its end just now, and may be there
// nevertheless. Callers may use errors.Is.
var ErrInterrupted = errors.New("shuffle/spill: reading was interrupted")

// Opener opens a range of an output as a stream: a [Store], or what asks the agent
// that has it. The stream checks itself: it need not be carried by anything that does.
type Opener interface {
	OpenRange(ctx context.Context, id ID, r Range) (io.ReadCloser, error)
}

// Scanner decodes the stream of a range.
type Scanner struct {
	blocks *BlockReader
	codec  *codec.Type
	nums   *numbers
	want   Range
	read   int64
	ended  bool
}

// NewScanner reads the beginning of a stream, which must be of output id and have the
// sub-partitions of r. The errors are [ErrCorrupt], those of the stream, and those of
// codec.Codec.Reading where T cannot hold what was written.
func NewScanner(t *codec.Type, stream io.Reader, id ID, r Range) (*Scanner, error) {
	blocks, head, err := readHeader(bufio.NewReaderSize(stream, 64<<10))
	if err != nil {
		return nil, err
	}
	if head.ID != id {
		return nil, fmt.Errorf("%w: it belongs to %s", ErrCorrupt, head.ID)
	}
	s := &Scanner{blocks: blocks, want: r}
	if s.codec, err = t.Reading(head.Schema, codec.ForValue); err != nil {
		return nil, fmt.Errorf("shuffle/spill: records of %s: %w", id, err)
	}
	if head.Shape != 0 {
		if s.nums = numbersOf(t.Go()); s.nums == nil || s.nums.shape != head.Shape {
			return nil, fmt.Errorf("shuffle/spill: records of %s: they do not have this program's type %s, and can be read only as the type that wrote them", id, t.Go())
		}
	}
	return s, nil
}

// readHeader reads what begins files and streams.
func readHeader(r io.Reader) (*BlockReader, *header, error) {
	blocks := NewBlockReader(r)
	var begin [len(magic)]byte
	if err := blocks.read(begin[:]); err != nil {
		return nil, nil, err
	}
	if string(begin[:]) != magic {
		return nil, nil, fmt.Errorf("%w: it begins with %q, expected %q", ErrCorrupt, begin, magic)
	}
	body, _, err := blocks.Next()
	if err != nil {
		return nil, nil, err
	}
	headers, err := codec.For[header]()
	if err != nil {
		return nil, nil, fmt.Errorf("shuffle/spill: header: %w", err)
	}
	var head header
	if rest, err := headers.Decode(body, &head); err != nil {
		return nil, nil, fmt.Errorf("%w: the header: %w", ErrCorrupt, err)
	} else if len(rest) > 0 || head.Partitions < 1 || head.Partitions > flow.MaxMaxParallelism {
		return nil, nil, fmt.Errorf("%w: the header: %d sub-partitions, %d trailing bytes", ErrCorrupt, head.Partitions, len(rest))
	}
	return blocks, &head, nil
}

// Next reads the next batch into b, which is empty. ok is false at the end, which comes
// only if there were as many records as were written.
func (s *Scanner) Next(b *flow.Rows) (ok bool, err error) {
	if s.ended {
		return false, nil
	}
	body, records, err := s.blocks.Next()
	if err != nil {
		return false, err
	}
	if body == nil {
		if records != s.read {
			return false, fmt.Errorf("%w: %d records were written and there are %d", ErrCorrupt, records, s.read)
		}
		s.ended = true
		return false, nil
	}
	p, err := parseFrame(body, s.codec, s.nums, b)
	if err != nil {
		return false, err
	}
	if p < s.want.First || p >= s.want.End {
		return false, fmt.Errorf("%w: a block of sub-partition %d where those of %s should be", ErrCorrupt, p, s.want)
	}
	s.read += int64(b.Values.Len)
	return true, nil
}

// ReaderOptions configure a Reader; the zero value works.
type ReaderOptions struct {
	// Gate are those of the gate: credit, batch size, sums.
	Gate local.Options
	// Parallel is the number of outputs that are read at once. Default 2: one is
	// waited for while another is decoded.
	Parallel int
	// Steps is in how many steps the range is read at most, one after the other: see [IsStep].
	// Default 1.
	Steps int
}

// Reader feeds a gate with a range of the outputs of all producers.
type Reader struct {
	from    Opener
	inputs  []ID
	of      Range
	opt     ReaderOptions
	gate    shuffle.Gate
	pacer   *pacer // where there are steps
	senders []shuffle.Sender
	codec   *codec.Type
}

// NewReader makes a reader and its gate, whose channel i is inputs[i]: the outputs of
// all producers in order of their subtasks.
func NewReader(t *shuffle.Type, from Opener, inputs []ID, of Range, opt ReaderOptions) *Reader {
	if opt.Parallel <= 0 {
		opt.Parallel = 2
	}
	r := &Reader{from: from, inputs: inputs, of: of, opt: opt, codec: t.Type}
	r.gate, r.senders = local.NewGate(t, len(inputs), opt.Gate)
	if opt.Steps > 1 && len(inputs) > 0 {
		r.pacer = newPacer(r.gate)
		r.gate = r.pacer
	}
	return r
}

// Gate is what the consuming task reads.
func (r *Reader) Gate() shuffle.Gate { return r.gate }

// Run reads all outputs into the gate. Each channel has the end of time and the end of
// input behind its last record; barriers, where given, follow. It returns when all is
// handed to the gate, when ctx ends or the gate is closed (then with
// shuffle.ErrClosed), or with a [LostError]: then the channel has no end, and the
// task has to be ended.
func (r *Reader) Run(ctx context.Context, barriers ...flow.Barrier) error {
	for _, part := range r.of.divide(r.opt.Steps) {
		if part.First > r.of.First {
			if err := r.pacer.wait(ctx); err != nil {
				return err
			}
		}
		g, reading := errgroup.WithContext(ctx)
		g.SetLimit(r.opt.Parallel)
		for i := range r.inputs {
			if reading.Err() != nil {
				break
			}
			g.Go(func() error { return r.feed(reading, i, part, barriers) })
		}
		if err := g.Wait(); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// feed reads a part of one output.
func (r *Reader) feed(ctx context.Context, i int, part Range, barriers []flow.Barrier) error {
	id, to := r.inputs[i], r.senders[i]
	lost := func(err error) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return &LostError{ID: id, Err: err}
	}
	stream, err := r.from.OpenRange(ctx, id, part)
	if err != nil {
		return lost(err)
	}
	// What was read is good by its own sums, so that closing has nothing to tell.
	defer func() { _ = stream.Close() }()
	s, err := NewScanner(r.codec, stream, id, part)
	if err != nil {
		return lost(err)
	}
	for {
		b := to.Buffer()
		ok, err := s.Next(b)
		if err != nil {
			return lost(err)
		}
		if !ok {
			break
		}
		if err := to.Send(ctx, b, r.codec.MemSize(b.Values.Data, b.Values.Len)); err != nil {
			return err
		}
	}
	if part.End < r.of.End {
		to.Control(flow.Watermark(stepTime(part.End)))
		return nil
	}
	to.Control(flow.Watermark(flow.MaxTime))
	to.Control(flow.Control{Kind: flow.ControlEnd})
	for _, b := range barriers {
		to.Control(flow.BarrierControl(b))
	}
	return nil
}

// IsLost finds the output that an error says is lost.
func IsLost(err error) (ID, bool) {
	var e *LostError
	if errors.As(err, &e) {
		return e.ID, true
	}
	return ID{}, false
}

package exec

import (
	"fmt"
	"hash/crc32"
	"os"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/state/memory"
)

// A query that ends and keeps nothing does not look for each of its rows on disk where they are too many for memory. It divides them by their keys, writes
// the parts, and reads one at a time (Shapiro, "Join processing in database systems with large main memories", 1986).

const (
	fanBits = 6
	fan     = 1 << fanBits
	// maxDepth is how often rows are divided. A part that is too large then has few keys.
	maxDepth = 3
	// pieceBytes is how much of a part is written at a time.
	pieceBytes = 32 << 10
)

// division has packed rows in parts, by their keys. The zero value has none, and no file.
type division struct {
	depth int // how often these rows have been divided before
	file  *os.File
	size  int64
	of    [fan]struct {
		pieces []writtenPiece
		rest   []byte
		bytes  int64
	}
}

// writtenPiece is some rows in the file.
type writtenPiece struct {
	at, size int64
	sum      uint32
}

func (p *division) add(h flow.Hash, r *rowenc.Encoded) error {
	to := &p.of[uint64(h)*0xd6e8feb86659fd93<<(fanBits*p.depth)>>(64-fanBits)]
	before := len(to.rest)
	to.rest = rowenc.AppendText(rowenc.AppendText(to.rest, r.Key), r.Row)
	if to.bytes += int64(len(to.rest) - before); len(to.rest) < pieceBytes {
		return nil
	}
	err := p.write(to.rest)
	to.pieces = append(to.pieces, writtenPiece{p.size, int64(len(to.rest)), crc32.ChecksumIEEE(to.rest)})
	p.size, to.rest = p.size+int64(len(to.rest)), to.rest[:0]
	return err
}

// write appends to the file. That has no name, and so ends with the process, however that ends.
func (p *division) write(b []byte) (err error) {
	if p.file == nil {
		if p.file, err = os.CreateTemp("", "weir-sql-"); err == nil {
			err = os.Remove(p.file.Name())
		}
	}
	if err == nil {
		_, err = p.file.Write(b)
	}
	if err != nil {
		return fmt.Errorf("writing rows for which there is no room in memory: %w; give the query more --memory, or name a folder with room in TMPDIR", err)
	}
	return nil
}

func (p *division) read(w writtenPiece) ([]byte, error) {
	b := make([]byte, w.size)
	if _, err := p.file.ReadAt(b, w.at); err != nil {
		return nil, err
	}
	if crc32.ChecksumIEEE(b) != w.sum {
		return nil, fmt.Errorf("%s has other bytes than were written; name a folder on another disk in TMPDIR", p.file.Name())
	}
	return b, nil
}

// give hands over the rows of a part in lent batches. Their texts stay.
func (p *division) give(task operator.Task, part int, to func(*flow.Batch[rowenc.Encoded]) error) error {
	var b flow.Batch[rowenc.Encoded]
	of := &p.of[part]
	for i := range len(of.pieces) + 1 {
		piece := of.rest
		if i < len(of.pieces) {
			var err error
			if piece, err = p.read(of.pieces[i]); err != nil {
				return fmt.Errorf("reading rows for which there was no room in memory: %w", err)
			}
		}
		b.Values = b.Values[:0]
		for rows := rowenc.Lent(piece); rows != ""; {
			var r rowenc.Encoded
			r.Key, rows = rowenc.CutText(rows)
			r.Row, rows = rowenc.CutText(rows)
			b.Values = append(b.Values, r)
		}
		if err := task.Context().Err(); err != nil {
			return err
		}
		if err := to(&b); err != nil {
			return err
		}
	}
	of.rest = nil
	return nil
}

func (p *division) close() {
	if p.file != nil {
		_ = p.file.Close() // Nobody reads it any more.
		p.file = nil
	}
}

// pairing is a join of inputs that end, which forgets all rows then.
type pairing interface {
	operator.Operator
	take(side int, b *flow.Batch[rowenc.Encoded]) error
	finish() error
}

// graceHashJoin runs a join part by part, with its rows in memory.
type graceHashJoin struct {
	pairing
	ctx     *operator.Context
	room    int64 // for all tasks
	sides   [2]division
	hashes  []flow.Hash
	ended   int
	stopped bool
}

func (p *graceHashJoin) Open(ctx *operator.Context) error {
	p.ctx = ctx
	own := *ctx
	own.State = memory.New(memory.Options{MaxParallelism: ctx.MaxParallelism, KeyGroups: ctx.KeyGroups})
	return p.pairing.Open(&own)
}

func (p *graceHashJoin) Inlet(side flow.Port) any { return &graceHashJoinInput{p, int(side)} }

// graceHashJoinInput takes the rows of one side.
type graceHashJoinInput struct {
	*graceHashJoin
	side int
}

func (in *graceHashJoinInput) Receive(b *flow.Batch[rowenc.Encoded]) error {
	in.ctx.Metrics.RecordsIn.Add(int64(len(b.Values)))
	return in.divide(b, &in.sides[in.side])
}

func (p *graceHashJoin) divide(b *flow.Batch[rowenc.Encoded], to *division) error {
	p.hashes = p.hashes[:0]
	for i, h := range operator.HashesOf(b, packedHash, p.hashes) {
		if err := to.add(h, &b.Values[i]); err != nil {
			return err
		}
	}
	return nil
}

// EndInput joins the rows when both sides have ended.
func (p *graceHashJoin) EndInput(flow.Port) error {
	if p.ended++; p.ended < 2 || p.stopped {
		return nil
	}
	defer p.sides[0].close()
	defer p.sides[1].close()
	for part := range fan {
		if err := p.join(&p.sides, part); err != nil {
			return err
		}
	}
	return nil
}

// Stop is of [operator.Stopper].
func (p *graceHashJoin) Stop() error { p.stopped = true; return nil }

// join joins one part of both sides. In memory rows take some times their bytes.
func (p *graceHashJoin) join(sides *[2]division, part int) error {
	depth := sides[0].depth + 1
	if bytes := sides[0].of[part].bytes + sides[1].of[part].bytes; depth == maxDepth || bytes <= p.room/4/int64(p.ctx.Parallelism) {
		for _, side := range []int{1, 0} {
			if err := sides[side].give(p.ctx.Task, part, func(b *flow.Batch[rowenc.Encoded]) error { return p.take(side, b) }); err != nil {
				return err
			}
		}
		return p.finish()
	}
	less := &[2]division{{depth: depth}, {depth: depth}}
	defer less[0].close()
	defer less[1].close()
	for side := range sides {
		if err := sides[side].give(p.ctx.Task, part, func(b *flow.Batch[rowenc.Encoded]) error { return p.divide(b, &less[side]) }); err != nil {
			return err
		}
	}
	for part := range fan {
		if err := p.join(less, part); err != nil {
			return err
		}
	}
	return nil
}

func (p *graceHashJoin) Close() error {
	p.sides[0].close()
	p.sides[1].close()
	return nil
}

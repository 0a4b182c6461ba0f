package object

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
)

const (
	// small is up to which size an object is read at once, and kept.
	small = 1 << 20
	// firstPiece and mostPiece are the least and the largest range that is asked for ahead.
	firstPiece = 512 << 10
	mostPiece  = 4 << 20
	// atOnce is how many ranges are under way, and mostHeld how many bytes are held before somebody waits for them.
	atOnce   = 8
	mostHeld = 32 << 20
	// near is how far apart small ranges may be that are read as one.
	near = 16 << 10
)

// Range is a byte range of an object.
type Range struct {
	From, To int64
	// Later indicates that the range may not be read at all, so it is not prefetched until the first read of it.
	Later bool
}

// File reads one version of an object with range requests. It prefetches the bytes that follow a Read and the ranges
// passed to Expect. Other bytes are fetched on demand, without read-ahead.
//
// Its memory is bounded by 32 MB plus one 4 MB chunk for each range that is read concurrently with others.
type File struct {
	Info Info

	b      Bucket
	ctx    context.Context
	cancel context.CancelFunc
	group  sync.WaitGroup
	slots  chan struct{}

	at       int64 // of Read
	expected []*extent
	pieces   []*piece
	held     int64 // bytes of pieces
}

// extent is a range of which the beginning was asked for.
type extent struct {
	next, end, step int64
	keep            bool // its pieces are read in any order
	later           bool
	spent           *piece // the last one that was read to its end, of which a little may be read once more
}

// piece is a range that was asked for.
type piece struct {
	Range
	of      *extent // nil if nobody expected it
	touched bool
	done    chan struct{}
	data    []byte // once done is closed
	err     error
}

// OpenFile opens the object that info describes, as returned by a listing or Stat. It sends no request yet. Cancelling
// ctx cancels all reads.
func OpenFile(ctx context.Context, b Bucket, info Info) *File {
	f := &File{Info: info, b: b, slots: make(chan struct{}, atOnce)}
	f.ctx, f.cancel = context.WithCancel(ctx)
	return f
}

// Expect declares the ranges that will be read soon, and replaces any that were declared before. Each range is read
// from its start on, and parts of it may be skipped.
func (f *File) Expect(ranges ...Range) {
	if f.Info.Size <= small {
		return
	}
	f.expected = nil
	f.pieces = nil
	f.held = 0
	slices.SortFunc(ranges, func(a, b Range) int { return int(min(max(a.From-b.From, -1), 1)) })
	for _, r := range ranges {
		if n := len(f.expected); n > 0 {
			if last := f.expected[n-1]; r.Later == last.later && r.From-last.end <= near && max(r.To, last.end)-last.next <= small {
				last.end = max(r.To, last.end)
				last.keep = true
				continue
			}
		}
		f.expected = append(f.expected, &extent{next: r.From, end: min(r.To, f.Info.Size), step: firstPiece, later: r.Later})
	}
	for _, e := range f.expected {
		if !e.later {
			f.ahead(e)
		}
	}
}

// ahead asks for the next piece of an extent, if there is room.
func (f *File) ahead(e *extent) {
	if e.next < e.end && f.held < mostHeld {
		f.fetch(e, e.next)
	}
}

// fetch asks for a piece of an extent that begins at a byte.
func (f *File) fetch(e *extent, at int64) *piece {
	to := min(at+e.step, e.end)
	if e.keep {
		at, to = e.next, e.end
	}
	e.next, e.step = to, min(2*e.step, mostPiece)
	return f.start(&piece{Range: Range{From: at, To: to}, of: e})
}

func (f *File) start(p *piece) *piece {
	p.done = make(chan struct{})
	f.pieces = append(f.pieces, p)
	f.held += p.To - p.From
	f.group.Go(func() {
		defer close(p.done)
		select {
		case f.slots <- struct{}{}:
			defer func() { <-f.slots }()
		case <-f.ctx.Done():
			p.err = context.Cause(f.ctx)
			return
		}
		data := make([]byte, p.To-p.From)
		if p.err = f.b.Read(f.ctx, f.Info.Name, f.Info.Version, data, p.From); p.err == nil {
			p.data = data
		}
	})
	return p
}

// find returns the piece that has a byte, and asks for it if need be. want is how many bytes are wanted from there on.
func (f *File) find(at, want int64) *piece {
	for _, p := range f.pieces {
		if p.From <= at && at < p.To {
			return p
		}
	}
	if f.Info.Size <= small {
		return f.start(&piece{Range: Range{To: f.Info.Size}})
	}
	for _, e := range f.expected {
		if e.next <= at && at < e.end {
			return f.fetch(e, at)
		}
	}
	return f.start(&piece{Range: Range{From: at, To: min(at+want, f.Info.Size)}})
}

// spend notes that a piece was read to its end.
func (f *File) spend(p *piece) {
	switch e := p.of; {
	case e == nil:
		f.drop(p)
	case e.keep || e.spent == p:
	default:
		if e.spent != nil {
			f.drop(e.spent)
		}
		e.spent = p
	}
}

// dropSkipped drops the pieces of p's extent that were not read to their ends, except the one just before p.
func (f *File) dropSkipped(p *piece) {
	for _, q := range slices.Clone(f.pieces) {
		if q.of == p.of && q.To < p.From && q != p.of.spent {
			f.drop(q)
		}
	}
}

func (f *File) drop(p *piece) {
	f.pieces = slices.DeleteFunc(f.pieces, func(q *piece) bool { return q == p })
	f.held -= p.To - p.From
}

// ReadAt implements io.ReaderAt, but is not safe for concurrent use.
func (f *File) ReadAt(p []byte, at int64) (int, error) {
	if at < 0 {
		return 0, fmt.Errorf("object: reading %s at byte %d", f.Info.Name, at)
	}
	n := 0
	for n < len(p) {
		if at >= f.Info.Size {
			return n, io.EOF
		}
		piece := f.find(at, int64(len(p)-n))
		if e := piece.of; e != nil && !piece.touched {
			f.dropSkipped(piece)
			f.ahead(e)
		}
		piece.touched = true
		select {
		case <-piece.done:
		case <-f.ctx.Done():
			return n, context.Cause(f.ctx)
		}
		if piece.err != nil {
			f.drop(piece)
			return n, piece.err
		}
		k := copy(p[n:], piece.data[at-piece.From:])
		n += k
		at += int64(k)
		if at == piece.To && f.Info.Size > small {
			f.spend(piece)
		}
	}
	return n, nil
}

// Read implements io.Reader.
func (f *File) Read(p []byte) (int, error) {
	if f.at >= f.Info.Size {
		return 0, io.EOF
	}
	if f.Info.Size > small && !f.covered(f.at) {
		// Reading goes on behind what was expected: a little more, most often.
		f.expected = append(f.expected, &extent{next: f.at, end: f.Info.Size, step: firstPiece / 8})
	}
	n, err := f.ReadAt(p[:min(int64(len(p)), f.Info.Size-f.at)], f.at)
	f.at += int64(n)
	if n > 0 {
		err = nil // It comes again.
	}
	return n, err
}

// covered reports whether a byte is expected, or there.
func (f *File) covered(at int64) bool {
	return slices.ContainsFunc(f.expected, func(e *extent) bool { return e.next <= at && at < e.end }) ||
		slices.ContainsFunc(f.pieces, func(p *piece) bool { return p.From <= at && at < p.To })
}

// Seek implements io.Seeker.
func (f *File) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += f.at
	case io.SeekEnd:
		offset += f.Info.Size
	}
	if offset < 0 {
		return f.at, errors.New("object: seek to a negative position")
	}
	f.at = offset
	return offset, nil
}

// Close cancels all requests in progress.
func (f *File) Close() error {
	f.cancel()
	f.group.Wait()
	f.pieces = nil
	f.expected = nil
	return nil
}

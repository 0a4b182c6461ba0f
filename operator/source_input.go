package operator

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
)

// input is what a source does with its records: all else does not depend on their type.
type input interface {
	outlet() Attacher
	lateOutlet() Attacher
	// open makes the reader.
	open(ctx *ReaderContext) (untypedReader, error)
	// read has the reader fill what records returns, which is empty.
	read(max int) (Status, error)
	// rows counts what was read: see [SourceConfig.Rows].
	rows() int64
	// send gives the records their times, and sends them when observe has seen these: those that
	// it returns are late.
	send(at *Cursor, observe func(times []flow.Time) []int) error
}

// untypedReader is a Reader but for Read.
type untypedReader interface {
	Add(s Split) error
	Where() string
	Snapshot() ([]Split, error)
	Pause(split string, paused bool)
	Close() error
}

// sourceInput is the input of a source of T.
type sourceInput[T any] struct {
	cfg    SourceConfig[T]
	out    Output[T]
	reader Reader[T]
	in     Records[T]
	unset  unsetTimes
	late   Output[T]
}

// records is what is read, without its type.
func (s *sourceInput[T]) records() *rows { return (*rows)(unsafe.Pointer(&s.in)) }

// rows is [Records] for whoever does not know their type.
type rows struct {
	flow.Rows
	Split    string
	Done     bool
	Bytes    int64
	Progress int64
}

func (s *sourceInput[T]) outlet() Attacher     { return &s.out }
func (s *sourceInput[T]) lateOutlet() Attacher { return &s.late }

func (s *sourceInput[T]) open(ctx *ReaderContext) (untypedReader, error) {
	r, err := s.cfg.Source.Reader(ctx)
	if err != nil {
		return nil, err
	}
	s.reader = r
	s.out.Metrics = ctx.Metrics
	s.unset = unsetTimes{ctx: ctx, where: r.Where}
	return r, nil
}

func (s *sourceInput[T]) read(max int) (Status, error) { return s.reader.Read(&s.in, max) }

func (s *sourceInput[T]) rows() (n int64) {
	if s.cfg.Rows == nil {
		return int64(len(s.in.Values))
	}
	for i := range s.in.Values {
		n += int64(s.cfg.Rows(&s.in.Values[i]))
	}
	return n
}

func (s *sourceInput[T]) send(at *Cursor, observe func(times []flow.Time) []int) error {
	b := &s.in.Batch
	if assign := s.cfg.Watermark.Timestamp; assign != nil {
		timed := len(b.Times) > 0
		if !timed {
			b.Times = append(b.Times[:0], make([]flow.Time, len(b.Values))...)
		}
		Enter(at, b)
		for i := range b.Values {
			at.I = i
			given := flow.MinTime
			if timed {
				given = b.Times[i]
			}
			b.Times[i] = assign(b.Values[i], given)
		}
		at.Leave()
		s.unset.look(b.Times)
	}
	if late := observe(b.Times); len(late) > 0 {
		apart := takeOut(layout.Of(reflect.TypeFor[T]()), flow.RowsOf(b), late)
		if s.late.Attached() {
			if err := s.late.Send(flow.BatchOf[T](apart)); err != nil {
				return err
			}
		}
	}
	if len(b.Values) == 0 {
		return nil
	}
	return s.out.Send(b)
}

// takeOut moves rows, whose numbers are given in order, out of others, which have times. The result is the
// caller's.
func takeOut(l *layout.Type, from *flow.Rows, rows []int) *flow.Rows {
	out := &flow.Rows{Times: make([]flow.Time, 0, len(rows))}
	l.Grow(&out.Values, len(rows))
	kept := 0
	for i := range from.Values.Len {
		v := l.At(from.Values.Data, i)
		if len(out.Times) < len(rows) && rows[len(out.Times)] == i {
			l.Set(l.At(out.Values.Data, len(out.Times)), v)
			out.Times = append(out.Times, from.Times[i])
			continue
		}
		l.Set(l.At(from.Values.Data, kept), v)
		from.Times[kept] = from.Times[i]
		kept++
	}
	out.Values.Len = len(rows)
	l.Forget(l.At(from.Values.Data, kept), from.Values.Len-kept)
	from.Values.Len = kept
	from.Times = from.Times[:kept]
	return out
}

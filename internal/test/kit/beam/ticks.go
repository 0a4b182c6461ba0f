package beam

import (
	"fmt"
	"strconv"
	"time"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/stage"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// ticks is a source that stands where a pipeline has an Impulse. It gives the element of an
// impulse many times, the number of the tick as its value. A bounded pipeline has all of its
// records before its first barrier otherwise, as they all come of one.
type ticks struct {
	operator.Source[stage.Chunk] // whose enumerator has the one split
	n                            int
	// before is called with the number of a tick that is about to be given, and says whether
	// it may be given now.
	before func(i int) (bool, error)
}

// replace puts ticks in the place of each impulse.
func (t ticks) replace(g *graph.Graph) {
	for _, o := range g.Operators {
		if o.Kind == graph.KindSource {
			was := o.Impl.(*operator.Impl)
			o.Impl = &operator.Impl{Source: was.Source, New: func() operator.Operator {
				return operator.NewSource(operator.SourceConfig[stage.Chunk]{Source: t})
			}}
		}
	}
}

func (t ticks) Reader(ctx *operator.ReaderContext) (operator.Reader[stage.Chunk], error) {
	return &tickReader{ticks: t, ctx: ctx}, nil
}

type tickReader struct {
	ticks
	ctx   *operator.ReaderContext
	split string // "" if it has none
	next  int
}

func (r *tickReader) Add(s operator.Split) (err error) {
	r.split = s.ID
	r.next = 0
	if len(s.Data) > 0 {
		r.next, err = strconv.Atoi(string(s.Data))
	}
	return err
}

func (r *tickReader) Read(into *operator.Records[stage.Chunk], _ int) (operator.Status, error) {
	if r.split == "" {
		return operator.WaitForWake, nil
	}
	into.Split = r.split
	if r.next == r.n {
		into.Done = true
		r.split = ""
		return operator.More, nil
	}
	now, err := r.before(r.next)
	if err != nil {
		return operator.More, err
	}
	if !now {
		return operator.WaitUntil(r.ctx.Now().Add(time.Millisecond)), nil
	}
	h := coder.Header{Time: coder.MinMillis, Count: 1, Pane: coder.NoPane}
	into.Values = append(into.Values, stage.Chunk{Data: coder.AppendBytes(coder.AppendHeader(nil, &h), fmt.Append(nil, r.next)), Count: 1})
	r.next++
	return operator.More, nil
}

func (r *tickReader) Where() string { return fmt.Sprint("tick ", r.next) }

func (r *tickReader) Snapshot() ([]operator.Split, error) {
	if r.split == "" {
		return nil, nil
	}
	return []operator.Split{{ID: r.split, Data: fmt.Append(nil, r.next)}}, nil
}

func (*tickReader) Pause(string, bool) {}

func (*tickReader) Close() error { return nil }

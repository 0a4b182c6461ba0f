package match

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/exec/timeorder"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/pattern"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// Build builds a MatchRecognize.
func Build(b *opgraph.Builder, n *logical.MatchRecognize) ([]graph.Edge, error) {
	spec := timeorder.Spec{Place: n.Place, Order: n.Order, Keys: n.Keys, NeedsTime: n.Pattern.Within > 0}
	return timeorder.Build(b, "match", spec, func() (timeorder.Processor, error) {
		e, err := newEvaluator(n)
		return &recognizer{evaluator: e, matcher: pattern.NewMatcher(&n.Pattern, e), history: n.History()}, err
	})
}

// recognizer runs a matcher over the rows of each partition.
type recognizer struct {
	*evaluator
	matcher *pattern.Matcher
	history int // the number of rows that PREV needs
}

func (r *recognizer) Open(_ *operator.Context, out *timeorder.Output) error {
	r.out = out
	return nil
}

func (r *recognizer) Add(peers []string, time flow.Time) error {
	for _, row := range peers {
		r.rows.push(row, r.history)
		if err := r.matcher.Step(int64(time)); err != nil {
			return r.locate(err)
		}
	}
	return nil
}

func (r *recognizer) Advance(complete flow.Time) error {
	err := r.matcher.Advance(int64(complete))
	if complete == flow.MaxTime {
		r.Clear()
	}
	return r.locate(err)
}

// locate gives an error of the matcher the position of the clause.
func (r *recognizer) locate(err error) error {
	if errors.Is(err, pattern.ErrSkip) || errors.Is(err, pattern.ErrTooMany) {
		return parse.Errorf(r.node.Place, "match_recognize", "cannot continue: %v", err)
	}
	return err
}

func (r *recognizer) Clear() {
	r.matcher.Rows = 0
	r.matcher.Partials = r.matcher.Partials[:0]
	r.rows.encoded = r.rows.encoded[:0]
}

func (r *recognizer) Load(_ flow.Hash, _, stored string) {
	r.Clear()
	if stored == "" {
		return
	}
	next := func() int64 { return rowenc.Varint(&stored) }
	r.matcher.Rows = next()
	for range next() {
		var row string
		row, stored = rowenc.CutText(stored)
		r.rows.push(row, r.history)
	}
	for stored != "" {
		p := pattern.Partial{Start: next(), StartTime: next(), Resume: next(), Term: int(next()), Count: int(next())}
		p.Summary, stored = rowenc.CutText(stored)
		r.matcher.Partials = append(r.matcher.Partials, p)
	}
}

// Store stores at least one row with the partial matches, from which a match takes its partition keys.
func (r *recognizer) Store(b []byte) ([]byte, flow.Time) {
	wake, keep := timeorder.NoWake, r.history
	if deadline, ok := r.matcher.Deadline(); ok {
		wake = flow.Time(deadline)
		keep = max(keep, 1)
	}
	rows := r.rows.encoded[max(len(r.rows.encoded)-keep, 0):]
	if len(rows) == 0 {
		return b, wake
	}
	b = binary.AppendVarint(binary.AppendVarint(b, r.matcher.Rows), int64(len(rows)))
	for _, row := range rows {
		b = rowenc.AppendText(b, row)
	}
	for _, p := range r.matcher.Partials {
		for _, n := range [...]int64{p.Start, p.StartTime, p.Resume, int64(p.Term), int64(p.Count)} {
			b = binary.AppendVarint(b, n)
		}
		b = rowenc.AppendText(b, p.Summary)
	}
	return b, wake
}

// recentRows has the current row of a partition, and those before it that PREV can read.
type recentRows struct {
	encoded []string
	version int64 // changes with the current row, and invalidates what was computed from it
	decoder *rowenc.Builder
	chunk   table.Chunk
	decoded int // the index of the row in chunk, or -1
}

func (r *recentRows) push(row string, history int) {
	r.encoded = append(slices.Delete(r.encoded, 0, max(len(r.encoded)-history, 0)), row)
	r.version++
	r.decoded = -1
}

// back returns the row that is n before the current one, or nil. The chunk is valid until the next call.
func (r *recentRows) back(n int) *table.Chunk {
	i := len(r.encoded) - 1 - n
	if i < 0 {
		return nil
	}
	if i != r.decoded {
		r.decoder.Read(r.encoded[i], 0, len(r.decoder.Types))
		r.decoder.Rows++
		r.chunk = r.decoder.Lend()
		r.decoded = i
	}
	return &r.chunk
}

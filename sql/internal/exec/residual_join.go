package exec

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/rowenc"
)

// matcher is a joiner for rows that are partners only if they meet a condition besides their keys. Whether a row has one is known when all others are
// there: so it sends everything at the end of its inputs.
type matcher struct {
	*joiner
	is    eval.Program
	pairs *rowenc.Builder
}

func newMatcher(n *logical.Join) *matcher {
	return &matcher{joiner: newJoiner(n), is: eval.Must(eval.Compile(n.Residual, false)), pairs: rowenc.NewBuilder(append(typesOf(n.Left.Columns()), typesOf(n.Right.Columns())...))}
}

func (m *matcher) Inlet(p flow.Port) any { return &matchInlet{m, int(p)} }

// matchInlet takes the rows of one side.
type matchInlet struct {
	*matcher
	side int
}

func (in *matchInlet) Receive(b *flow.Batch[rowenc.Encoded]) error {
	in.Metrics.RecordsIn.Add(int64(len(b.Values)))
	return in.take(in.side, b)
}

func (m *matcher) take(side int, b *flow.Batch[rowenc.Encoded]) error {
	m.hashes = m.hashes[:0]
	for i, h := range operator.HashesOf(b, m.hash, m.hashes) {
		m.rows[side].Append(h, b.Values[i].Key, b.Values[i].Row)
	}
	return nil
}

// EndInput joins the rows of each key when both sides have ended.
func (m *matcher) EndInput(flow.Port) error {
	if m.ended++; m.ended < 2 || m.stopped {
		return nil
	}
	return m.finish()
}

func (m *matcher) finish() error {
	err := m.rows[0].Take(func(h flow.Hash, key string, left []string) error {
		right := slices.Clone(m.rows[1].Get(h, key))
		m.rows[1].Delete(h, key)
		return m.match(left, right)
	})
	if err == nil {
		err = m.rows[1].Take(func(_ flow.Hash, _ string, right []string) error { return m.match(nil, right) })
	}
	if err != nil {
		return err
	}
	return m.send(m.build.Take())
}

// match joins rows with equal keys.
func (m *matcher) match(left, right []string) error {
	once := m.kind == logical.Semi || m.kind == logical.Anti // a left row needs no second partner
	met := [2][]bool{make([]bool, len(left)), make([]bool, len(right))}
	var at [][2]int32
	decide := func() error {
		if err := m.Task.Context().Err(); err != nil { // there may be many pairs of which none is sent
			return err
		}
		c := m.pairs.Lend()
		v, err := m.is(&c, nil)
		if err != nil {
			return err
		}
		for i, pair := range at {
			if !v.Bools[i] || v.Null(i) {
				continue
			}
			met[0][pair[0]], met[1][pair[1]] = true, true
			if !once {
				if err := m.pair(left[pair[0]], right[pair[1]]); err != nil {
					return err
				}
			}
		}
		at = at[:0]
		return nil
	}
	for i, l := range left {
		for j, r := range right {
			if once && met[0][i] {
				break
			}
			m.pairs.Read(l, 0, m.widths[0])
			m.pairs.Read(r, m.widths[0], m.widths[1])
			m.pairs.Rows++
			if at = append(at, [2]int32{int32(i), int32(j)}); len(at) == eval.RowsPerChunk {
				if err := decide(); err != nil {
					return err
				}
			}
		}
	}
	if len(at) > 0 {
		if err := decide(); err != nil {
			return err
		}
	}
	return m.alone(left, right, met)
}

// alone sends the rows that come by themselves: those without a partner, or of a semi join those with one.
func (m *matcher) alone(left, right []string, met [2][]bool) error {
	for i, row := range left {
		if comesAlone(m.kind, 0, met[0][i]) {
			if err := m.pair(row, ""); err != nil {
				return err
			}
		}
	}
	for i, row := range right {
		if comesAlone(m.kind, 1, met[1][i]) {
			if err := m.pair("", row); err != nil {
				return err
			}
		}
	}
	return nil
}

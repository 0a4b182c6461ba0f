package exec

import (
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// upsertMaterializer sends the newest row of a key, or takes back the last one that there was.
type upsertMaterializer struct {
	step[table.Chunk]
	hash  operator.HashFunc[rowenc.Encoded]
	width int
	build *changes

	rows   *state.Maps[string, string, int64]
	sent   *state.Cells[string, struct{}, string]
	hashes []flow.Hash
	at     map[string]int // keys of the batch in hand
	keys   []together
}

func (n *upsertMaterializer) Open(ctx *operator.Context) (err error) {
	if err := n.step.Open(ctx); err != nil {
		return err
	}
	if n.rows, err = state.NewMaps[string, string, int64](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "rows"}); err != nil {
		return err
	}
	n.sent, err = state.NewCells[string, struct{}, string](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "sent"})
	return err
}

func (n *upsertMaterializer) Inlet(flow.Port) any { return n }

func (n *upsertMaterializer) Receive(b *flow.Batch[rowenc.Encoded]) error {
	n.Metrics.RecordsIn.Add(int64(len(b.Values)))
	n.hashes = n.hashes[:0]
	hashes := operator.HashesOf(b, n.hash, n.hashes)
	clear(n.at)
	n.keys = n.keys[:0]
	for i, p := range b.Values {
		row, by := signed(p.Row)
		before, _ := n.rows.Get(hashes[i], p.Key, row)
		if before+by == 0 {
			n.rows.Delete(hashes[i], p.Key, row)
		} else {
			n.rows.Put(hashes[i], p.Key, strings.Clone(row), before+by)
		}
		at, known := n.at[p.Key]
		if !known {
			at = len(n.keys)
			n.at[p.Key], n.keys = at, append(n.keys, together{key: p.Key, hash: hashes[i]})
		}
		if by > 0 {
			n.keys[at].rows = append(n.keys[at].rows, row)
		}
	}
	for i := range n.keys {
		if err := n.settle(&n.keys[i]); err != nil {
			return err
		}
	}
	return n.send(n.build.take())
}

// settle sends what has become of a key.
func (n *upsertMaterializer) settle(k *together) error {
	was, there := "", false
	if p := n.sent.Find(k.hash, k.key, struct{}{}); p != nil {
		was, there = *p, true
	}
	now, found := "", false
	for i := len(k.rows) - 1; i >= 0 && !found; i-- {
		times, _ := n.rows.Get(k.hash, k.key, k.rows[i])
		now, found = k.rows[i], times > 0
	}
	if !found && there {
		if times, _ := n.rows.Get(k.hash, k.key, was); times > 0 {
			return nil
		}
	}
	if !found {
		n.rows.Each(k.hash, k.key, func(row string, times int64) bool {
			if times > 0 && (!found || row > now) {
				now, found = row, true
			}
			return true
		})
	}
	switch {
	case !found && !there || found && there && now == was:
		return nil
	case !found:
		n.sent.Delete(k.hash, k.key, struct{}{})
		return n.row(was, true)
	}
	n.sent.Put(k.hash, k.key, struct{}{}, strings.Clone(now))
	return n.row(now, false)
}

func (n *upsertMaterializer) row(packed string, gone bool) error {
	n.build.Read(packed, 0, n.width)
	if n.build.end(gone); n.build.Rows == eval.RowsPerChunk {
		return n.send(n.build.take())
	}
	return nil
}

// together holds the rows that a batch has for one key.
type together struct {
	key  string
	hash flow.Hash
	rows []string
}

package eval

import (
	"encoding/binary"

	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// A sum of numerics has the greatest scale of its values, so a retraction may lower it. A partial with retractions therefore
// counts its rows by scale. Its Text has pairs of varints, a scale and a count, for the scales other than that of its Number, which
// all remaining rows have. The usual sum, whose values have one scale, thus stores nothing.

// scaleCounts is the scratch space for those counts.
type scaleCounts struct {
	all     []scaleCount
	encoded []byte
	arena   rowenc.Arena
}

type scaleCount struct{ scale, rows int64 }

// load replaces the counts with those of some partials together.
func (c *scaleCounts) load(partials ...*Partial) {
	c.all = c.all[:0]
	for _, p := range partials {
		remaining := p.Rows
		for text := p.Text; text != ""; {
			scale := rowenc.Varint(&text)
			rows := rowenc.Varint(&text)
			c.add(scale, rows)
			remaining -= rows
		}
		c.add(int64(p.Number.Scale), remaining)
	}
}

func (c *scaleCounts) add(scale, rows int64) {
	for i := range c.all {
		if c.all[i].scale == scale {
			c.all[i].rows += rows
			return
		}
	}
	c.all = append(c.all, scaleCount{scale, rows})
}

func (c *scaleCounts) store(p *Partial) {
	c.encoded = c.encoded[:0]
	for _, n := range c.all {
		if n.rows != 0 && n.scale != int64(p.Number.Scale) {
			c.encoded = binary.AppendVarint(binary.AppendVarint(c.encoded, n.scale), n.rows)
		}
	}
	p.Text = c.arena.Copy(c.encoded)
}

// MergeChanges is [AggregateFunction.Merge] for a count, a sum or an average whose input has retractions.
func (a *AggregateFunction) MergeChanges(p, other *Partial) error {
	if a.Store != table.InNumbers || a.Own != nil || p.Number.Scale == other.Number.Scale && other.Text == "" {
		return a.Merge(p, other)
	}
	a.scales.load(p, other)
	err := a.Merge(p, other)
	a.scales.store(p)
	return err
}

// decimalSum returns the sum in p, with the greatest scale that its rows have. It removes only zeros, because the counts in the
// state of an earlier release are incomplete.
func (a *AggregateFunction) decimalSum(p *Partial) table.Number {
	if p.Text == "" {
		return p.Number
	}
	a.scales.load(p)
	var scale int32
	for _, n := range a.scales.all {
		if n.rows != 0 {
			scale = max(scale, int32(n.scale))
		}
	}
	if scale < p.Number.Scale {
		if shorter, err := p.Number.Truncate(scale); err == nil && shorter.Compare(p.Number) == 0 {
			return shorter
		}
	}
	return p.Number
}

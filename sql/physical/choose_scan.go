package physical

import (
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// watermark makes the table scan below a watermark node generate the watermarks, because only the source can track
// the event time of each split.
func (b *builder) watermark(n *logical.Watermark) (*Operator, error) {
	scan, at := n.Source()
	if scan == nil {
		return nil, parse.Errorf(n.Place, "", "the event time is computed from several tables, which have no common watermark")
	}
	o, err := b.node(n.Input)
	if err != nil {
		return nil, err
	}
	if source := b.built[scan]; source.EventTime == nil {
		source.EventTime = &EventTime{Expr: at, Delay: n.Delay}
	}
	o.setStreamProperties(b.analysis.Of(n))
	return o, nil
}

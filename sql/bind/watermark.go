package bind

import (
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Timed is a catalog whose views may have an event time.
type Timed interface {
	// Watermark returns the watermark definition of a view, or nil.
	Watermark(v *parse.CreateView) *parse.Watermark
}

// addWatermark applies the watermark definition of a view, if its rows are unbounded.
func (p *binder) addWatermark(n logical.Node, v *parse.CreateView) (logical.Node, error) {
	c, ok := p.catalog.(Timed)
	if !ok || !logical.HasUnboundedInput(n) {
		return n, nil
	}
	w := c.Watermark(v)
	if w == nil {
		return n, nil
	}
	column, delay, err := WatermarkOf(w, n.Columns())
	if err != nil {
		return nil, err
	}
	node := &logical.Watermark{Place: w.Place, Input: n, Column: column, Delay: delay}
	if scan, _ := node.Source(); scan == nil {
		return nil, parse.Errorf(w.Place, w.Column, "is computed from several tables, which have no common event time")
	}
	return node, nil
}

// WatermarkOf returns the column of a watermark definition, and its delay in microseconds.
func WatermarkOf(w *parse.Watermark, columns []table.Column) (int, int64, error) {
	s := scopeOf("", columns)
	s.clause = "WATERMARK"
	column, err := s.column(&parse.Name{Place: w.Place, Parts: []string{w.Column}})
	if err != nil {
		return 0, 0, err
	}
	if column.DataType.Kind != table.Timestamp && column.DataType.Kind != table.Instant {
		return 0, 0, parse.Errorf(w.Place, w.Column, "has the type %s, but event time must be a timestamp", column.DataType).
			Instead("cast it in a computed column: at AS …")
	}
	e, err := s.bind(w.As)
	if err != nil {
		return 0, 0, err
	}
	by, delay, ok := logical.ColumnOffset(e)
	if !ok || by != column.Index || delay > 0 {
		return 0, 0, parse.Errorf(w.As.At(), parse.Print(w.As), "is not a supported watermark expression").
			Instead("write %s - INTERVAL '5' SECOND", w.Column).WithState(parse.FeatureNotSupported)
	}
	return column.Index, -delay, nil
}

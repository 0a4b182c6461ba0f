package optimize

import (
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// resolveWatermarks replaces each call of current_watermark by the column of a [logical.CurrentWatermark]. Over a bounded
// input, in which no row is late, the call stays, and is NULL.
func resolveWatermarks(n logical.Node, o *Options) (_ logical.Node, err error) {
	for _, in := range n.Children() {
		if *in, err = resolveWatermarks(*in, o); err != nil {
			return nil, err
		}
	}
	var calls []*logical.Call
	visitExprs(n, func(e logical.Expr) {
		if isCurrentWatermark(e) {
			calls = append(calls, e.(*logical.Call))
		}
	})
	if calls == nil || !logical.HasUnboundedInput(n) {
		return n, nil
	}
	in := *n.Children()[0]
	columns := map[string]logical.Expr{}
	width := len(in.Columns())
	for _, c := range calls {
		if columns[c.String()] != nil {
			continue
		}
		if err := checkWatermarkCall(n, c); err != nil {
			return nil, err
		}
		in = &logical.CurrentWatermark{Input: in, Column: c.Args[0].(*logical.Column).Index}
		appended := logical.Identity(in.Columns())[width+len(columns)]
		columns[c.String()] = appended.Expr
	}
	out := replaceWatermarks(n, columns)
	*out.Children()[0] = in
	return withColumnsOf(n, out, width), nil
}

func isCurrentWatermark(e logical.Expr) bool {
	c, ok := e.(*logical.Call)
	return ok && c.Name == "current_watermark" && c.UDF == nil
}

func replaceWatermarks(n logical.Node, columns map[string]logical.Expr) logical.Node {
	return logical.RewriteExprs(n, func(e logical.Expr) logical.Expr {
		return logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
			if !isCurrentWatermark(e) {
				return e, false
			}
			return columns[e.String()], true
		})
	})
}

// checkWatermarkCall rejects a call in a node over a stream unless its argument has a watermark.
func checkWatermarkCall(n logical.Node, c *logical.Call) error {
	const remedy = "call it with the WATERMARK FOR column, in a subquery that reads an append-only table"
	if len(n.Children()) > 1 {
		return parse.Errorf(c.Place, c.Name, "is not supported in a join condition").Instead(remedy).WithState(parse.FeatureNotSupported)
	}
	in := *n.Children()[0]
	a, err := logical.Analyze(in)
	if err != nil {
		return err
	}
	column, ok := c.Args[0].(*logical.Column)
	if ok {
		_, ok = a.Of(in).WatermarkLag(column.Index)
	}
	if !ok || a.Of(in).Retracting {
		return parse.Errorf(c.Place, c.Name, "requires an event-time column of an append-only input").Instead(remedy).
			WithState(parse.FeatureNotSupported)
	}
	return nil
}

package bind

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirflow/weir/internal/base/pgtime"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// WithOffsets returns a query whose date and time literals mean the same in every session: they are in ISO 8601, and each
// timestamptz has its offset in a zone. plan is the result of binding exactly that text.
func WithOffsets(query string, plan logical.Node, zone *time.Location) string {
	local := localLiterals(plan)
	return parse.ReplaceStrings(query, func(at parse.Place, value string) string {
		for _, e := range local[at] {
			// The plan also has the literals of the views that the query reads, whose positions are in other texts.
			c := sessionLiteral(e)
			own, err := castTo(&logical.Const{Value: table.Vector{Texts: []string{value}}, DateOrder: cmp.Or(c.DateOrder, pgtime.MDY)}, e.Type())
			switch {
			case err != nil || sessionLiteral(own) == nil || own.String() != e.String():
			case c.Local:
				return function.FormatLocalTime(zone, c.Value.Integers[0])
			case c.DataType.Kind == table.Text:
				return function.ArrayWithOffsets(zone, c.Value.Texts[0])
			default:
				return c.Value.Text(c.DataType, 0)
			}
		}
		return value
	})
}

// localLiterals returns the literals of a plan that depend on the session, by their positions.
func localLiterals(plan logical.Node) map[parse.Place][]logical.Expr {
	all := map[parse.Place][]logical.Expr{}
	collect := func(e logical.Expr) logical.Expr {
		logical.Visit(e, func(e logical.Expr) {
			if sessionLiteral(e) != nil {
				all[logical.PlaceOf(e)] = append(all[logical.PlaceOf(e)], e)
			}
		})
		return e
	}
	logical.Walk(plan, func(n logical.Node) {
		logical.RewriteExprs(n, collect)
		if match, ok := n.(*logical.MatchRecognize); ok {
			for _, item := range slices.Concat(match.Variables, match.Measures) {
				collect(item.Expr)
			}
		}
	})
	return all
}

// sessionLiteral returns the constant in a result of [timeLiteral] that depends on the time zone or on DateStyle, or nil.
func sessionLiteral(e logical.Expr) *logical.Const {
	if cast, ok := e.(*logical.Call); ok && cast.Name == "cast" {
		c, ok := cast.Args[0].(*logical.Const)
		if ok && c.DataType.Kind == table.Text && !c.Null() && hasLocalElements(cast.DataType, c.Value.Texts[0]) {
			return c
		}
	}
	if c, ok := e.(*logical.Const); ok && (c.Local || c.DateOrder != pgtime.Unambiguous && function.HasTimes(c.DataType)) {
		return c
	}
	return nil
}

package bind

import (
	"slices"
	"time"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// WithOffsets returns a query in which each literal that denotes a timestamptz, or an array of them, has its offset in a
// zone, so that it is the same instant in every session. plan is the result of binding exactly that text.
func WithOffsets(query string, plan logical.Node, zone *time.Location) string {
	local := localLiterals(plan)
	return parse.ReplaceStrings(query, func(at parse.Place, value string) string {
		for _, e := range local[at] {
			// The plan also has the literals of the views that the query reads, whose positions are in other texts.
			own, err := castTo(&logical.Const{Value: table.Vector{Texts: []string{value}}}, e.Type())
			if err != nil || !isLocalLiteral(own) || own.String() != e.String() {
				continue
			}
			if c, ok := own.(*logical.Const); ok {
				return function.FormatLocalTime(zone, c.Value.Integers[0])
			}
			return function.ArrayWithOffsets(zone, value)
		}
		return value
	})
}

// localLiterals returns the literals of a plan that depend on the session's time zone, by their positions.
func localLiterals(plan logical.Node) map[parse.Place][]logical.Expr {
	all := map[parse.Place][]logical.Expr{}
	collect := func(e logical.Expr) logical.Expr {
		logical.Visit(e, func(e logical.Expr) {
			if isLocalLiteral(e) {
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

// isLocalLiteral reports whether [castTo] has left a literal to the session's time zone.
func isLocalLiteral(e logical.Expr) bool {
	if cast, ok := e.(*logical.Call); ok && cast.Name == "cast" {
		c, ok := cast.Args[0].(*logical.Const)
		return ok && c.DataType.Kind == table.Text && !c.Null() && hasLocalElements(cast.DataType, c.Value.Texts[0])
	}
	c, ok := e.(*logical.Const)
	return ok && c.Local
}

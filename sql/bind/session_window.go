package bind

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// rewriteGroupWindow rewrites a group window, such as GROUP BY SESSION(at, INTERVAL '10' SECOND), as a query over the
// table function of that name. TUMBLE_START(…), SESSION_END(…) and the like become the window's columns.
func rewriteGroupWindow(q *parse.Select) (*parse.Select, error) {
	at := -1
	var call *parse.Call
	for i, g := range q.GroupBy {
		c, ok := singleGroupExpr(g).(*parse.Call)
		if !ok || !slices.Contains([]string{"tumble", "hop", "session"}, c.Name) {
			continue
		}
		if at >= 0 {
			return nil, parse.Errorf(c.Place, c.Name, "is a second window in the same GROUP BY").Instead("group by one window")
		}
		at = i
		call = c
	}
	if at < 0 {
		return q, nil
	}
	var name *parse.Name
	if len(call.Args) > 1 {
		name, _ = call.Args[0].(*parse.Name)
	}
	if name == nil {
		return nil, parse.Errorf(call.Place, call.Name, "takes a time column and a window size").
			Instead("write %s(at, INTERVAL '10' SECOND)", strings.ToUpper(call.Name))
	}
	alias := parse.Alias{Name: "windows"}
	if len(q.From) == 1 {
		switch f := q.From[0].(type) {
		case *parse.Table:
			if alias = (parse.Alias{Name: f.Alias.Name}); alias.Name == "" && f.Name != nil {
				alias.Name = f.Name[len(f.Name)-1]
			}
		case *parse.Derived:
			alias.Name = f.Alias.Name
		}
	}
	rows := &parse.Select{Place: q.Place, Items: []parse.Item{{Expr: &parse.Star{Place: q.Place}}}, From: q.From, Where: q.Where}
	f := &parse.Function{Place: call.Place, Name: call.Name, Alias: alias, Grouped: true, Args: []parse.Arg{
		{Table: &parse.Derived{Place: call.Place, Query: &parse.Query{Place: q.Place, Body: rows}, Alias: alias}}, {Columns: name.Parts}}}
	for _, a := range call.Args[1:] {
		f.Args = append(f.Args, parse.Arg{Expr: a})
	}
	out := *q
	out.From = []parse.From{f}
	out.Where = nil
	out.GroupBy = slices.Clone(q.GroupBy)
	if call.Name == "session" {
		var by []string
		for i, g := range q.GroupBy {
			if i == at {
				continue
			}
			column, ok := singleGroupExpr(g).(*parse.Name)
			if !ok {
				return nil, parse.Errorf(g.Place, "session", "needs the other grouping keys to be plain columns").
					Instead("compute the key in a subquery in FROM")
			}
			by = append(by, column.Parts[len(column.Parts)-1])
		}
		f.Args = append(f.Args, parse.Arg{Name: "partition", Columns: by})
	}
	window := func(of string) parse.Expr {
		return &parse.Name{Place: call.Place, Parts: []string{groupWindow, "window_" + of}}
	}
	out.GroupBy[at] = parse.Group{Place: call.Place, Sets: [][]parse.Expr{{window("start")}}}
	out.GroupBy = append(out.GroupBy, parse.Group{Place: call.Place, Sets: [][]parse.Expr{{window("end")}}})
	out.Items = slices.Clone(q.Items)
	for i := range out.Items {
		c, ok := out.Items[i].Expr.(*parse.Call)
		if !ok {
			continue
		}
		if out.Items[i].Name == "" {
			out.Items[i].Name = c.Name
		}
		switch c.Name {
		case call.Name + "_start":
			out.Items[i].Expr = window("start")
		case call.Name + "_end":
			out.Items[i].Expr = window("end")
		case call.Name + "_rowtime":
			out.Items[i].Expr = window("time")
			out.GroupBy = append(out.GroupBy, parse.Group{Place: call.Place, Sets: [][]parse.Expr{{window("time")}}})
		}
	}
	return &out, nil
}

// singleGroupExpr returns the expression of a GROUP BY item, or nil if the item has grouping sets.
func singleGroupExpr(g parse.Group) parse.Expr {
	if g.Kind != "" {
		return nil
	}
	return g.Sets[0][0]
}

var windowBoundCall = lazyregexp.New(`^(?:tumble|hop|session)_(start|end|rowtime|proctime)$`)

// groupWindowBound binds a call such as TUMBLE_END(…) within an expression. It returns nil for other calls, and if the
// query has no group window.
func (s *scope) groupWindowBound(e *parse.Call) logical.Expr {
	m := windowBoundCall.FindStringSubmatch(e.Name)
	if m == nil {
		return nil
	}
	column := func(name string) parse.Expr { return &parse.Name{Place: e.Place, Parts: []string{groupWindow, name}} }
	bound := column("window_" + m[1])
	if strings.HasSuffix(m[1], "time") {
		bound = &parse.Binary{Place: e.Place, Op: "-", Left: column("window_end"), Right: parse.Template("INTERVAL '1 millisecond'", e.Place)}
	}
	if x, err := s.bind(bound); err == nil {
		return x
	}
	return nil
}

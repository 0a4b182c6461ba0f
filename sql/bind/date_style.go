package bind

import (
	"strings"

	"github.com/weirflow/weir/internal/base/pgtime"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// dateOrder returns the order of the catalog's DateStyle. It accepts the nil binder of a constant expression.
func (p *binder) dateOrder() pgtime.Order {
	if p == nil || p.revision0() {
		return pgtime.Unambiguous
	} else if c, ok := p.catalog.(interface{ DateOrder() pgtime.Order }); ok {
		return c.DateOrder()
	}
	return pgtime.MDY
}

// InDateOrder makes a cast from text to a date or a time read all of PostgreSQL's spellings. It returns other expressions
// as they are.
func InDateOrder(e logical.Expr, order pgtime.Order) logical.Expr {
	c, ok := e.(*logical.Call)
	if !ok || c.Name != "cast" && c.Name != "try cast" || order == pgtime.Unambiguous || !function.HasTimes(c.DataType) {
		return e
	}
	if from := c.Args[0].Type(); from.Kind != table.Text && (from.Kind != table.Array || from.Element.Kind != table.Text) {
		return e
	}
	return &logical.Call{Place: c.Place, Name: function.TimeCast(c.Name, order), Args: c.Args[:1:1], DataType: c.DataType}
}

// timeLiteral converts an untyped literal to a type of [function.HasTimes].
func timeLiteral(c *logical.Const, t table.Type) (logical.Expr, error) {
	if e, err := relativeTime(c, t); e != nil || err != nil {
		return e, err
	}
	to := &logical.Const{Place: c.Place, Value: table.NewVector(t.Kind.Store(), 1), DataType: t}
	text := c.Value.Texts[0]
	isISO := to.Value.SetText(t, 0, text) == nil
	if !isISO {
		to.DateOrder = c.DateOrder
	}
	if !isISO || c.DateOrder != pgtime.Unambiguous { // In revision 0, a date with the time 24:00 is the next day.
		in := function.TimeInput{Parser: pgtime.Parser{Order: c.DateOrder}}
		var err error
		if text, err = in.ISO(t, text); err == nil {
			err = to.Value.SetText(t, 0, text)
		}
		if err != nil {
			return nil, invalidLiteral(c, t, err)
		}
	}
	if hasLocalElements(t, text) { // The optimizer gives the cast the session's time zone.
		array := &logical.Const{Place: c.Place, Value: table.Vector{Texts: []string{text}}, DataType: table.Text.Of(), DateOrder: to.DateOrder}
		return &logical.Call{Place: c.Place, Name: "cast", Args: []logical.Expr{array}, DataType: t}, nil
	}
	to.Local = t.Kind == table.Instant && !function.HasZone(text)
	return to, nil
}

var relativeDays = map[string]int64{"yesterday": -1, "today": 0, "tomorrow": 1}

// relativeTime returns the expression over now() that a literal such as 'today' stands for, or nil.
func relativeTime(c *logical.Const, t table.Type) (logical.Expr, error) {
	word := strings.ToLower(strings.TrimSpace(c.Value.Texts[0]))
	now := &logical.Call{Place: c.Place, Name: "now", DataType: table.Instant.Of()}
	if word == "now" && t.Kind != table.Array {
		return castTo(now, t)
	}
	days, ok := relativeDays[word]
	if !ok || !isTime(t) {
		return nil, nil
	}
	today := &logical.Call{Place: c.Place, Name: "cast", Args: []logical.Expr{now}, DataType: table.Date.Of()}
	shift := &logical.Const{Place: c.Place, Value: table.Vector{Integers: []int64{days}}, DataType: table.Int32.Of()}
	return castTo(&logical.Call{Place: c.Place, Name: "+", Args: []logical.Expr{today, shift}, DataType: table.Date.Of()}, t)
}

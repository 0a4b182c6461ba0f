package legacy

import (
	"encoding/gob"
	"sync"

	"github.com/weirflow/weir/table"
)

// The types in this file are the stored format: gob matches fields by name, and silently skips those that it cannot
// match. Never rename a field. Fields of type any hold a node or an expression.

// registerTypes must precede the first use of gob.
var registerTypes = sync.OnceFunc(func() {
	for name, v := range map[string]any{
		"scan": &scan{}, "values": &values{}, "filter": &filter{}, "project": &project{}, "group": &group{}, "join": &join{},
		"union": &union{}, "sort": &sort{}, "rank": &rank{}, "windows": &windows{}, "sessions": &sessions{}, "over": &over{},
		"sets": &sets{}, "each": &each{}, "temporal": &temporal{}, "watermark": &watermark{}, "leaders": &leaders{},
		"column": &column{}, "const": &constant{}, "call": &call{}, "case": &caseExpr{},
	} {
		gob.RegisterName("weir."+name, v)
	}
})

type saved struct {
	Text  string
	Root  any
	Names []string
}

type place struct{ Line, Column int }

// Nodes.
type (
	scan struct {
		Place place
		Name  string
		Of    []int
		From  *tableName
		Was   []table.Column
	}
	values struct {
		Rows [][]any
		Of   []table.Column
	}
	filter  struct{ Input, If any }
	project struct {
		Input any
		Items []item
	}
	group struct {
		Place      place
		Input      any
		Keys       []item
		Aggregates []*aggregate
	}
	join struct {
		Place               place
		Kind                uint8
		Left, Right         any
		LeftKeys, RightKeys []any
		If                  any
		Now                 bool
	}
	union struct{ Inputs []any }
	sort  struct {
		Place         place
		Input         any
		Keys          []sortKey
		Limit, Offset int64
		Visible       int
	}
	rank struct {
		Place      place
		Input      any
		Name       string
		Partition  []int
		Keys       []sortKey
		Most       int64
		Unnumbered bool
	}
	windows struct {
		Place      place
		Input      any
		Kind       uint8
		Column     int
		Size, Step int64
	}
	sessions struct {
		Place     place
		Input     any
		Partition []int
		Column    int
		Gap       int64
	}
	over struct {
		Place     place
		Input     any
		Partition []int
		Keys      []sortKey
		Functions []*windowed
	}
	sets struct {
		Place place
		Input any
		Keys  []item
		Of    [][]int
	}
	each struct {
		Place    place
		Input    any
		Of       []*series
		Numbered bool
	}
	temporal struct {
		Place               place
		Left, Right         any
		LeftKeys, RightKeys []any
		Times               [2]int
		Outer               bool
	}
	watermark struct {
		Place  place
		Input  any
		Column int
		Delay  int64
	}
	leaders struct {
		Input any
		Keys  []any
		Value any
		Least bool
		Size  int64
		Time  int
	}
)

// Parts of nodes.
type (
	tableName struct {
		Place place
		Name  []string
		Path  string
		Of    []columnDefinition
	}
	columnDefinition struct {
		Place place
		Name  string
		Type  *typeName
	}
	typeName struct {
		Place  place
		Name   string
		Args   []int
		Fields []field
	}
	field struct {
		Name string
		Type *typeName
	}
	item struct {
		Expr any
		Name string
	}
	sortKey struct {
		Column                 int
		Descending, NullsFirst bool
	}
	aggregate struct {
		Place    place
		Name     string
		Arg      any
		Parts    []table.Type
		Distinct bool
		Filter   any
		Keys     []sortKey
		With     *constant
		Of       table.Type
	}
	windowed struct {
		Place     place
		Name      string
		Args      []int
		Aggregate *aggregate
		Frame     frame
		Of        table.Type
	}
	frame struct {
		Kind     string
		From, To edge
	}
	edge struct {
		Open   bool
		Offset int64
		Column int
	}
	series struct {
		Name    string
		Args    []any
		Columns []table.Column
	}
)

// Expressions.
type (
	column struct {
		Place    place
		Index    int
		Name     string
		Of       table.Type
		Optional bool
	}
	constant struct {
		Place place
		Value table.Vector
		Of    table.Type
	}
	call struct {
		Place place
		Name  string
		Args  []any
		Of    table.Type
	}
	caseExpr struct {
		Place place
		When  []when
		Else  any
		Of    table.Type
	}
	when struct{ If, Then any }
)

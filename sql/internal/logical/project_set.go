package logical

import (
	"slices"

	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// ProjectSet gives each row once for each row that some functions give for it, whose columns stand behind the others. Of several functions the shorter
// ones give NULL at their end.
type ProjectSet struct {
	parse.Place
	Input     Node
	Functions []*TableFunction
	// Ordinality adds the number of the row, from 1 on.
	Ordinality bool
}

// TableFunction is a function that gives rows.
type TableFunction struct {
	Name    string
	Args    []Expr
	Columns []table.Column
}

func (s *TableFunction) String() string { return s.Name + "(" + List(s.Args) + ")" }

// Columns are those of the input, and those of the functions.
func (n *ProjectSet) Columns() []table.Column {
	columns := slices.Clone(n.Input.Columns())
	for _, s := range n.Functions {
		columns = append(columns, s.Columns...)
	}
	if n.Ordinality {
		columns = append(columns, table.Column{Name: "ordinality", Type: table.Int64.Of()})
	}
	return columns
}

func (n *ProjectSet) Children() []*Node { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *ProjectSet) Describe() string { return "ProjectSet [" + List(n.Functions) + "]" }

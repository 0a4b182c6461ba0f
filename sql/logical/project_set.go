package logical

import (
	"slices"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// ProjectSet evaluates set-returning functions for each row, and repeats the row with each of their results appended.
// The results of several functions are zipped, and the shorter ones are padded with NULLs.
type ProjectSet struct {
	parse.Place
	Input     Node
	Functions []*TableFunction
	// Ordinality appends the number of each result, counting from 1.
	Ordinality bool
}

// TableFunction is a call of a set-returning function.
type TableFunction struct {
	Name    string
	Args    []Expr
	Columns []table.Column
}

func (s *TableFunction) String() string { return s.Name + "(" + List(s.Args) + ")" }

// Columns returns the input's columns, followed by those of the functions.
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

package lint

import (
	"fmt"
	"go/ast"
	"slices"
)

// genericLimits are the packages whose generic functions are compiled anew in a user's program, for
// each of its types: how many lines these may have together. The figures are what there is, and
// a little more. A package that needs more says so here, where it is seen in review; most new code
// needs none. See operator/doc.go.
//
// operator/batch has the loops and tables of grouping, in which each record is looked up: without types they would
// take as long again.
var genericLimits = map[string]int{
	"flow":             40,
	"flow/codec":       50,
	"flow/keyhash":     50,
	"operator":         1300, // keyed operators look for the entries of many records together
	"operator/async":   585,
	"operator/batch":   1660, // with loops that pass on and merge whole batches
	"operator/join":    685,  // a table's rows are looked up by their keys
	"operator/window":  220,
	"sdk":              655,
	"shuffle":          60,
	"shuffle/local":    0,
	"shuffle/spill":    0,
	"shuffle/wire":     20,
	"sql/exec":         160, // streams of a program as tables, and results as streams
	"sql/exec/base":    55,
	"sql/exec/opgraph": 35,
	"state":            545,
}

// GenericCode refuses packages whose generic functions have grown beyond what genericLimits allows.
func GenericCode(t *Tree) (violations []string) {
	dirs, files := t.packages()
	for _, dir := range dirs {
		limit, limited := genericLimits[dir]
		if !limited {
			continue
		}
		lines := 0
		for _, f := range files[dir] {
			lines += f.genericLines()
		}
		if lines > limit {
			violations = append(violations, fmt.Sprintf("%s: its generic functions have %d lines, more than %d, and programs compile them for each of their types; "+
				"move out of them what depends on no type, see operator/doc.go", dir, lines, limit))
		}
	}
	return violations
}

// genericLines is how many lines the generic functions of the file have.
func (f *File) genericLines() (lines int) {
	for _, d := range f.Syntax.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok && generic(fn) {
			lines += f.positions.Position(fn.End()).Line - f.positions.Position(fn.Pos()).Line + 1
		}
	}
	return lines
}

// generic reports whether a function has type parameters, of its own or of its receiver.
func generic(fn *ast.FuncDecl) bool {
	if fn.Type.TypeParams != nil {
		return true
	}
	return fn.Recv != nil && slices.ContainsFunc(fn.Recv.List, func(r *ast.Field) bool {
		t := r.Type
		if p, ok := t.(*ast.StarExpr); ok {
			t = p.X
		}
		switch t.(type) {
		case *ast.IndexExpr, *ast.IndexListExpr:
			return true
		}
		return false
	})
}

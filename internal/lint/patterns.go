package lint

import (
	"errors"
	"fmt"
	"go/ast"
	"go/token"
	"regexp"
	"strconv"
	"strings"
)

// LazyPatterns refuses calls of lazyregexp.New whose pattern is invalid or not constant. Such a pattern would panic on
// its first use, which no test may reach.
func LazyPatterns(t *Tree) (violations []string) {
	dirs, files := t.packages()
	for _, dir := range dirs {
		constants := map[string]ast.Expr{}
		for _, f := range files[dir] {
			addConstants(constants, f.Syntax)
		}
		for _, f := range files[dir] {
			names := importNames(f)
			if names["lazyregexp"] == "" {
				continue
			}
			for n := range ast.Preorder(f.Syntax) {
				call, ok := n.(*ast.CallExpr)
				if !ok || !strings.HasSuffix(callee(call, names), "/lazyregexp.New") {
					continue
				}
				pattern, err := constantString(call.Args[0], constants)
				if err == nil {
					_, err = regexp.Compile(pattern)
				}
				if err != nil {
					violations = append(violations, fmt.Sprintf("%s: %v", f.at(call), err))
				}
			}
		}
	}
	return violations
}

func addConstants(constants map[string]ast.Expr, f *ast.File) {
	for _, decl := range f.Decls {
		group, ok := decl.(*ast.GenDecl)
		if !ok || group.Tok != token.CONST {
			continue
		}
		for _, spec := range group.Specs {
			constant := spec.(*ast.ValueSpec)
			for i, value := range constant.Values {
				constants[constant.Names[i].Name] = value
			}
		}
	}
}

func constantString(e ast.Expr, constants map[string]ast.Expr) (string, error) {
	switch e := e.(type) {
	case *ast.BasicLit:
		return strconv.Unquote(e.Value)
	case *ast.Ident:
		return constantString(constants[e.Name], constants)
	case *ast.BinaryExpr:
		left, err := constantString(e.X, constants)
		if err != nil {
			return "", err
		}
		right, err := constantString(e.Y, constants)
		return left + right, err
	}
	return "", errors.New("a lazy pattern must consist of literals and constants of its package")
}

package lint

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/token"
	"io"
	"path"
)

// Platforms wants a name that macOS's files of a package use, and Linux's declare, to be declared for macOS too. Releases are made for both,
// and tests compile for one.
func Platforms(t *Tree) (violations []string) {
	dirs, files := t.packages()
	linux, mac := t.platform("linux"), t.platform("darwin")
	for _, dir := range dirs {
		var only []*File // Linux's
		var shared []*File
		for _, f := range files[dir] {
			switch on := mac(f); {
			case on:
				shared = append(shared, f)
			case linux(f):
				only = append(only, f)
			}
		}
		if len(only) == 0 {
			continue
		}
		missing := map[string]bool{}
		for _, f := range only {
			declared(f, func(name string) { missing[name] = true })
		}
		for _, f := range shared {
			declared(f, func(name string) { delete(missing, name) })
		}
		for _, f := range shared {
			own := variables(f)
			names(f.Syntax, func(id *ast.Ident) {
				if missing[id.Name] && !own[id.Name] {
					violations = append(violations, fmt.Sprintf("%s:%d: uses %s, which only Linux's files declare", f.Name, f.positions.Position(id.Pos()).Line, id.Name))
				}
			})
		}
	}
	return violations
}

// platform tells the files that are compiled for a system.
func (t *Tree) platform(system string) func(*File) bool {
	c := build.Default
	c.GOOS = system
	c.GOARCH = "arm64"
	c.CgoEnabled = false
	c.JoinPath = path.Join
	c.OpenFile = func(name string) (io.ReadCloser, error) { return t.root.Open(name) }
	return func(f *File) bool {
		ok, err := c.MatchFile(f.Dir(), path.Base(f.Name))
		return err == nil && ok
	}
}

// declared calls each for the names that a file adds to its package.
func declared(f *File, each func(name string)) {
	for _, d := range f.Syntax.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if d.Recv == nil {
				each(d.Name.Name)
			}
		case *ast.GenDecl:
			for _, s := range d.Specs {
				switch s := s.(type) {
				case *ast.TypeSpec:
					each(s.Name.Name)
				case *ast.ValueSpec:
					for _, n := range s.Names {
						each(n.Name)
					}
				}
			}
		}
	}
}

// variables are the names that a file's functions give to their own.
func variables(f *File) map[string]bool {
	all := map[string]bool{}
	ast.Inspect(f.Syntax, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncType:
			for _, p := range n.Params.List {
				for _, name := range p.Names {
					all[name.Name] = true
				}
			}
		case *ast.AssignStmt:
			for _, x := range n.Lhs {
				if id, ok := x.(*ast.Ident); ok && n.Tok == token.DEFINE {
					all[id.Name] = true
				}
			}
		case *ast.RangeStmt:
			for _, x := range []ast.Expr{n.Key, n.Value} {
				if id, ok := x.(*ast.Ident); ok {
					all[id.Name] = true
				}
			}
		}
		return true
	})
	return all
}

// names calls each for the names below a node that may be those of the package: not fields, methods and what other packages have.
func names(n ast.Node, each func(*ast.Ident)) {
	ast.Inspect(n, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			names(n.X, each)
			return false
		case *ast.Field:
			names(n.Type, each)
			return false
		case *ast.KeyValueExpr:
			if _, field := n.Key.(*ast.Ident); !field {
				names(n.Key, each)
			}
			names(n.Value, each)
			return false
		case *ast.Ident:
			each(n)
		}
		return true
	})
}

package upgrade

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/build"
	"go/format"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Declarations is the API of the package in dir as Go source that compiles: what is exported
// and the types that this needs, without comments, bodies of functions and unexported fields.
// The package's compiled form says which structs can be compared, which such fields decide.
func Declarations(dir string, compiled *types.Package) ([]byte, error) {
	found, err := build.ImportDir(dir, 0)
	if err != nil {
		return nil, err
	}
	p := &declared{
		compiled: compiled, names: map[string]ast.Decl{}, methods: map[string][]*ast.FuncDecl{},
		imports: map[ast.Decl]map[string]string{}, sealed: map[string]bool{}, kept: map[ast.Decl]bool{}, used: map[string]string{},
	}
	for _, name := range found.GoFiles {
		f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		if err := p.add(f); err != nil {
			return nil, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.names)) {
		if ast.IsExported(name) {
			p.keep(name)
		}
	}
	return p.source()
}

// declared is a package on its way to its API.
type declared struct {
	compiled *types.Package
	names    map[string]ast.Decl            // what is declared at the top, each alone but for groups of constants
	methods  map[string][]*ast.FuncDecl     // by receiver
	imports  map[ast.Decl]map[string]string // of the file that declares it: paths by name
	sealed   map[string]bool                // unexported methods of interfaces: they say who implements them

	order []ast.Decl // as in the files
	kept  map[ast.Decl]bool
	used  map[string]string // imports: paths by name
	clash error
}

// add takes the declarations of f apart.
func (p *declared) add(f *ast.File) error {
	imports := map[string]string{}
	for _, i := range f.Imports {
		at, err := strconv.Unquote(i.Path.Value)
		if err != nil {
			return err
		}
		name := importName(at)
		if i.Name != nil {
			name = i.Name.Name
		}
		imports[name] = at
	}
	first := len(p.order)
	for _, d := range f.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			d.Body = nil
			if d.Recv != nil {
				of := receiver(d.Recv.List[0].Type)
				p.methods[of] = append(p.methods[of], d)
			} else if d.Name.Name != "init" {
				p.names[d.Name.Name] = d
			}
			p.order = append(p.order, d)
		case *ast.GenDecl:
			p.group(d)
		}
	}
	for _, d := range p.order[first:] {
		p.imports[d] = imports
	}
	ast.Inspect(f, func(n ast.Node) bool {
		if i, ok := n.(*ast.InterfaceType); ok {
			for _, m := range i.Methods.List {
				for _, name := range m.Names {
					p.sealed[name.Name] = !name.IsExported()
				}
			}
		}
		return true
	})
	return nil
}

// group adds each specification alone; constants stay together, as iota counts them.
func (p *declared) group(d *ast.GenDecl) {
	if d.Tok == token.IMPORT {
		return
	}
	each := []*ast.GenDecl{d}
	if d.Tok != token.CONST {
		each = nil
		for _, s := range d.Specs {
			each = append(each, &ast.GenDecl{Tok: d.Tok, Specs: []ast.Spec{s}})
		}
	}
	for _, one := range each {
		p.order = append(p.order, one)
		for _, s := range one.Specs {
			switch s := s.(type) {
			case *ast.TypeSpec:
				p.names[s.Name.Name] = one
			case *ast.ValueSpec:
				for _, n := range s.Names {
					p.names[n.Name] = one
				}
			}
		}
	}
}

// keep marks what is declared by name, its methods and all that they name.
func (p *declared) keep(name string) {
	d := p.names[name]
	if d == nil || p.kept[d] {
		return
	}
	p.kept[d] = true
	p.follow(d, p.imports[d])
	for _, m := range p.methods[name] {
		if m.Name.IsExported() || p.sealed[m.Name.Name] {
			p.kept[m] = true
			p.follow(m, p.imports[m])
		}
	}
}

// follow keeps what a declaration names, after it has taken out what users can't see.
func (p *declared) follow(n ast.Node, imports map[string]string) {
	ast.Inspect(n, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.TypeSpec:
			if s, ok := n.Type.(*ast.StructType); ok {
				p.hide(n.Name.Name, s)
			}
		case *ast.FuncLit:
			n.Body = &ast.BlockStmt{}
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok && imports[x.Name] != "" {
				p.use(x.Name, imports[x.Name])
				return false
			}
			p.follow(n.X, imports)
			return false
		case *ast.Field:
			p.follow(n.Type, imports)
			return false
		case *ast.Ident:
			p.keep(n.Name)
		}
		return true
	})
}

// use notes an import. One name stands for one path in what is printed.
func (p *declared) use(name, at string) {
	if was := p.used[name]; was != "" && was != at {
		p.clash = fmt.Errorf("%s is %s in one file and %s in another, and the API needs both: give one another name", name, was, at)
	}
	p.used[name] = at
}

// hide takes the unexported fields out of a struct, and leaves one of a kind that can be
// compared if the struct can.
func (p *declared) hide(name string, s *ast.StructType) {
	var fields []*ast.Field
	hidden := false
	for _, f := range s.Fields.List {
		f.Tag = nil
		if len(f.Names) > 0 {
			f.Names = slices.DeleteFunc(f.Names, func(n *ast.Ident) bool { return !n.IsExported() })
			if len(f.Names) == 0 {
				hidden = true
				continue
			}
		}
		fields = append(fields, f)
	}
	if hidden {
		as := "struct{}"
		if o := p.compiled.Scope().Lookup(name); o != nil && !types.Comparable(o.Type()) {
			as = "[0]func()"
		}
		fields = append(fields, &ast.Field{Names: []*ast.Ident{ast.NewIdent("_")}, Type: ast.NewIdent(as)})
	}
	s.Fields.List = fields
}

// source prints what is kept.
func (p *declared) source() ([]byte, error) {
	if p.clash != nil {
		return nil, p.clash
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, "package %s\n\nimport (\n", p.compiled.Name())
	for _, name := range slices.Sorted(maps.Keys(p.used)) {
		if importName(p.used[name]) != name {
			fmt.Fprintf(&b, "%s ", name)
		}
		fmt.Fprintf(&b, "%q\n", p.used[name])
	}
	b.WriteString(")\n\n")
	for _, d := range p.order {
		if !p.kept[d] {
			continue
		}
		if err := format.Node(&b, token.NewFileSet(), d); err != nil {
			return nil, err
		}
		b.WriteString("\n")
	}
	return format.Source(b.Bytes())
}

// receiver is the name of a method's type.
func receiver(t ast.Expr) string {
	switch t := t.(type) {
	case *ast.StarExpr:
		return receiver(t.X)
	case *ast.IndexExpr:
		return receiver(t.X)
	case *ast.IndexListExpr:
		return receiver(t.X)
	case *ast.Ident:
		return t.Name
	}
	return ""
}

// importName is the name that a package has by itself, as far as its path says it.
func importName(at string) string {
	name := path.Base(at)
	if len(name) > 1 && name[0] == 'v' && strings.Trim(name[1:], "0123456789") == "" {
		name = path.Base(path.Dir(at))
	}
	return name
}

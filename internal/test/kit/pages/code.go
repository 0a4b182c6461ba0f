package pages

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/test/kit/compiled"
)

// blocks are Go in a page, seen or not, and the line before each.
var blocks = regexp.MustCompile("(?ms)^(?:```go|<!-- go)\n(.*?)^(?:```|-->)$")

// declares is how a block of declarations begins.
var declares = regexp.MustCompile(`^(//|(func|type|var|const)\b)`)

// File is the Go file that a page's blocks make together, "" if it has none.
func File(page string) string {
	var b strings.Builder
	for _, at := range blocks.FindAllStringSubmatchIndex(page, -1) {
		code := page[at[2]:at[3]]
		if strings.HasPrefix(code, "package ") || strings.Contains(code, "\npackage ") {
			continue
		}
		line := 1 + strings.Count(page[:at[2]], "\n")
		if declares.MatchString(code) {
			fmt.Fprintf(&b, "//line page:%d\n%s\n", line, code)
		} else {
			fmt.Fprintf(&b, "func _() {\n//line page:%d\n%s}\n", line, code)
		}
	}
	if b.Len() == 0 {
		return ""
	}
	return "package page\n" + b.String()
}

// Checker knows the types of packages that pages may use.
type Checker struct {
	fset  *token.FileSet
	names map[string]string // import paths by the names of packages
	types types.Importer
}

// NewChecker makes one for packages: patterns as the go command takes them.
func NewChecker(patterns ...string) (*Checker, error) {
	c := &Checker{fset: token.NewFileSet(), names: map[string]string{}}
	packages, err := compiled.List(c.fset, ".", patterns...)
	if err != nil {
		return nil, err
	}
	c.types = packages
	for _, p := range packages.Asked {
		c.names[path.Base(p)] = p
	}
	return c, nil
}

// Check type-checks what [File] has made of a page.
func (c *Checker) Check(name, code string) error {
	parsed, err := parser.ParseFile(c.fset, "page", code, 0)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	var imports []string
	ast.Inspect(parsed, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok {
			if x, ok := s.X.(*ast.Ident); ok && c.names[x.Name] != "" && parsed.Scope.Lookup(x.Name) == nil {
				imports = append(imports, fmt.Sprintf("import %q", c.names[x.Name]))
			}
		}
		return true
	})
	slices.Sort(imports)
	code = strings.Replace(code, "\n", "\n"+strings.Join(slices.Compact(imports), "\n")+"\n", 1)
	if parsed, err = parser.ParseFile(c.fset, "page", code, 0); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	var all []error
	conf := types.Config{Importer: c.types, Error: func(err error) {
		// A page may show a variable and not use it.
		if e, ok := errors.AsType[types.Error](err); !ok || !e.Soft {
			all = append(all, fmt.Errorf("%s: %w", name, err))
		}
	}}
	_, _ = conf.Check("page", c.fset, []*ast.File{parsed}, nil) // conf.Error has heard all
	return errors.Join(all...)
}

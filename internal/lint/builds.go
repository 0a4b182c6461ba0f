package lint

import (
	"fmt"
	"go/ast"
	"io/fs"
	"slices"
	"strings"
)

const programPackage = "internal/test/program"

// goCommands are the subcommands that read sources.
var goCommands = []string{"build", "install", "list", "run", "test", "vet"}

// Builds rejects tests that could pass from Go's test cache after a program that they build has changed. Such tests
// must use internal/test/program, which adds the sources to the cache key.
func Builds(t *Tree) (violations []string) {
	for _, f := range t.Files {
		if !f.Test && !within(f.Dir(), "internal/test") || f.Dir() == programPackage {
			continue
		}
		names := importNames(f)
		for _, decl := range f.Syntax.Decls {
			function, _ := decl.(*ast.FuncDecl)
			early := function != nil && (function.Name.Name == "TestMain" || function.Name.Name == "init")
			for n := range ast.Preorder(decl) {
				call, ok := n.(*ast.CallExpr)
				if !ok {
					continue
				}
				switch name := callee(call, names); {
				case early && strings.HasPrefix(name, Module+"/"+programPackage+"."):
					violations = append(violations, fmt.Sprintf("%s: builds before the tests start, when Go does not record the sources; build in a test", f.at(call)))
				case runsGo(call, name):
					violations = append(violations, fmt.Sprintf("%s: runs the go command, whose inputs the test cache does not see; use %s", f.at(call), programPackage))
				}
			}
		}
	}
	return violations
}

// Suites rejects a package with integration tests that no suite of .ci/suites runs.
func Suites(t *Tree) (violations []string) {
	table, _ := fs.ReadFile(t.root, ".ci/suites") // Without the file, no package is listed.
	var listed []string
	for line := range strings.Lines(string(table)) {
		if suite, _, _ := strings.Cut(line, "|"); len(strings.Fields(suite)) > 2 && line[0] != '#' {
			listed = append(listed, strings.Fields(suite)[2:]...)
		}
	}
	for _, f := range t.Files {
		if !f.Test || len(f.Syntax.Comments) == 0 || slices.Contains(listed, f.Dir()) {
			continue
		}
		if first := f.Syntax.Comments[0].List[0].Text; strings.HasPrefix(first, "//go:build") && strings.Contains(first, "integration") {
			violations = append(violations, fmt.Sprintf("%s: nothing runs its integration tests; add %s to .ci/suites", f.Name, f.Dir()))
		}
	}
	return violations
}

// runsGo reports whether a call starts the go command: directly, or through a helper that receives its words.
func runsGo(call *ast.CallExpr, name string) bool {
	var words []string
	for _, arg := range call.Args {
		if literal, ok := arg.(*ast.BasicLit); ok {
			words = append(words, strings.Fields(strings.Trim(literal.Value, "\"`"))...)
		}
	}
	at := slices.Index(words, "go")
	if at < 0 || strings.HasPrefix(name, "os/exec.Command") {
		return at >= 0
	}
	literal := func(e ast.Expr) bool {
		l, ok := e.(*ast.BasicLit)
		return ok && l.Value == `"go"`
	}
	return slices.ContainsFunc(call.Args, literal) && at+1 < len(words) && slices.Contains(goCommands, words[at+1])
}

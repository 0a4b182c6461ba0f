package pages

import (
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../../../.."

// manual are the pages that users read, by their paths.
func manual(t *testing.T) []string {
	t.Helper()
	files := []string{filepath.Join(root, "README.md"), filepath.Join(root, "ARCHITECTURE.md"), filepath.Join(root, "CONTRIBUTING.md")}
	err := filepath.WalkDir(filepath.Join(root, "docs"), func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".md") {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestCode(t *testing.T) {
	module := "github.com/weirflow/weir/"
	c, err := NewChecker("context", "cmp", "crypto/tls", "errors", "flag", "fmt", "io", "os", "path/filepath", "slices", "strings", "sync", "testing", "testing/synctest", "time",
		module+"api", module+"api/client", module+"sdk", module+"sdk/run", module+"sdk/sdktest", module+"sdk/sql", module+"operator", module+"flow", module+"table", module+"connector/...")
	if err != nil {
		t.Fatal(err)
	}
	checked := 0
	for _, file := range manual(t) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		code := File(string(text))
		if code == "" {
			continue
		}
		checked++
		if err := c.Check(file, code); err != nil {
			t.Error(err)
		}
	}
	if checked < 3 {
		t.Errorf("%d pages have code", checked)
	}
	if err := c.Check("a page", File("```go\nsdk.NoSuchThing()\n```\n")); err == nil {
		t.Error("a function that is not there passes")
	}
}

func TestLinks(t *testing.T) {
	for _, file := range manual(t) {
		dead, err := Dead(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range dead {
			t.Error(d)
		}
	}
}

func TestDead(t *testing.T) {
	file := filepath.Join(t.TempDir(), "a.md")
	page := "# A `b` page, here\n[ok](a.md#a-b-page-here) [ok](#a-b-page-here) [no](b.md) [no](#elsewhere)\n```\n[code](c.md)\n```\n"
	if err := os.WriteFile(file, []byte(page), 0o600); err != nil {
		t.Fatal(err)
	}
	dead, err := Dead(file)
	if err != nil || len(dead) != 2 {
		t.Errorf("got %q, %v", dead, err)
	}
}

// TestClicks wants each page of the manual within two clicks of the README. Two of them are made from the code, the
// command line with its flags and the configuration with its keys; what the others have to name, the tests below say.
func TestClicks(t *testing.T) {
	near, err := Near(filepath.Join(root, "README.md"), 2)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range manual(t) {
		if !slices.Contains(near, file) {
			t.Errorf("%s is more than two clicks from the README", file)
		}
	}
}

// TestFunctions wants each function of package sdk in the page that says what it is for, and in the package's own index.
func TestFunctions(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "docs/guide/sdk.md"))
	if err != nil {
		t.Fatal(err)
	}
	sdk := docOf(t, filepath.Join(root, "sdk"))
	names := functions(sdk)
	if len(names) < 80 {
		t.Fatalf("found %d functions", len(names))
	}
	for _, name := range names {
		if !strings.Contains(string(page), "`"+name+"`") {
			t.Errorf("docs/guide/sdk.md does not say what sdk.%s is for", name)
		}
		if !strings.Contains(sdk.Doc, "["+name+"]") {
			t.Errorf("the package comment of sdk (sdk/doc.go) lacks [%s] in its index", name)
		}
	}
}

// TestOptions wants each function of the connectors, which most of their options are, in a page of the guide, by its
// name as code.
func TestOptions(t *testing.T) {
	var guide strings.Builder
	pages, err := filepath.Glob(filepath.Join(root, "docs/guide/*.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range pages {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		guide.Write(text)
	}
	connectors, err := os.ReadDir(filepath.Join(root, "connector"))
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	folders := []string{"connector"}
	for _, dir := range connectors {
		if dir.IsDir() {
			folders = append(folders, filepath.Join("connector", dir.Name()))
		}
	}
	for _, dir := range folders {
		connector := filepath.Base(dir)
		for _, name := range functions(docOf(t, filepath.Join(root, dir))) {
			found++
			if !regexp.MustCompile("`(" + connector + `\.)?` + name + "[`(]|\\b" + connector + `\.` + name + `\b`).MatchString(guide.String()) {
				t.Errorf("no page of docs/guide names %s.%s", connector, name)
			}
		}
	}
	if found < 80 {
		t.Errorf("the connectors have %d functions", found)
	}
}

// TestInterfaces wants each interface that operators and connectors may have besides in the package comment of operator,
// which says when it is asked, and those of connectors in the page on writing one, too.
func TestInterfaces(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "docs/guide/writing-connectors.md"))
	if err != nil {
		t.Fatal(err)
	}
	optional := regexp.MustCompile(`^\w+ is implemented by (readers|enumerators|writers|committers)?`)
	operator, found := docOf(t, filepath.Join(root, "operator")), 0
	for _, typ := range operator.Types {
		m := optional.FindStringSubmatch(typ.Doc)
		if m == nil {
			continue
		}
		found++
		if !strings.Contains(operator.Doc, "["+typ.Name+"]") {
			t.Errorf("the package comment of operator does not say when %s is asked", typ.Name)
		}
		if m[1] != "" && !strings.Contains(string(page), "| `"+typ.Name+"` |") {
			t.Errorf("docs/guide/writing-connectors.md does not say when operator.%s is asked", typ.Name)
		}
	}
	if found < 20 {
		t.Errorf("found %d interfaces", found)
	}
}

// functions are those that a package exports, without methods.
func functions(p *doc.Package) (names []string) {
	for _, f := range p.Funcs {
		names = append(names, f.Name)
	}
	for _, typ := range p.Types {
		for _, f := range typ.Funcs {
			names = append(names, f.Name)
		}
	}
	return names
}

// docOf is what a package exports.
func docOf(t *testing.T, dir string) *doc.Package {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	fset := token.NewFileSet()
	var files []*ast.File
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), ".go") || strings.HasSuffix(e.Name(), "_test.go") {
			continue
		}
		f, err := parser.ParseFile(fset, filepath.Join(dir, e.Name()), nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	p, err := doc.NewFromFiles(fset, files, filepath.Base(dir))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

package pages

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// operation is what the document of the HTTP API says of a method and path.
type operation struct {
	Summary, Description string
	Parameters           []struct{ Name, In string }
	Responses            map[string]struct{ Content map[string]any }
}

var role = regexp.MustCompile(`the role (\w+)`)

// TestHTTP writes the routes of web/openapi.yaml into the page on the HTTP API.
func TestHTTP(t *testing.T) {
	const begin, end = "<!-- routes: made by WEIR_UPDATE=1 go test ./internal/test/kit/pages -run TestHTTP -->\n", "<!-- end of routes -->"
	GeneratedPart(t, filepath.Join(root, "docs/guide/http-api.md"), begin, end, routes(t))
}

// routes is a table.
func routes(t *testing.T) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(root, "web/openapi.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var document struct{ Paths yaml.Node }
	if err := yaml.Unmarshal(data, &document); err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	b.WriteString("\n| route | role | what | query |\n| --- | --- | --- | --- |\n")
	n := 0
	for i := 0; i < len(document.Paths.Content); i += 2 {
		path, methods := document.Paths.Content[i].Value, document.Paths.Content[i+1]
		for j := 0; j < len(methods.Content); j += 2 {
			var o operation
			if err := methods.Content[j+1].Decode(&o); err != nil {
				t.Fatalf("%s: %v", path, err)
			}
			what, who := o.Summary, ""
			if m := role.FindStringSubmatch(o.Description); m != nil {
				who = m[1]
			}
			if _, stream := o.Responses["200"].Content["application/x-ndjson"]; stream {
				what += "; a stream"
			}
			var query []string
			for _, p := range o.Parameters {
				if p.In == "query" {
					query = append(query, "`"+p.Name+"`")
				}
			}
			fmt.Fprintf(&b, "| `%s %s` | %s | %s | %s |\n", strings.ToUpper(methods.Content[j].Value), path, cmp.Or(who, "-"), what, strings.Join(query, " "))
			n++
		}
	}
	if n < 30 {
		t.Fatalf("the document has %d routes", n)
	}
	return b.String() + "\n"
}

package web

import (
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/weirflow/weir/internal/test/kit/released"
)

// TestReleased holds the routes, their parameters and the fields of what goes through them
// against those of the release. The document is what routes and types say: see TestOpenAPI.
func TestReleased(t *testing.T) {
	var tree struct {
		Paths map[string]map[string]struct {
			Parameters []struct{ Name, In string }
		}
		Components struct {
			Schemas map[string]struct{ Properties map[string]field }
		}
	}
	if err := yaml.Unmarshal(document, &tree); err != nil {
		t.Fatal(err)
	}
	var now []string
	for path, methods := range tree.Paths {
		for method, m := range methods {
			route := strings.ToUpper(method) + " " + path
			now = append(now, route)
			for _, p := range m.Parameters {
				now = append(now, fmt.Sprintf("%s %s %s", route, p.In, p.Name))
			}
		}
	}
	for name, s := range tree.Components.Schemas {
		for property, f := range s.Properties {
			now = append(now, fmt.Sprintf("%s.%s %s", name, property, f))
		}
	}
	released.Keep(t, "testdata/released.txt", now)
}

// field is a property's type.
type field struct {
	Type  string
	Ref   string `yaml:"$ref"`
	Items *field
	Each  *field `yaml:"additionalProperties"`
}

func (f field) String() string {
	switch {
	case f.Ref != "":
		return f.Ref[strings.LastIndex(f.Ref, "/")+1:]
	case f.Items != nil:
		return "array of " + f.Items.String()
	case f.Each != nil:
		return "map of " + f.Each.String()
	}
	return f.Type
}

package web

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/inspect"
	"github.com/weirflow/weir/web/token"
)

func TestCatalogIsRedacted(t *testing.T) {
	catalog := api.Catalog{Databases: []api.Database{{Error: "private", Objects: []api.DatabaseObject{{Name: "v", Error: "private", Definition: "private"}}}}}
	for _, c := range []struct {
		role token.Role
		want int
	}{{token.Read, 0}, {token.Data, 3}} {
		text, err := json.Marshal((&call{who: token.Entry{Role: c.role}}).redact(catalog))
		if err != nil || strings.Count(string(text), "private") != c.want {
			t.Errorf("the role %s sees %s, %v", c.role, text, err)
		}
	}
}

func TestObjectIsRedacted(t *testing.T) {
	object := inspect.Object{Columns: []inspect.Column{{Name: "private"}}, Operators: []inspect.Operator{{Name: "Filter", Arguments: "private"}}}
	for role, want := range map[token.Role]int{token.Read: 0, token.Data: 2} {
		text, err := json.Marshal((&call{who: token.Entry{Role: role}}).redact(object))
		if err != nil || strings.Count(string(text), "private") != want {
			t.Errorf("the role %s sees %s, %v", role, text, err)
		}
	}
}

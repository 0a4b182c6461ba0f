package pgcatalog

import (
	"os"
	"regexp"
	"testing"
)

// TestManualListsFunctions checks that each system function has a row with a signature and a description.
func TestManualListsFunctions(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/sql-catalog.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, group := range []map[string]function{sessionFunctions, objectFunctions, identifierFunctions} {
		for name := range group {
			if !regexp.MustCompile("(?m)^\\| [^|]*`" + name + `\b[^|]*\| \w`).Match(page) {
				t.Errorf("docs/reference/sql-catalog.md has no row for %s", name)
			}
		}
	}
}

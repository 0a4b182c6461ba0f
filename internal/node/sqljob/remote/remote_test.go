package remote

import (
	"strings"
	"testing"
)

func TestStatementLength(t *testing.T) {
	for _, first := range []string{
		"SELECT 1;", "SELECT ';', \"a;b\" /* ; */ -- it's;\n;", "SELECT $$a; b;$$;", "SELECT '" + strings.Repeat(";", 1e6) + "';",
	} {
		if got := statementLength(first + "\nSELECT 2;"); got != len(first) {
			t.Errorf("%.50s: got %d, want %d", first, got, len(first))
		}
	}
}

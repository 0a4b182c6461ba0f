package exec

import (
	"testing"

	"github.com/weirflow/weir/table"
)

// A job of version 1 did not store the columns and the key of its target, so a change is detected in its state.
func TestHasKey(t *testing.T) {
	k, n := table.Column{Name: "k", Type: table.Text.Of()}, table.Column{Name: "n", Type: table.Int64.Of()}
	const row, key = "\x01\x01a\x01\x0a", "\x01\x01\x01a\x01\x0a" // ('a', 5), by (k, n)
	for name, c := range map[string]struct {
		columns []table.Column
		key     []string
	}{
		"unchanged":     {[]table.Column{k, n}, []string{"k", "n"}},
		"reordered key": {[]table.Column{k, n}, []string{"n", "k"}},
		"shorter key":   {[]table.Column{k, n}, []string{"k"}},
		"added column":  {[]table.Column{k, {Name: "s", Type: table.Text.Of()}, n}, []string{"k", "n"}},
	} {
		if got := hasKey(row, c.columns, c.key, key); got != (name == "unchanged") {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

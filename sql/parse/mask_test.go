package parse

import (
	"strings"
	"testing"
)

func TestMasked(t *testing.T) {
	sensitive := func(s string) bool { return strings.Contains(s, "password") }
	clean := func(s string) string { return strings.ReplaceAll(s, ":hunter2@", ":***@") }
	for _, c := range []struct {
		text      string
		truncated bool
		want      string
	}{
		{"CREATE SECRET s AS $$hunter2$$; SELECT 'a' -- b", false, "CREATE SECRET s AS '***'; SELECT 'a' -- b"},
		{"explain Alter source s set ('k' = E'hunter2')", false, "explain Alter source s set ('***' = '***')"},
		{"select * from f('x://u:hunter2@h', password => 'hunter2')", false, "select * from f('x://u:***@h', password => '***')"},
		{"select * from t /*+ OPTIONS('k' = 'hunter2') */ limit 1", false, "select * from t /* *** */ limit 1"},
		{"select 1 -- password hunter2", false, "select 1 /* *** */ "},
		{"select 'x://u:hunter2", true, "select…"},
		{"select 1 -- x://u:hunter2", true, "select 1…"},
		{"select \xc3", true, "select…"},
	} {
		if got := Masked(c.text, c.truncated, sensitive, clean); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.text, got, c.want)
		}
	}
}

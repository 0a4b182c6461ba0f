package replica

import "testing"

func TestPatterns(t *testing.T) {
	for _, c := range []struct {
		pattern string
		name    Name
		want    bool
	}{
		{"orders", Name{"public", "orders"}, true}, {"orders", Name{"sales", "orders"}, false}, {"orders", Name{"public", "Orders"}, false},
		{"*", Name{"sales", "orders"}, false}, {"*.o?ders", Name{"sales", "orders"}, true}, {"order*", Name{"public", "order\nlines"}, true},
		{`"a.b"`, Name{"public", "a.b"}, true}, {`"a*"`, Name{"public", "ab"}, false}, {"a+", Name{"public", "aa"}, false},
		{"*", Name{"public", "weir_epochs"}, false}, {"*", Name{"public", SignalTable}, false}, {"*", Name{"public", stagingPrefix + "1"}, false},
	} {
		if got := testJob(t, Options{Tables: []string{c.pattern}}).Selects(c.name); got != c.want {
			t.Errorf("%s and %s: got %v", c.pattern, c.name, got)
		}
	}
	for _, invalid := range []string{"", "a.b.c", "a.", `"a`} {
		if _, err := parsePattern(invalid, "public"); err == nil {
			t.Errorf("%q was accepted", invalid)
		}
	}
}

// TestPatternOf checks the patterns that error messages suggest.
func TestPatternOf(t *testing.T) {
	for _, name := range []string{"plain", "a.b", "a*", `say "hi"`, `"`, "a,b", " a ", "größe?"} {
		n := Name{name, name}
		list := SplitPatterns("other, " + patternOf(n))
		p, err := parsePatterns(list, "public")
		if err != nil || len(list) != 2 || !p.match(n) || p.match(Name{name, name + "x"}) {
			t.Errorf("%q has the pattern %s: %v", name, patternOf(n), err)
		}
	}
}

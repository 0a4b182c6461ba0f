package function

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
)

// TestRequiredLiteral wants the matches of package regexp, of random expressions in random texts.
func TestRequiredLiteral(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	some := func(n int, parts ...string) (s string) {
		for range n {
			s += parts[r.IntN(len(parts))]
		}
		return s
	}
	needles := 0
	for range 2000 {
		re := regexp.MustCompile(some(1+r.IntN(4), "(&|^)", "^", "$", `\b`, `\B`, "ab", "äb", "[^&]", "([^&]*)", "a?", "(?i:AB)", ".", "(a|bä)", "(?m:^)", "b{2}"))
		n := requiredLiteralOf(re)
		if n.text != "" {
			needles++
		}
		for range 30 {
			s := some(r.IntN(24), "a", "b", "ä", "&", "\n", "ab", "\xff", "\x80")
			rest, got := n.find(s)
			for i := range got {
				if got[i] >= 0 {
					got[i] += len(s) - len(rest)
				}
			}
			if want := re.FindStringSubmatchIndex(s); !slices.Equal(got, want) {
				t.Fatalf("%q in %q: %v, want %v", re, s, got, want)
			}
		}
	}
	if needles < 200 {
		t.Errorf("%d expressions have a needle", needles)
	}
}

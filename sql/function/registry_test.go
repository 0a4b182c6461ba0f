package function

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/table"
)

// TestRegistry checks that each entry is complete: a scalar function can be typed, and has one implementation.
func TestRegistry(t *testing.T) {
	evaluatedElsewhere := []string{"and", "or", "in", "is null", "is distinct from", "is not distinct from", "coalesce", "nullif",
		"=", "<>", "<", "<=", ">", ">="}
	for name, f := range registry() {
		if f.Class != Scalar && f.Class != Operator {
			continue
		}
		replaced := f.Typing == Special || f.Typing == Clock || f.CallName != "" || slices.Contains(evaluatedElsewhere, name)
		if f.Kernel != nil && f.New != nil || f.Kernel == nil && f.New == nil && !replaced {
			t.Errorf("%s must have either Kernel or New", name)
		}
		if f.Class == Scalar && f.Typing != Variadic && f.Typing != Special && f.Signatures == "" {
			t.Errorf("%s has no signature", name)
		}
		if strings.Contains(f.Signatures, "timestamptz") && f.Zone == nil {
			t.Errorf("%s does not say how it receives the session's time zone", name)
		}
		if f.Revision.Affects != nil && f.New == nil {
			t.Errorf("%s has a revision, which needs New", name)
		}
		if f.CallName != "" && Named(f.CallName) == nil {
			t.Errorf("%s becomes the unknown function %s", name, f.CallName)
		}
	}
	if names := Names(); len(names) < 200 || slices.Contains(names, "cast") || !slices.Contains(names, "substr") {
		t.Errorf("the names are %v", names)
	}
}

// TestKernelsOverwrite checks that a result does not depend on what its vector held before, since programs reuse it.
func TestKernelsOverwrite(t *testing.T) {
	for _, encoding := range []string{"hex", "base64", "escape"} {
		args := []*table.Vector{{Texts: []string{strings.Repeat("ab", 50)}}, {Texts: []string{encoding}}}
		fresh, used := &table.Vector{Texts: []string{""}}, &table.Vector{Texts: []string{"stale"}}
		for _, to := range []*table.Vector{fresh, used} {
			if err := Named("encode").Kernel(args, to, 0); err != nil {
				t.Fatal(err)
			}
		}
		if fresh.Texts[0] == "" || used.Texts[0] != fresh.Texts[0] {
			t.Errorf("encode as %s gives %q in a used vector, and %q in a new one", encoding, used.Texts[0], fresh.Texts[0])
		}
	}
}

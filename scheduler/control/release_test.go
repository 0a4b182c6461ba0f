package control

import (
	"cmp"
	"testing"
)

func TestCompareReleases(t *testing.T) {
	ascending := []string{"(devel)", "0.0.0-20260101000000-ffff", "0.0.0-20260201000000-aaaa+dirty", "0.9.0", "0.10.0-rc.1", "0.10.0", "devel"}
	for i, a := range ascending {
		for j, b := range ascending {
			if got := CompareReleases(a, b); got != cmp.Compare(i, j) {
				t.Errorf("CompareReleases(%q, %q) = %d", a, b, got)
			}
		}
	}
}

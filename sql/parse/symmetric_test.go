package parse

import (
	"strings"
	"testing"
)

// BETWEEN SYMMETRIC repeats its bounds, so their operators count twice.
func TestNestedSymmetricBounds(t *testing.T) {
	nested := func(levels int) string {
		return "SELECT " + strings.Repeat("(x BETWEEN SYMMETRIC ", levels) + "x" + strings.Repeat(" AND y)", levels)
	}
	if _, err := Parse(nested(5)); err != nil {
		t.Error(err)
	}
	if _, err := Parse(nested(30)); err == nil || !strings.Contains(err.Error(), "operators") {
		t.Errorf("the error is %v, want one about the number of operators", err)
	}
}

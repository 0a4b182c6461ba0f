package session

import (
	"fmt"
	"strings"
	"testing"
)

// Forms that repeat an operand double in size at each level of nesting.
func TestRepeatedOperands(t *testing.T) {
	for _, form := range []string{
		"(%s BETWEEN 0 AND 1)::int",
		"(%s BETWEEN SYMMETRIC 1 AND 0)::int",
		"CASE %s WHEN 0 THEN 0 WHEN 1 THEN 1 END",
		"((%s, x) IN ((1, 1), (3, 4)))::int",
		"(%s > ALL (SELECT 0))::int",
	} {
		nested := func(levels int) string {
			e := "x"
			for range levels {
				e = fmt.Sprintf(form, e)
			}
			return "SELECT " + e + " FROM generate_series(1, 1) g (x)"
		}
		if got := explained(t, &Session{}, nested(3)); got != "1" {
			t.Errorf("%s: got %s, want 1", nested(3), got)
		}
		if _, err := ask(t, nested(30), Session{}); err == nil || !strings.Contains(err.Error(), "has more than") {
			t.Errorf("%s, nested 30 times: the error is %v, want one about its size", form, err)
		}
	}
}

func TestLongUnion(t *testing.T) {
	branches := make([]string, 1000)
	for i := range branches {
		branches[i] = fmt.Sprintf("SELECT %d, NULL", i/2)
	}
	branches[1] = "SELECT x, 1.5 FROM generate_series(1000, 1001) g (x)"
	for operator, want := range map[string]string{" UNION ALL ": "1001 251501 3.0", " UNION ": "502 126751 3.0"} {
		query := "SELECT concat_ws(' ', count(*), sum(a), sum(b)) FROM (" + strings.Join(branches, operator) + ") u (a, b)"
		if got := explained(t, &Session{}, query); got != want {
			t.Errorf("%s: got %s, want %s", operator, got, want)
		}
	}
}

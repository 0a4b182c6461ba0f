package commitgroup

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestWriteOrder(t *testing.T) {
	for want, references := range map[string][]Reference{
		"+0 -0 +1 -1 +2 -2": nil,
		"+2 +1 +0 -0 -1 -2": {{Child: 0, Parent: 1}, {Child: 1, Parent: 2}},
		"+1 +0 +2 -2 -0 -1": {{Child: 1, Parent: 0, Deferrable: true}, {Child: 0, Parent: 1}},
		"+1 +2 +0 -0 -2 -1": {{Child: 0, Parent: 2}, {Child: 2, Parent: 1}, {Child: 1, Parent: 2}},
	} {
		var steps []string
		err := Write(3, references, func(t Turn) (err error) {
			steps = append(steps, fmt.Sprint("+", t.Index))
			if t.Referenced {
				err = t.Rest()
			}
			steps = append(steps, fmt.Sprint("-", t.Index))
			return err
		})
		if got := strings.Join(steps, " "); got != want || err != nil {
			t.Errorf("%v: got %s and %v, want %s", references, got, err, want)
		}
	}
}

func TestErrorOfChildIsNotTheParents(t *testing.T) {
	rejected := errors.New("rejected")
	err := Write(2, []Reference{{Child: 0, Parent: 1}}, func(t Turn) error {
		if t.Referenced {
			return fmt.Errorf("writing the parent: %w", t.Rest())
		}
		return rejected
	})
	if e, ok := errors.AsType[*Error](err); !ok || e.Index != 0 || err.Error() != "rejected" {
		t.Errorf("got %#v", err)
	}
}

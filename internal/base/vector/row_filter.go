package vector

import (
	"reflect"

	"github.com/weirflow/weir/table"
)

// borrowingFilter is a row filter that accepts lent chunks.
type borrowingFilter table.RowFilter

func (f borrowingFilter) apply(c *table.Chunk) ([]int32, error) { return f(c) }

// Borrowing marks a row filter that accepts lent chunks; see [Shield].
func Borrowing(f table.RowFilter) table.RowFilter { return borrowingFilter(f).apply }

// Shield returns a row filter that accepts lent chunks. It passes copies to f, unless that is a result of [Borrowing].
//
// A user's connector may wrap or replace the engine's filters before it passes them to a built-in table. A flag in the
// predicate would survive that, so the mark is the code of the function itself.
func Shield(f table.RowFilter) table.RowFilter {
	if reflect.ValueOf(f).Pointer() == reflect.ValueOf(Borrowing(nil)).Pointer() {
		return f
	}
	var positions []int32
	return func(c *table.Chunk) ([]int32, error) {
		if !c.Lent {
			return f(c)
		}
		passed, err := f(new(Own(c)))
		if err != nil || c.Chosen == nil {
			return passed, err
		}
		return lookUp(&positions, c.Chosen, passed, nil), nil
	}
}

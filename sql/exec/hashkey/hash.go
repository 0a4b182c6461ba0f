package hashkey

import (
	"hash/maphash"

	"github.com/weirflow/weir/table"
)

var seed = maphash.MakeSeed()

// HashString hashes one string.
func HashString(s string) uint64 {
	if len(s) == 1 { // a flag
		return uint64(s[0])
	}
	return maphash.String(seed, s)
}

// Equal compares row i of a with row j of b. NULL equals NULL.
func (h *Hasher) Equal(a []*table.Vector, i int, b []*table.Vector, j int) bool {
	for k, x := range a {
		switch y := b[k]; {
		case x.Null(i) || y.Null(j):
			if x.Null(i) != y.Null(j) {
				return false
			}
		case h.types[k].Kind.Store() == table.InIntegers:
			if x.Integers[i] != y.Integers[j] {
				return false
			}
		case h.types[k].Kind == table.Text:
			if x.Texts[i] != y.Texts[j] {
				return false
			}
		case h.orders[k](x, i, y, j) != 0:
			return false
		}
	}
	return true
}

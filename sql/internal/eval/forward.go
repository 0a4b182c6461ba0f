package eval

import (
	"github.com/weirflow/weir/sql/internal/function"
	"github.com/weirflow/weir/table"
)

// Names that have moved to package function.
type (
	Comparator = function.Comparator
	Patterns   = function.Patterns
)

var (
	ComparatorOf, GroupsOf, Split, SplitBy, SetJSON = function.ComparatorOf, function.GroupsOf, function.Split, function.SplitBy, function.SetJSON
	IntegerOf, NumberOf, NumberLoop, MaxOf, Fits    = function.IntegerOf, function.NumberOf, function.NumberLoop, function.MaxOf, function.Fits
	LikeParts, MatchesLike, ErrTime                 = function.LikeParts, function.MatchesLike, function.ErrTime
)

func FloorDiv(n, by int64) int64 { return function.FloorDiv(n, by) }
func Bit(is bool) int            { return function.Bit(is) }
func Copy(s table.Store, to *table.Vector, i int, from *table.Vector, j int) {
	function.Copy(s, to, i, from, j)
}

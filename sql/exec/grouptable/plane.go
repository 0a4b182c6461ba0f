package grouptable

import "github.com/weirflow/weir/internal/base/kernel"

// plane has one integer for each row of a column. If words is empty, all rows have the value constant.
type plane struct {
	words    []int64
	constant int64
}

// extend adds n undefined elements to *s, and returns them. It doubles the capacity, which append does only for short
// slices.
func extend[T any](s *[]T, n int) []T {
	have := len(*s)
	if have+n > cap(*s) {
		*s = append(make([]T, 0, max(have+n, 2*cap(*s))), *s...)
	}
	*s = (*s)[:have+n]
	return (*s)[have:]
}

// resize replaces the elements of *s by n undefined ones, and returns them.
func resize[T any](s *[]T, n int) []T {
	*s = (*s)[:0]
	return extend(s, n)
}

func fill[T any](s []T, value T) {
	for i := range s {
		s[i] = value
	}
}

// gather sets to[k] to from[rows[k]]. The rows are ascending, and there is at least one.
func gather[T any](to, from []T, rows []int32) {
	if int(rows[len(rows)-1]-rows[0]) == len(rows)-1 {
		copy(to, from[rows[0]:][:len(rows)])
		return
	}
	lookUp(to, from, rows)
}

// lookUp sets to[k] to from[indexes[k]].
func lookUp[T any](to, from []T, indexes []int32) {
	to = to[:len(indexes)]
	for k, i := range indexes {
		to[k] = from[i]
	}
}

func bit(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

func (p *plane) isConstant() bool { return len(p.words) == 0 }
func (p *plane) isZero() bool     { return p.isConstant() && p.constant == 0 }

func (p *plane) at(i int) int64 {
	if p.isConstant() {
		return p.constant
	}
	return p.words[i]
}

// extend adds n undefined rows to the have rows of the plane, and returns them.
func (p *plane) extend(have, n int) []int64 {
	if p.isConstant() {
		fill(extend(&p.words, have), p.constant)
	}
	return extend(&p.words, n)
}

// repeat adds n rows with one value to the have rows of the plane.
func (p *plane) repeat(have, n int, value int64) {
	if have == 0 {
		p.constant = value
	} else if !p.isConstant() || p.constant != value {
		fill(p.extend(have, n), value)
	}
}

func (p *plane) bounds() (least, greatest int64) {
	if p.isConstant() {
		return p.constant, p.constant
	}
	return kernel.MinMax(p.words)
}

// matches reports whether each row k of probe equals row ids[k] of p.
func (p *plane) matches(probe *plane, ids []int32) bool {
	var difference int64
	switch {
	case p.isConstant():
		least, greatest := probe.bounds()
		return least == p.constant && greatest == p.constant
	case probe.isConstant():
		for _, id := range ids {
			difference |= p.words[id] ^ probe.constant
		}
	default:
		stored := p.words
		for k, word := range probe.words[:len(ids)] {
			difference |= stored[ids[k]] ^ word
		}
	}
	return difference == 0
}

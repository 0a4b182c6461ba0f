package layout

import (
	"reflect"
	"testing"
)

//go:noinline
func seesHeader(l *Type, depth int) bool {
	if depth > 0 {
		return seesHeader(l, depth-1)
	}
	var s Slice
	v := l.of(&s)
	s.Len, s.Cap = 7, 7
	return v.Len() == 7
}

// At some depths the stack moves while a hidden pointer to it is in use.
func TestNoEscapeSurvivesStackGrowth(t *testing.T) {
	l, result := &Type{slice: reflect.SliceOf(reflect.TypeFor[struct{ p, q *int }]())}, make(chan bool)
	for depth := range 2000 {
		go func() { result <- seesHeader(l, depth) }()
		if !<-result {
			t.Fatalf("at depth %d, the pointer refers to the old stack", depth)
		}
	}
}

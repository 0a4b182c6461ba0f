package lint

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestLazyPatterns(t *testing.T) {
	tree, err := Read(fstest.MapFS{
		"go.mod": {Data: []byte("module example.com/m\n")},
		"flow/a.go": {Data: []byte(`package flow
import "example.com/m/lazyregexp"
const open = "("
var valid, invalid, unknown = lazyregexp.New(open + "a)"), lazyregexp.New(open + "a"), lazyregexp.New(variable)
`)},
	})
	if err != nil {
		t.Fatal(err)
	}
	got := LazyPatterns(tree)
	if len(got) != 2 || !strings.Contains(got[0], "missing closing )") || !strings.Contains(got[1], "literals and constants") {
		t.Errorf("got %q", got)
	}
}

package session

import (
	"reflect"
	"testing"

	"github.com/weirflow/weir/api"
)

// TestViewNulls checks that a view distinguishes NULL from the string 'NULL'.
func TestViewNulls(t *testing.T) {
	got := viewOf(t, api.SQLRequest{Text: "SELECT * FROM (VALUES (1, 'NULL'), (2, NULL)) t (n, s) ORDER BY n"})
	if !reflect.DeepEqual(got.Rows, [][]string{{"1", "'NULL'"}, {"2", "NULL"}}) || !reflect.DeepEqual(got.Nulls, [][]int{{1, 1}}) {
		t.Errorf("rows %q, nulls %v: %+v", got.Rows, got.Nulls, got.Mistake)
	}
}

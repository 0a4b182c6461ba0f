package queryable

import (
	"encoding/hex"
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow/codec"
)

var rewrite = flag.Bool("rewrite", false, "write the forms anew")

// TestForm holds what goes over the wire: other releases read it. See docs/format/lookups.md.
func TestForm(t *testing.T) {
	request := &Request{Attempt: 2, Within: 3, At: Newest, Hold: 4,
		Gets: []Get{{Chain: "c", Subtask: 1, Operator: "o", Name: "n", Keys: [][]byte{{5}}, Parts: [][]byte{{6}}}},
		Scan: &Scan{Chain: "c", Subtask: 1, Operator: "o", Name: "n", Group: 7, After: []byte{8}, Limit: 9}}
	reply := &Reply{Problem: Busy, Text: "t", Attempt: 2, Epoch: 3, Time: 4,
		Plan:    &Plan{MaxParallelism: 5, Chains: []Chain{{ID: "c", Operators: [][2]string{{"o", "name"}}, Places: []string{"p"}}}, States: []State{{Chain: "c", Operator: "o", Name: "n", Schema: []byte("{}")}}},
		Entries: []Entry{{Get: 1, Key: 2, Group: 3, Stored: []byte{4}, Part: []byte{5}, Value: []byte{6}, Expires: 7}},
		Strays:  []Stray{{Get: 1, Key: 2, Group: 3}}, More: true}
	call := &api.StateCall{At: api.AtNow, State: "s", Keys: [][]byte{{1}}, Parts: [][]byte{{2}}, Known: "k"}
	answer := &api.StateReply{Attempt: 1, Epoch: 2, Time: 3, Sum: "s", Types: []byte("{}"), Entries: []api.StateItem{{Key: 1, Part: []byte{2}, Value: []byte{3}, Expires: 4}}}
	got := strings.Join([]string{line(requests(), request), line(replies(), reply), line(calls(), call), line(answers(), answer)}, "\n") + "\n"
	const golden = "testdata/forms.hex"
	if *rewrite {
		if err := os.WriteFile(golden, []byte(got), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil || got != string(want) {
		t.Errorf("%v: the forms are\n%swant\n%s", err, got, want)
	}
}

func line[T any](c *codec.Codec[T], v *T) string { return hex.EncodeToString(c.AppendNamed(nil, v)) }

package session

import (
	"bytes"
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/parse"
)

// TestScreenEnds wants the last picture of a query over a stream to be its table over files.
func TestScreenEnds(t *testing.T) {
	all, err := parse.Parse("SELECT person, count(*) AS n FROM 'testdata/orders.jsonl' GROUP BY person ORDER BY n DESC, person LIMIT 5")
	if err != nil {
		t.Fatal(err)
	}
	var got, want bytes.Buffer
	live := &Session{}
	live.testing.endless = true
	if err := new(Session).Run(t.Context(), all[0], Print(&want, "table")); err != nil {
		t.Fatal(err)
	}
	if err := live.Run(t.Context(), all[0], Screen(&got, func() (int, int) { return 80, 24 })); err != nil {
		t.Fatal(err)
	}
	if pictures := strings.Split(got.String(), "\x1b[J"); pictures[len(pictures)-1] != want.String() {
		t.Errorf("got\n%s\nwant\n%s", pictures[len(pictures)-1], &want)
	}
}

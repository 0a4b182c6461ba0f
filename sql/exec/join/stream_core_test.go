package join

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/teststore"
)

// TestWideRowsMakeShortChunks joins one narrow row with many wide ones, and retracts it.
func TestWideRowsMakeShortChunks(t *testing.T) {
	n := joinOnKey(logical.Inner)
	job := optest.StartKeyedJob(t, teststore.New(t, 1<<20), n.Columns(), func() *streamJoin {
		return newStreamJoin(n, logical.JoinStrategy{BuildSide: -1}, [2]joinInput{})
	})
	sides := [2][]optest.Row{{{}}}
	for value := range int64(40) {
		row := optest.Row{Value: value, Payload: strings.Repeat("x", 100_000)}
		sides[1] = append(sides[1], row)
		job.Send(1, row.Record(1))
	}
	job.Send(0, sides[0][0].Record(1))
	job.ExpectBoundedChunks()
	result := optest.Bag{}.Apply(t, job.Output())
	result.Expect(t, naiveJoin(logical.Inner, sides, anyPair), "after the insertion")
	job.Send(0, sides[0][0].Record(-1))
	job.ExpectBoundedChunks()
	result.Apply(t, job.Output()).Expect(t, nil, "after the retraction")
}

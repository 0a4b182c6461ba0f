package topn

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/teststore"
)

// TestWideRowsMakeShortChunks inserts a narrow row that changes the ranks of many wide ones.
func TestWideRowsMakeShortChunks(t *testing.T) {
	const wideRows = 50
	for _, name := range rankFunctions {
		spec := topNSpec{Rank: rankByValue(name, 100, false)}
		job := startTopN(t, teststore.New(t, 1<<20), spec)
		var input []optest.Row
		for i := range int64(wideRows) {
			input = append(input, optest.Row{Value: -i, Payload: strings.Repeat("x", 100_000)})
		}
		input = append(input, optest.Row{Value: 1})
		for _, row := range input {
			job.Send(0, row.Record(1))
		}
		job.ExpectBoundedChunks()
		for _, c := range job.Chunks {
			if name == "row_number" && c.Back(c.Rows-1) {
				t.Error("a chunk ends between the two rows of an update")
			}
		}
		if cap(job.Subtasks[0].retracted) >= wideRows {
			t.Errorf("%s has queued all rows of the partition", name)
		}
		optest.Bag{}.Apply(t, job.Output()).Expect(t, naiveTopN(spec.Rank, input), name)
	}
}

package aggregate

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// addSequence adds and delivers rows whose k is 0, and whose n is in [from, to). The other columns are NULL.
func (j *hashJob) addSequence(from, to int64) {
	for ; from < to; from += 100 {
		c := table.Chunk{Rows: int(min(100, to-from)), Lent: true}
		for _, column := range factColumns {
			c.Columns = append(c.Columns, vector.Null(column.Type.Kind.Store(), c.Rows))
		}
		c.Columns[0] = table.NewVector(table.InIntegers, c.Rows)
		c.Columns[1] = table.NewVector(table.InIntegers, c.Rows)
		for i := range c.Rows {
			c.Columns[1].Integers[i] = from + int64(i)
		}
		j.Check(j.add(c))
		j.deliver(len(j.inFlight))
	}
}

// TestOneGroupBeyondMemory aggregates values that take many times the memory.
func TestOneGroupBeyondMemory(t *testing.T) {
	const values, memory = int64(200_000), 256 << 10
	const query = "SELECT count(DISTINCT n), percentile_disc(0.5) WITHIN GROUP (ORDER BY n) FROM facts"
	limits := defaultLimits
	limits.freeBytes = 32 << 10
	for text, want := range map[string][]any{query: {values, values/2 - 1}, query + " GROUP BY k": {int64(0), values, values/2 - 1}} {
		j := startHashJob(t, aggregateOfFacts(t, text), true, limits, memory)
		j.addSequence(0, values)
		distinct := j.Subtasks[0].mergers[2]
		emit := distinct.emit
		distinct.emit = func(g *groupSet) error {
			if g.size() > memory {
				t.Errorf("%s: a table has %d bytes", text, g.size())
			}
			return emit(g)
		}
		j.finish().Expect(t, optest.Bag{optest.EncodeValues(want...): 1}, text)
		if peak := mempool.From(j.ctx).Peak(); peak > 2*memory || j.disk.files.Load() == 0 {
			t.Errorf("%s: %d bytes were reserved, and %d files written", text, peak, j.disk.files.Load())
		}
		j.close()
	}
}

// TestRepeatedKeysAreCompacted checks that neither the blocks nor the log grow with the number of input rows.
func TestRepeatedKeysAreCompacted(t *testing.T) {
	const rounds = 400
	for i, keys := range []int64{3, 500, 3, 500} {
		blocks := i < 2
		j := startHashJob(t, aggregateOfFacts(t, "SELECT count(*), count(DISTINCT k) FROM facts GROUP BY n"), blocks, tinyLimits, 1<<30)
		var perRound int64
		for round := range rounds {
			j.addSequence(0, keys)
			j.barrier()
			j.deliver(len(j.inFlight))
			if round == 0 {
				perRound = j.Subtasks[0].log.Appended()
			}
		}
		if a := j.Subtasks[0]; max(a.log.Appended(), a.mergers[0].size()) > perRound*rounds/4 {
			t.Errorf("a round has %d bytes, the log %d, and the groups %d", perRound, a.log.Appended(), a.mergers[0].size())
		}
		want := optest.Bag{}
		for key := range keys {
			want[optest.EncodeValues(key, int64(rounds), int64(1))]++
		}
		j.restore(3)
		j.finish().Expect(t, want, "after a restore")
		j.close()
	}
}

func TestPreaggregationGivesUp(t *testing.T) {
	for key, want := range map[string]bool{"n": true, "n / 4": false, "n % 50": false} {
		j := startHashJob(t, aggregateOfFacts(t, "SELECT count(*) FROM facts GROUP BY "+key), true, tinyLimits, 1<<30)
		j.addSequence(0, 5000)
		if got := j.partial.sets[0].bypass > 0; got != want {
			t.Errorf("GROUP BY %s: the lookup is bypassed: %v", key, got)
		}
		j.close()
	}
}

func TestParallelMergeReportsErrors(t *testing.T) {
	for _, inWorker := range []bool{false, true} {
		j := startHashJob(t, aggregateOfFacts(t, "SELECT count(DISTINCT n) FROM facts"), true, tinyLimits, 1)
		j.addSequence(0, 20_000)
		m := j.Subtasks[0].mergers[1]
		m.workers = 3
		j.disk.broken = inWorker
		if !inWorker {
			m.emit = func(*groupSet) error { return errBrokenDisk }
		}
		if err := j.Subtasks[0].EndInput(0); !errors.Is(err, errBrokenDisk) {
			t.Errorf("the error is %v", err)
		}
		j.close()
	}
}

// TestCountedValues reads the records of a log that an earlier release has compacted. They have a value only as a key.
func TestCountedValues(t *testing.T) {
	facts := table.Chunk{Rows: 1}
	for _, column := range factColumns {
		facts.Columns = append(facts.Columns, table.NewVector(column.Type.Kind.Store(), 1))
	}
	facts.Columns[3].Numbers[0] = vector.Number(150, 2)
	facts.Columns[5].Intervals[0] = table.Span{Months: 1}
	for _, call := range []string{"sum(DISTINCT d)", "sum(DISTINCT i)", "count(DISTINCT ARRAY[NULL, d])", "array_agg(DISTINCT n)"} {
		n := aggregateOfFacts(t, "SELECT "+call+" FROM facts")
		j := startHashJob(t, n, false, defaultLimits, 1<<30)
		f := eval.AggregateOf(n.Aggregates[0])
		v := eval.Must(eval.Must(eval.Compile(f.Arg, true))(&facts, nil))
		var p eval.Partial
		j.Check(f.Add(&p, v, 0))
		name := string(rowenc.AppendKey([]byte{0, 0}, f.ArgType, v, 0))
		j.Send(0, rowenc.Encoded{Row: string(p.Append([]byte{0}))}, rowenc.Encoded{Row: string(appendCounted([]byte{0}, 1, name, 1))})
		j.reexport()
		j.Check(j.add(facts))
		j.finish().Expect(t, aggregateByRow(t, n, []table.Chunk{facts}), call)
		j.close()
	}
}

func TestRecordIsNotReadAsBlock(t *testing.T) {
	j := startHashJob(t, aggregateOfFacts(t, "SELECT count(*) FROM facts"), true, defaultLimits, 1<<30)
	defer j.close()
	if j.Subtasks[0].add([]rowenc.Encoded{{Row: "\x00\x00"}}) == nil {
		t.Error("the record of one group was accepted")
	}
}

// TestBlockFormat pins the records that checkpoints hold.
func TestBlockFormat(t *testing.T) {
	var got strings.Builder
	for _, keys := range []string{"", " GROUP BY k"} {
		query := "SELECT sum(n), array_agg(n), count(DISTINCT n), sum(DISTINCT n) FILTER (WHERE n > 5) FROM facts" + keys
		for _, blocks := range []bool{true, false} {
			j := startHashJob(t, aggregateOfFacts(t, query), blocks, defaultLimits, 1<<30)
			j.addSequence(5, 7)
			j.barrier()
			fmt.Fprintf(&got, "%s, blocks=%v\n%x\n", query, blocks, j.inFlight)
			j.close()
		}
	}
	if want, err := os.ReadFile("testdata/blocks.txt"); err != nil || got.String() != string(want) {
		t.Errorf("the records differ from testdata/blocks.txt (%v):\n%s", err, &got)
	}
}

package join

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/exec/recordstore"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// hashJoin joins two bounded inputs that are partitioned by their keys.
//
// Without checkpoints it receives frames. It builds the hash table as the right rows arrive, and stores only those left
// rows that precede the end of the right input.
//
// With checkpoints it receives encoded rows, logs both inputs, and joins them when they have ended. That can take long, so
// it proceeds in steps, between which the task handles barriers. A step consumes one key group of the log, so that a
// checkpoint contains exactly the rows that are left.
type hashJoin struct {
	base.Operator[table.Chunk]
	checkpoints bool
	probe       *hashProbe
	layouts     [2]block.Layout
	grace       *graceJoin
	records     [2]*recordDecoder // nil if the join receives frames
	ended       [2]bool

	// These are used if there is no log.
	pass    *joinPass
	waiting *block.Queue
	encoder *block.Encoder

	log     *recordstore.InputLog
	legacy  [2]base.Lists
	joining bool
	next    int // the key group of the next step
}

// hashJoinStates are the input log, and the rows that earlier releases stored for each side.
var hashJoinStates = []graph.State{{Name: "left", Kind: "value", Key: "string", Value: "[]string"},
	{Name: "right", Kind: "value", Key: "string", Value: "[]string"}, recordstore.InputLogState}

// newHashJoin returns a join whose output has values only in the used columns.
func newHashJoin(n *logical.Join, used []int, checkpoints bool) (*hashJoin, error) {
	left, leftErr := block.NewKeyer(n.Left.Columns(), n.LeftKeys)
	right, rightErr := block.NewKeyer(n.Right.Columns(), n.RightKeys)
	p, err := newHashProbe(n, used)
	layouts := [2]block.Layout{left.Only(inputColumns(n, used, 0)), right.Only(inputColumns(n, used, 1))}
	return &hashJoin{checkpoints: checkpoints, probe: p, layouts: layouts}, cmp.Or(leftErr, rightErr, err)
}

func (j *hashJoin) Open(ctx *operator.Context) (err error) {
	if err := j.Operator.Open(ctx); err != nil {
		return err
	}
	j.probe.ctx = ctx.Task.Context()
	j.probe.emit = j.Lend
	if j.checkpoints {
		j.probe.marked = ctx.Restored != 0 && j.probe.residual == nil && !j.probe.existence()
		j.records, j.layouts = newRecordDecoders(j.probe.types, j.layouts, j.probe.marked)
	}
	j.grace = newGraceJoin(j.probe, j.layouts, spillDir(ctx))
	if j.log, err = recordstore.OpenInputLog(ctx, j.checkpoints); err != nil {
		return err
	}
	if j.log == nil {
		j.pass = j.grace.newPass(0)
		j.waiting = newQueue(ctx, "the hash join")
		j.encoder = block.NewEncoder(j.layouts[0].Types)
		return nil
	}
	for side := range j.legacy {
		if j.legacy[side], err = base.OpenLists(ctx, hashJoinStates[side].Name); err != nil {
			return err
		}
	}
	return nil
}

func (j *hashJoin) Inlet(p flow.Port) any { return &hashJoinInlet{j, int(p)} }

type hashJoinInlet struct {
	*hashJoin
	side int
}

func (in *hashJoinInlet) Receive(b *flow.Batch[rowenc.Encoded]) error {
	in.Metrics.RecordsIn.Add(int64(len(b.Values)))
	switch {
	case in.log != nil:
		in.log.Append(in.side, b.Values, operator.HashesOf(b, base.HashRecords, nil))
	case in.Stopped:
	case in.checkpoints: // The job runs with transient state.
		return in.records[in.side].decode(b.Values, in.add)
	case in.side == 1 || in.ended[1]:
		return in.grace.decoders[in.side].Records(b.Values, in.add)
	default:
		for _, r := range b.Values {
			if err := in.waiting.Add(r.Row); err != nil {
				return err
			}
		}
	}
	return nil
}

func (in *hashJoinInlet) add(c *table.Chunk) error {
	switch {
	case in.side == 1:
		return in.pass.addRight(c)
	case in.ended[1]:
		return in.pass.addLeft(c)
	}
	return in.waiting.Add(in.encoder.Frames(c))
}

func (j *hashJoin) Barrier(flow.Barrier) ([]byte, error) {
	j.log.Flush()
	return nil, nil
}

// Watermark holds back event time until the result has been emitted.
func (j *hashJoin) Watermark(flow.Time) (flow.Time, error) { return flow.MinTime, nil }

func (j *hashJoin) EndInput(port flow.Port) error {
	j.ended[port] = true
	if port == 1 && j.log == nil && !j.Stopped {
		if err := j.pass.endRight(); err != nil {
			return err
		}
		if err := j.waiting.Drain(j.probe.ctx, j.grace.decoders[0], j.pass.addLeft); err != nil {
			return err
		}
	}
	if !j.ended[1-port] {
		return nil
	}
	if j.Restored != 0 && j.log != nil {
		j.migrate()
	}
	j.joining = true
	return j.ProcessingTime(0)
}

// migrate moves the state of earlier releases into the log. Without a residual predicate they ran a symmetric hash join,
// which had already emitted the pairs of all stored rows.
func (j *hashJoin) migrate() {
	mark := ""
	if j.probe.marked {
		mark = joinedBeforeMark
	}
	for side := range j.legacy {
		_ = j.legacy[side].Take(func(h flow.Hash, key string, rows []string) error { // The function returns no error.
			for _, row := range rows {
				j.log.Append(side, []rowenc.Encoded{{Key: key, Row: mark + row}}, []flow.Hash{h})
			}
			return nil
		})
	}
}

// Holding implements [operator.Holder].
func (j *hashJoin) Holding() bool { return j.joining }

// ProcessingTime runs one step.
func (j *hashJoin) ProcessingTime(flow.Time) (err error) {
	if !j.joining {
		return nil
	}
	done := j.Stopped
	if !done {
		if done, err = j.joinNext(); err != nil {
			return err
		}
	}
	if !done {
		j.Task.WakeAt(j, j.Task.Now())
		return nil
	}
	j.joining = false
	j.pass.close()
	return j.Task.Advance(j, flow.MaxTime)
}

func (j *hashJoin) joinNext() (done bool, err error) {
	if j.log == nil {
		return true, j.pass.endLeft()
	}
	groups := j.log.KeyGroups()
	if err := j.grace.join(j.logged(0), j.logged(1), 0); err != nil {
		return false, err
	}
	j.log.ClearGroup(j.next)
	j.next++
	return j.next == groups, nil
}

// logged returns the rows of one side in the next key group. The log interleaves the sides, so it collects short runs.
func (j *hashJoin) logged(side int) chunkSource {
	return func(each func(*table.Chunk) error) error {
		var collected []rowenc.Encoded
		pinned := 0 // The records keep whole blocks of the log in memory.
		err := j.log.ReplayGroup(j.next, func(port int, records []rowenc.Encoded) error {
			if port == side {
				collected = append(collected, records...)
			}
			for i := range records {
				pinned += len(records[i].Key) + len(records[i].Row)
			}
			if len(collected) < rowsPerScan && pinned < base.BytesPerChunk {
				return j.probe.ctx.Err()
			}
			records = collected
			collected = collected[:0]
			pinned = 0
			return j.records[side].decode(records, each)
		})
		if err != nil {
			return err
		}
		return j.records[side].decode(collected, each)
	}
}

func (j *hashJoin) Close() error {
	j.pass.close()
	j.waiting.Close()
	return nil
}

// joinedBeforeMark precedes a row of which all pairs with other such rows have been emitted. No row begins with it.
const joinedBeforeMark = "\xfe"

// recordDecoder turns the encoded rows of one side into chunks with two further columns: the encoded key, and whether
// the row has the joinedBeforeMark.
type recordDecoder struct {
	rows    *rowenc.Builder
	columns []table.Vector
	keys    []string
	marks   []bool
}

// newRecordDecoders returns the decoders of both sides, and the layouts of their chunks, which replace those of frames.
// A computed key is not evaluated again, because it may be volatile: the sides are then joined on their encoded keys.
func newRecordDecoders(types [2][]table.Type, layouts [2]block.Layout, marked bool) (decoders [2]*recordDecoder, _ [2]block.Layout) {
	computed := len(layouts[0].Types) > len(types[0]) || len(layouts[1].Types) > len(types[1])
	for side := range layouts {
		l := &layouts[side]
		width := len(types[side])
		l.Types = slices.Concat(l.Types[:width], make([]table.Type, 2))
		if computed {
			l.Types[width] = table.Bytes.Of()
			l.Key = []int{width}
		}
		if marked {
			l.Types[width+1] = table.Bool.Of()
		}
		decoders[side] = &recordDecoder{rows: rowenc.NewBuilder(types[side])}
	}
	return decoders, layouts
}

func (d *recordDecoder) decode(records []rowenc.Encoded, each func(*table.Chunk) error) error {
	for some := range slices.Chunk(records, eval.RowsPerChunk) {
		d.keys = resized(d.keys, len(some))
		d.marks = resized(d.marks, len(some))
		for i, r := range some {
			d.keys[i] = r.Key
			r.Row, d.marks[i] = strings.CutPrefix(r.Row, joinedBeforeMark)
			d.rows.Read(r.Row, 0, len(d.rows.Types))
			d.rows.Rows++
		}
		d.columns = append(d.columns[:0], d.rows.Lend().Columns...)
		d.columns = append(d.columns, table.Vector{Texts: d.keys}, table.Vector{Bools: d.marks})
		if err := each(&table.Chunk{Rows: len(some), Columns: d.columns, Lent: true}); err != nil {
			return err
		}
	}
	return nil
}

package recordstore

import (
	"math"
	"strconv"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
)

// InputLog makes a batch operator recoverable. The operator works on a private hash table, which is several times
// faster than keyed state, and appends its input to the log. After a restore, it replays the log.
//
// The log is keyed state with few large values, so checkpoints are incremental and the job can be rescaled. Each key
// group has one key, the smallest decimal number that hashes to it. Namespace 0 of that key holds the number of blocks,
// and the namespaces from 1 on hold the blocks. A block is a sequence of records, each a port byte followed by the
// length-prefixed key and row.
//
// A nil log belongs to a job without checkpoints. It is always empty, and Append must not be called.
type InputLog struct {
	blocks         *state.Cells[string, uint64, string]
	owned          flow.KeyGroupRange
	maxParallelism int
	groups         []logGroup // of the owned key groups; nil until the log is first used
	pending        int        // bytes that are not in a block yet
	next           int        // the group for records without a key
	appended       int64
}

type logGroup struct {
	key     string
	hash    flow.Hash
	pending []byte
}

// InputLogState declares an [InputLog] in the job graph.
var InputLogState = graph.State{Name: "input log", Kind: "value", Key: "string", Value: "string"}

const (
	// logBuffer is the number of bytes that are collected before they are written to state.
	logBuffer = 2 << 20
	// finishedNamespace marks a log whose operator has emitted its result.
	finishedNamespace = math.MaxUint64
)

// OpenInputLog returns nil if the job has no checkpoints.
func OpenInputLog(ctx *operator.Context, checkpoints bool) (*InputLog, error) {
	if !checkpoints || state.IsTransient(ctx.State) {
		return nil, nil
	}
	blocks, err := state.NewCells[string, uint64, string](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: InputLogState.Name})
	return &InputLog{blocks: blocks, owned: ctx.KeyGroups, maxParallelism: ctx.MaxParallelism}, err
}

// Appended returns the number of bytes that were appended since the log was opened or cleared.
func (l *InputLog) Appended() int64 { return l.appended }

// KeyGroups returns the number of key groups that the log is divided into.
func (l *InputLog) KeyGroups() int {
	if l == nil {
		return 0
	}
	if l.groups != nil {
		return len(l.groups)
	}
	for _, key := range KeyGroupKeys(l.maxParallelism)[l.owned.First:l.owned.End] {
		l.groups = append(l.groups, logGroup{key: key, hash: base.HashKey(key)})
	}
	return len(l.groups)
}

// Append logs records in the key groups of their hashes. If hashes is nil, any subtask may replay the records.
func (l *InputLog) Append(port int, records []rowenc.Encoded, hashes []flow.Hash) {
	l.next = (l.next + 1) % l.KeyGroups()
	g := &l.groups[l.next]
	for i := range records {
		if hashes != nil {
			g = &l.groups[flow.KeyGroupOf(hashes[i], l.maxParallelism)-l.owned.First]
		}
		before := len(g.pending)
		g.pending = appendRecord(append(g.pending, byte(port)), &records[i])
		l.pending += len(g.pending) - before
		l.appended += int64(len(g.pending) - before)
	}
	if l.pending >= logBuffer {
		l.Flush()
	}
}

func appendRecord(b []byte, r *rowenc.Encoded) []byte {
	return rowenc.AppendText(rowenc.AppendText(b, r.Key), r.Row)
}

func cutRecord(s string) (r rowenc.Encoded, rest string) {
	r.Key, s = rowenc.CutText(s)
	r.Row, s = rowenc.CutText(s)
	return r, s
}

// Flush writes the pending records to state. The operator must call it at each barrier.
func (l *InputLog) Flush() {
	if l == nil || l.pending == 0 {
		return
	}
	for i := range l.groups {
		g := &l.groups[i]
		if len(g.pending) == 0 {
			continue
		}
		n := l.length(g) + 1
		l.blocks.Put(g.hash, g.key, n, string(g.pending))
		l.blocks.Put(g.hash, g.key, 0, strconv.FormatUint(n, 10))
		if g.pending = g.pending[:0]; cap(g.pending) > 4*logBuffer/len(l.groups) {
			g.pending = nil
		}
	}
	l.pending = 0
}

func (l *InputLog) length(g *logGroup) uint64 {
	text := l.blocks.Find(g.hash, g.key, 0)
	if text == nil {
		return 0
	}
	n, _ := strconv.ParseUint(*text, 10, 64) // Checkpoints have checksums, so this is what flush wrote.
	return n
}

// RecordSink receives records of one port. The slice is valid only during the call, but its strings may be retained.
type RecordSink func(port int, records []rowenc.Encoded) error

// Replay passes all records to a sink, which must not append to the log.
func (l *InputLog) Replay(to RecordSink) error {
	for group := range l.KeyGroups() {
		if err := l.ReplayGroup(group, to); err != nil {
			return err
		}
	}
	return nil
}

// ReplayGroup passes on the records of one key group in the order in which they were appended.
func (l *InputLog) ReplayGroup(group int, to RecordSink) error {
	g := &l.groups[group]
	for n, last := uint64(1), l.length(g); n <= last; n++ {
		// A block is missing only after an error of the state backend, with which the task then fails.
		if block := l.blocks.Find(g.hash, g.key, n); block != nil {
			if err := replayBlock(*block, to); err != nil {
				return err
			}
		}
	}
	return replayBlock(string(g.pending), to)
}

func replayBlock(block string, to RecordSink) error {
	var records []rowenc.Encoded
	for block != "" {
		port := block[0]
		for records = records[:0]; block != "" && block[0] == port && len(records) < eval.RowsPerChunk; {
			var r rowenc.Encoded
			r, block = cutRecord(block[1:])
			records = append(records, r)
		}
		if err := to(int(port), records); err != nil {
			return err
		}
	}
	return nil
}

// Clear removes all records.
func (l *InputLog) Clear() {
	for group := range l.KeyGroups() {
		l.ClearGroup(group)
	}
	if l != nil {
		l.appended = 0
	}
}

// ClearGroup removes the records of one key group.
func (l *InputLog) ClearGroup(group int) {
	g := &l.groups[group]
	l.pending, g.pending = l.pending-len(g.pending), nil
	if last := l.length(g); last > 0 {
		for n := range last + 1 {
			l.blocks.Delete(g.hash, g.key, n)
		}
	}
}

// MarkFinished records that an operator with a single subtask has emitted its result, and reports whether that was
// already recorded.
func (l *InputLog) MarkFinished() (before bool) {
	if l.KeyGroups() == 0 {
		return false
	}
	_, fresh := l.blocks.Ref(l.groups[0].hash, l.groups[0].key, finishedNamespace)
	return !fresh
}

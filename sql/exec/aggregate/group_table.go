package aggregate

import (
	"strings"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/prefetch"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

// groupTable holds the accumulators of a hash aggregation. The note of a key is its spelling, for types in which equal
// values can be written in several ways.
type groupTable struct {
	keyTable
	aggregates []*eval.AggregateFunction
	// positions has the position of each aggregate among the counts or the numbers of a group, and widths how many there are.
	positions               []int
	countWidth, numberWidth int
	// The parts of the accumulators, in blocks of groupsPerBlock groups. texts and values are nil if no aggregate
	// needs them, so that the usual table contains no pointers.
	counts  [][]int64          // of count, which has no other parts
	numbers [][]numericPartial // of the other aggregates
	texts   [][]string
	values  [][][]string
	// accumulatorBytes is the size of those blocks and of what they refer to.
	accumulatorBytes int64
	sum              eval.Partial
}

func newGroupTable(aggregates []*eval.AggregateFunction) groupTable {
	t := groupTable{aggregates: aggregates}
	for _, a := range aggregates {
		width := &t.numberWidth
		if isCount(a) {
			width = &t.countWidth
		}
		t.positions = append(t.positions, *width)
		*width++
	}
	return t
}

func isCount(a *eval.AggregateFunction) bool { return a.Own == nil && a.Name == "count" }

func (t *groupTable) count(id, j int) *int64 {
	return &t.counts[id/groupsPerBlock][id%groupsPerBlock*t.countWidth+t.positions[j]]
}

func (t *groupTable) number(id, j int) *numericPartial {
	return &t.numbers[id/groupsPerBlock][id%groupsPerBlock*t.numberWidth+t.positions[j]]
}

// numericPartial is the part of an [eval.Partial] that has no pointers.
type numericPartial struct {
	rows   int64
	number table.Number
	float  float64
}

const (
	groupsPerBlock = 1 << 10
	// prefetchDistance is the number of records whose groups are prefetched together.
	prefetchDistance = 32
)

func usesText(a *eval.AggregateFunction) bool { return a.Store == table.InTexts && a.Name != "count" }

// retainsInput reports whether the accumulator of an aggregate can grow with every row, as that of array_agg does.
func retainsInput(a *eval.AggregateFunction) bool { return a.Own != nil && a.Store == table.InTexts }

func (t *groupTable) size() int64 { return t.bytes + t.accumulatorBytes }

// group returns the id of a group. If the group is new, it is added if insert is true; otherwise the id is -1.
func (t *groupTable) group(h flow.Hash, key, spelling string, insert bool) int {
	id := t.find(slotHash(h), key, spelling, insert)
	if id == len(t.numbers)*groupsPerBlock {
		t.addBlock()
	}
	return id
}

func (t *groupTable) addBlock() {
	n := groupsPerBlock * len(t.aggregates)
	t.counts = append(t.counts, make([]int64, groupsPerBlock*t.countWidth))
	t.numbers = append(t.numbers, make([]numericPartial, groupsPerBlock*t.numberWidth))
	if len(t.numbers) > 1 { // The first block is a fixed cost of the operator.
		t.accumulatorBytes += groupsPerBlock * int64(8*t.countWidth+int(unsafe.Sizeof(numericPartial{}))*t.numberWidth)
	}
	for _, a := range t.aggregates {
		if usesText(a) && len(t.texts) < len(t.numbers) {
			t.texts = append(t.texts, make([]string, n))
		}
		if retainsInput(a) && len(t.values) < len(t.numbers) {
			t.values = append(t.values, make([][]string, n))
		}
	}
}

// load returns the accumulator of aggregate j of a group. It is valid until the next call.
func (t *groupTable) load(id, j int) *eval.Partial {
	block, at := id/groupsPerBlock, id%groupsPerBlock*len(t.aggregates)+j
	p := &t.sum
	if isCount(t.aggregates[j]) {
		*p = eval.Partial{Rows: *t.count(id, j)}
		return p
	}
	n := t.number(id, j)
	p.Rows = n.rows
	p.Number = n.number
	p.Float = n.float
	if t.texts != nil {
		p.Text = t.texts[block][at]
	}
	if t.values != nil {
		p.Values = t.values[block][at]
	}
	return p
}

// store writes back the accumulator that load has returned.
func (t *groupTable) store(id, j int) {
	block := id / groupsPerBlock
	at := id%groupsPerBlock*len(t.aggregates) + j
	p := &t.sum
	if isCount(t.aggregates[j]) {
		*t.count(id, j) = p.Rows
		return
	}
	*t.number(id, j) = numericPartial{p.Rows, p.Number, p.Float}
	if t.texts == nil {
		return
	}
	if text := &t.texts[block][at]; *text != p.Text {
		if t.aggregates[j].Own != nil {
			p.Text = strings.Clone(p.Text) // It would pin the batch that it came in.
		}
		if *text == "" {
			t.accumulatorBytes += 16
		}
		t.accumulatorBytes = t.accumulatorBytes + int64(len(p.Text)-len(*text))
		*text = p.Text
	}
	if t.values != nil {
		values := &t.values[block][at]
		for _, v := range p.Values[min(len(*values), len(p.Values)):] {
			t.accumulatorBytes += int64(len(v)) + 32
		}
		*values = p.Values
	}
}

// merge adds a partial result to aggregate j of a group.
func (t *groupTable) merge(id, j int, more *eval.Partial) error {
	a := t.aggregates[j]
	if isCount(a) {
		*t.count(id, j) += more.Rows
		return nil
	}
	err := a.Merge(t.load(id, j), more)
	t.store(id, j)
	return err
}

// prefetch requests the memory of the groups with some hashes, so that the cache misses overlap.
func (t *groupTable) prefetch(hashes []flow.Hash) {
	var ids [prefetchDistance]int
	var at [2 * prefetchDistance]unsafe.Pointer
	lines := 0
	for _, id := range t.keyTable.prefetch(hashes, &ids) {
		if t.countWidth > 0 {
			at[lines] = unsafe.Pointer(&t.counts[id/groupsPerBlock][id%groupsPerBlock*t.countWidth])
			lines++
		}
		if t.numberWidth > 0 {
			at[lines] = unsafe.Pointer(&t.numbers[id/groupsPerBlock][id%groupsPerBlock*t.numberWidth])
			lines++
		}
	}
	prefetch.Lines(&at[0], lines)
}

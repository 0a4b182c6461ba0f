package window

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/sort"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

const (
	// wholePartition is a distance in rows that exceeds every partition.
	wholePartition = math.MaxInt / 4
	// pageBytes is the size of the values in a page of a tape.
	pageBytes = 256 << 10
)

// pageFunction evaluates a window function for the current page of a [sortedOver].
type pageFunction interface {
	// begin starts a page.
	begin() error
	// compute evaluates the next rows of the page. The result is indexed like the page.
	compute(rows span) (table.Vector, error)
}

// sortedOver is the stage that evaluates window functions over a sorted, bounded input.
//
// It appends the rows to a [tape], and evaluates a page as soon as all rows that the page depends on have arrived. A page
// may have many partitions, or a small part of one. Positions count the rows of the whole input.
type sortedOver struct {
	ctx        *operator.Context
	node       *logical.Over
	types      []table.Type // of the input
	emit       sort.Emit
	functions  []pageFunction
	aggregates []*frameAggregate
	// A result depends on at most so many rows behind and ahead, and perhaps on the peers of its row.
	behind, ahead int
	usesPeers     bool

	boundaries *sort.Boundaries
	counters   []*counter
	tape       *tape
	// partitions and peers have the partition and the peer group of each row of the current page.
	partitions, peers segments
	page              *page
	evaluated         int // the number of pages
	stored, output    []table.Vector
}

// counter is a further column of the tape. It counts the values of a column, or the peer groups, up to and including each row.
type counter struct {
	column int // -1 for peer groups
	count  int64
	values []int64
}

// newSortedOver returns the stage for an Over, whose input is the rows of an operator.
func newSortedOver(ctx *operator.Context, n *logical.Over, input *physical.Operator, emit sort.Emit) *sortedOver {
	o := &sortedOver{ctx: ctx, node: n, types: logical.ColumnTypes(n.Input.Columns()), emit: emit, tape: new(tape),
		partitions: segments{flag: sort.NewPartition}, peers: segments{flag: sort.NewPeers}}
	for _, f := range n.Functions {
		switch {
		case f.Aggregate != nil:
			a := newFrameAggregate(o, f)
			o.aggregates = append(o.aggregates, a)
			o.functions = append(o.functions, a)
		case f.Name == "ntile" || f.Name == "percent_rank" || f.Name == "cume_dist":
			o.functions = append(o.functions, newDistribution(o, f))
		default:
			o.functions = append(o.functions, newValueFunction(o, f, input))
		}
	}
	var order []sort.Key
	if o.usesPeers {
		order = sort.KeysOf(n.Keys, o.types)
	}
	o.boundaries = sort.NewBoundaries(sort.GroupingKeys(n.Partition, o.types), order)
	types := slices.Concat(o.types, slices.Repeat([]table.Type{table.Int64.Of()}, len(o.counters)))
	*o.tape = *newTape(ctx, types, 3) // The functions read one after another, each at both ends of its frame.
	return o
}

// dependsOn records that a function reads the row at an offset from the current one.
func (o *sortedOver) dependsOn(offset int) {
	o.behind = max(o.behind, -offset)
	o.ahead = max(o.ahead, offset)
}

// clampOffset makes an offset safe for arithmetic with positions.
func clampOffset(offset int64) int { return int(min(max(offset, -wholePartition), wholePartition)) }

// counterOf returns the column of the tape that has a [counter].
func (o *sortedOver) counterOf(column int) int {
	i := slices.IndexFunc(o.counters, func(c *counter) bool { return c.column == column })
	if i < 0 {
		i = len(o.counters)
		o.counters = append(o.counters, &counter{column: column})
	}
	return len(o.types) + i
}

func (c *counter) next(in *table.Chunk, rows []int32, flags []byte) table.Vector {
	c.values = eval.Sized(c.values, in.Rows)
	for i, row := range rows {
		if c.column < 0 && flags[i] != 0 || c.column >= 0 && !in.Columns[c.column].Null(int(row)) {
			c.count++
		}
		c.values[row] = c.count
	}
	return table.Vector{Integers: c.values}
}

func (o *sortedOver) Add(c *table.Chunk) error {
	for rows := range sort.Pieces(c.Columns, eval.Selection(c), pageBytes) {
		flags := o.boundaries.Next(c.Columns, rows)
		o.stored = append(o.stored[:0], c.Columns...)
		for _, counter := range o.counters {
			o.stored = append(o.stored, counter.next(c, rows, flags))
		}
		o.partitions.addPage(o.tape.rows(), flags)
		o.peers.addPage(o.tape.rows(), flags)
		if err := o.tape.append(o.stored, rows, flags); err != nil {
			return err
		}
		if err := o.evaluateReady(); err != nil {
			return err
		}
	}
	return o.ctx.Task.Context().Err()
}

func (o *sortedOver) Finish() error {
	end := []byte{sort.NewPartition}
	o.partitions.addPage(o.tape.rows(), end)
	o.peers.addPage(o.tape.rows(), end)
	return o.evaluateReady()
}

func (o *sortedOver) Close() error {
	err := o.tape.close()
	for _, a := range o.aggregates {
		err = errors.Join(err, a.close())
	}
	return err
}

func (o *sortedOver) evaluateReady() error {
	for ; o.evaluated < o.tape.pages.Len(); o.evaluated++ {
		end := o.tape.starts[o.evaluated+1]
		if end > o.partitions.latest && (end+o.ahead > o.tape.rows() || o.usesPeers && end > o.peers.latest) {
			break
		}
		if err := o.evaluate(); err != nil {
			return err
		}
		needed := end - o.behind
		if o.usesPeers {
			needed = min(needed, o.peers.start)
		}
		o.tape.retire(max(needed, o.partitions.start) - 1) // A counter is also read before the partition.
	}
	return nil
}

// evaluate emits the next page.
func (o *sortedOver) evaluate() error {
	o.tape.pinned = nil
	p := o.tape.pageAt(o.tape.starts[o.evaluated])
	o.page = p
	o.tape.pinned = p
	o.partitions.enter(p, o.tape.rows())
	if o.usesPeers {
		o.peers.enter(p, o.tape.rows())
	}
	for _, f := range o.functions {
		if err := f.begin(); err != nil || o.tape.err != nil {
			return cmp.Or(o.tape.err, err)
		}
	}
	for rows := (span{}); rows.to < p.Rows; {
		rows = span{rows.to, p.Rows}
		for _, a := range o.aggregates {
			rows.to = a.fitting(rows)
		}
		o.output = append(o.output[:0], p.Columns[:len(o.types)]...)
		for _, f := range o.functions {
			v, err := f.compute(rows)
			if err != nil || o.tape.err != nil {
				return cmp.Or(o.tape.err, err)
			}
			o.output = append(o.output, v)
		}
		if err := o.emit.Rows(o.output, p.Rows, eval.FirstRows[rows.from:rows.to]); err != nil {
			return err
		}
	}
	return nil
}

// segments divides the rows of a tape into partitions, or into peer groups.
type segments struct {
	flag   byte // of the first row of a segment
	pages  int
	ends   []int // of the last segment of each page, as far as they are known
	latest int   // the start of the last segment that has arrived
	// of has the segment of each row of the current page, and start is the start of the last one.
	of    []span
	start int
}

func (s *segments) addPage(position int, flags []byte) {
	if first := slices.IndexFunc(flags, func(flag byte) bool { return flag >= s.flag }); first >= 0 {
		for len(s.ends) < s.pages {
			s.ends = append(s.ends, position+first)
		}
		last := len(flags) - 1
		for flags[last] < s.flag {
			last--
		}
		s.latest = position + last
	}
	s.pages++
}

// enter makes the next page the current one. A segment that is still open ends with the rows that have arrived.
func (s *segments) enter(p *page, arrived int) {
	s.of = eval.Sized(s.of, p.Rows)
	of := s.of
	flags := p.flags[:len(of)]
	first := p.from
	start := s.start
	for i := range of {
		if flags[i] >= s.flag {
			start = first + i
		}
		of[i].from = start
	}
	s.start = start
	end := arrived
	if p.index < len(s.ends) {
		end = s.ends[p.index]
	}
	for i := len(of) - 1; i >= 0; i-- {
		of[i].to = end
		if flags[i] >= s.flag {
			end = first + i
		}
	}
}

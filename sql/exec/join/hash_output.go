package join

import (
	"slices"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/table"
)

// pairOutput has the memory of the chunks that a hashProbe lends.
type pairOutput struct {
	columns []table.Vector
	left    []vector.Buffer
	right   []block.Buffer
	rows    []int32
}

// emptyChunk returns a chunk with the columns of a pair, none of which has values.
func (p *hashProbe) emptyChunk(rows int) table.Chunk {
	clear(p.out.columns)
	return table.Chunk{Rows: rows, Columns: p.out.columns, Lent: true}
}

// pairs returns some columns of pairs. If lefts is nil, there is a pair for each row of c, and c's vectors are shared.
func (p *hashProbe) pairs(c *table.Chunk, columns []int, lefts, rights []int32) table.Chunk {
	out := p.emptyChunk(len(rights))
	width := len(p.types[0])
	for _, j := range columns {
		v := &out.Columns[j]
		switch {
		case j >= width:
			*v = p.cursor.Columns[j-width].Gather(&p.out.right[j-width], rights)
			continue
		case lefts == nil:
			*v = c.Columns[j]
		default:
			*v = *p.out.left[j].Gather(&c.Columns[j], lefts)
		}
		v.Form.Stable = v.Form.Stable || !c.Lent && v.Texts != nil
	}
	return out
}

// emitMatches emits pairs. distinct reports that the left rows are in ascending order, and that none occurs twice.
func (p *hashProbe) emitMatches(c *table.Chunk, lefts, rights []int32, distinct bool) error {
	switch {
	case len(lefts) == 0:
		return nil
	case distinct && len(lefts) == c.Rows:
		return p.emit(p.pairs(c, p.used, nil, rights))
	case !distinct || len(lefts) < c.Rows-c.Rows/4:
		return p.emit(p.pairs(c, p.used, lefts, rights))
	}
	// Few rows have no match. They are paired with any row and not selected, so that the left columns need no copy.
	p.out.rows = resized(p.out.rows, c.Rows)
	spread := p.out.rows
	clear(spread)
	for i, row := range lefts {
		spread[row] = rights[i]
	}
	out := p.pairs(c, p.used, nil, spread)
	out.Chosen = lefts
	return p.emit(out)
}

// emitAlone emits some rows of a chunk of one side, with NULLs for the other side.
func (p *hashProbe) emitAlone(side int, c *table.Chunk, rows []int32) error {
	if len(rows) == 0 {
		return nil
	}
	out := p.emptyChunk(c.Rows)
	if len(rows) < c.Rows {
		out.Chosen = rows
	}
	width := len(p.types[0])
	for _, j := range p.used {
		from := function.Bit(j >= width)
		if column := j - from*width; from == side {
			out.Columns[j] = c.Columns[column]
		} else {
			out.Columns[j] = vector.Null(p.types[from][column].Kind.Store(), c.Rows)
		}
	}
	if p.existence() {
		out.Columns = out.Columns[:width]
	}
	return p.emit(out)
}

// emitFlagged is emitAlone for the selected rows whose flag has a value.
func (p *hashProbe) emitFlagged(side int, c *table.Chunk, flags []bool, want bool) error {
	p.out.rows = resized(p.out.rows, c.Rows)
	rows := p.out.rows
	n := 0
	for _, row := range eval.Selection(c) {
		rows[n] = row
		n += function.Bit(flags[row] == want)
	}
	return p.emitAlone(side, c, rows[:n])
}

// end emits the unmatched rows of the table if the join is a right or full join, and forgets the table.
func (p *hashProbe) end() error {
	defer p.release()
	from := int32(0)
	for flags := range slices.Chunk(p.matched[1], eval.RowsPerChunk) {
		p.out.rows = resized(p.out.rows, len(flags))
		rows := p.out.rows[:kernel.SelectFlags(p.out.rows, flags, false)]
		for i := range rows {
			rows[i] += from
		}
		from += int32(len(flags))
		c := p.cursor.Gather(&p.unmatched, rows)
		if err := p.emitAlone(1, &c, eval.Selection(&c)); err != nil {
			return err
		}
	}
	return nil
}

package file

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// delimitedChunks reads [Delimited] text into chunks. Strings share the memory of the file's blocks.
type delimitedChunks struct {
	*lines
	pushdown
	format  *Delimited
	columns []table.Column
	vectors []table.Vector
	of      []delimitedColumn
	fields  []string // of the current line, up to the last one that is read
	last    int      // the position of the last column of the file
}

type delimitedColumn struct {
	table.Column
	position int       // among the fields, or -1
	fixed    *constant // the partition value, or nil
	set      fieldSetter
}

func openDelimited(in *input, d splitData, env *environment, l *Layout, columns []table.Column) (_ *delimitedChunks, err error) {
	c := &delimitedChunks{pushdown: newPushdown(len(columns)), format: &l.Text, columns: columns, last: len(l.Columns) - 1}
	width := 0
	for _, want := range columns {
		v := delimitedColumn{Column: want, position: slices.Index(l.Columns, want.Name), set: l.Text.setterOf(want.Type)}
		if v.fixed, err = partitionVector(&d, want); err != nil {
			return nil, err
		}
		c.of = append(c.of, v)
		width = max(width, v.position+1)
	}
	c.fields = make([]string, width)
	if c.lines, err = openLines(in, d, env); err == nil {
		c.lent = env.vectors
	}
	return c, err
}

// textRowsPerChunk is lower than rowsPerChunk, because the vectors are allocated before the length of the file is known.
const textRowsPerChunk = 1024

func (c *delimitedChunks) read(into *operator.Records[table.Chunk], _ int) (done bool, err error) {
	c.vectors = c.lent.begin(c.vectors, c.columns, textRowsPerChunk)
	rows := 0
	for range textRowsPerChunk {
		var line []byte
		var more bool
		if line, more, done, err = c.next(); err != nil || !more {
			break
		} else if c.line <= c.format.HeaderLines {
			continue
		}
		if reason := c.setRow(c.vectors, rows, stringOf(line)); reason == "" {
			rows++
		} else if err = c.env.bad(c.where(), line, reason); err != nil {
			break
		}
	}
	chunk := c.lent.chunk(c.vectors, rows)
	for i, v := range c.of {
		if v.fixed != nil {
			chunk.Columns[i] = v.fixed.repeat(rows, chunk.Lent)
		}
	}
	if failed := c.filter(&chunk); failed != nil {
		return false, failed
	}
	if chunk.Len() > 0 { // Also after an error: the rows before the end of a truncated file count.
		into.Values = append(into.Values, chunk)
	}
	return done, err
}

// setRow decodes a line, or returns why it is a bad record. As in Hive, missing fields are NULL and surplus ones are ignored.
func (c *delimitedChunks) setRow(columns []table.Vector, row int, line string) (reason string) {
	more := true
	for i := range c.fields {
		switch {
		case !more:
			c.fields[i] = c.format.Null
		case i == c.last && c.format.LastTakesRest:
			c.fields[i] = line
		default:
			c.fields[i], line, more = c.format.cut(line, 0)
		}
	}
	for i := range c.of {
		v, to := &c.of[i], &columns[i]
		if v.fixed != nil {
			continue
		}
		to.Nulls[row] = false
		if v.position < 0 || c.format.isNull(v.Type, c.fields[v.position]) {
			to.SetNull(row, textRowsPerChunk)
		} else if err := v.set(to, row, c.fields[v.position]); err != nil && c.format.InvalidAsNull {
			to.SetNull(row, textRowsPerChunk)
		} else if err != nil {
			return fmt.Sprintf("column %q: %v; to read such values as NULL, as Hive does, set 'bad-values' = 'null'", v.Name, err)
		}
	}
	return ""
}

// filter leaves the rows that pass the filters, and the columns that the scan returns.
func (c *delimitedChunks) filter(chunk *table.Chunk) error {
	for _, f := range c.filters {
		f.chunk.Rows = chunk.Rows
		f.chunk.Chosen = chunk.Chosen
		if chunk.Len() == 0 {
			break
		}
		for i, at := range f.columns {
			f.chunk.Columns[i] = chunk.Columns[at]
		}
		passed, err := f.filter(&f.chunk)
		if err != nil {
			return err
		}
		if chunk.Lent && len(passed) > 0 {
			chunk.Chosen = passed
		} else if len(passed) == 0 {
			*chunk = table.Chunk{Columns: chunk.Columns}
		} else if len(passed) < chunk.Rows {
			for i := range chunk.Columns {
				chunk.Columns[i] = chunk.Columns[i].Pick(passed)
			}
			chunk.Rows = len(passed)
		}
	}
	chunk.Columns = chunk.Columns[:c.width]
	return nil
}

package vector

import (
	"slices"
	"sync"

	"github.com/weirflow/weir/table"
)

// Own returns a chunk that may be retained. For a lent chunk, that is a flat copy of the selected rows.
func Own(c *table.Chunk) table.Chunk {
	if !c.Lent {
		return *c
	}
	rows := c.Chosen
	if rows == nil {
		rows = firstRows(c.Rows)
	}
	owned := table.Chunk{Rows: len(rows), Columns: make([]table.Vector, len(c.Columns)), Gone: lookUp(new([]bool), c.Gone, rows, nil)}
	for i := range c.Columns {
		owned.Columns[i] = Copy(&c.Columns[i], rows)
	}
	return owned
}

var sharedFirstRows = sync.OnceValue(func() []int32 { return sequence(sharedRows) })

// firstRows returns the selection vector of n rows, which must not be modified.
func firstRows(n int) []int32 {
	if n > sharedRows {
		return sequence(n)
	}
	return sharedFirstRows()[:n]
}

func sequence(n int) []int32 {
	rows := make([]int32, n)
	for i := range rows {
		rows[i] = int32(i)
	}
	return rows
}

var codeBuffers = sync.Pool{New: func() any { return new([]int32) }}

// Copy returns a flat vector of some rows that shares no lent memory with v.
func Copy(v *table.Vector, rows []int32) table.Vector {
	nulls := lookUp(new([]bool), v.Nulls, rows, nil)
	values := *v
	values.Nulls = nil
	if d := v.Form.Dictionary; d != nil {
		codes := codeBuffers.Get().(*[]int32)
		defer codeBuffers.Put(codes)
		rows = lookUp(codes, v.Form.Codes, rows, nil)
		values = d.Values
		if values.Texts != nil && !values.Form.Stable && d.Len <= len(rows)/2 && !areLong(values.Texts[:d.Len]) { // The rows share one copy of each entry.
			values.Texts = slices.Clone(values.Texts[:d.Len])
			values.Form.Stable = true
			table.Own(values.Texts)
		}
	}
	if values.Form.Narrow {
		numbers := make([]table.Number, len(rows))
		for i, row := range rows {
			numbers[i] = Number(values.Integers[row], values.Form.Scale)
		}
		return table.Vector{Nulls: nulls, Numbers: numbers}
	}
	owned := values.Pick(rows)
	owned.Nulls = nulls
	if owned.Texts != nil && !values.Form.Stable {
		for i, null := range nulls {
			if null {
				owned.Texts[i] = ""
			}
		}
		OwnTexts(owned.Texts)
	}
	return owned
}

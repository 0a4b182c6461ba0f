package accumulator

import (
	"bytes"
	"strconv"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// encodePiece sets c.value to what a row adds to a concatenation: a length-prefixed separator, or the key of a JSON
// object, and then the text.
func (c *collection) encodePiece(args []*table.Vector, row int) error {
	a := c.call
	v := args[0]
	b := c.value[:0]
	switch a.Name {
	case "string_agg":
		separator := ""
		if a.DirectArg != nil {
			separator = a.DirectArg.Value.Texts[0]
		} else if len(args) == 2+len(a.OrderBy) && !args[1].Null(row) {
			separator = args[1].Texts[row]
		}
		b = append(rowenc.AppendText(b, separator), v.Texts[row]...)
	case "array_agg":
		b = appendElement(rowenc.AppendText(b, ","), a.ArgTypes[0], v, row)
	case "jsonb_agg":
		b = append(rowenc.AppendText(b, ", "), function.JSONOrNull(v, row)...)
	default:
		if v.Null(row) {
			return eval.ErrNullKey
		}
		b = append(rowenc.AppendText(b, v.Texts[row]), function.JSONOrNull(args[1], row)...)
	}
	c.value = b
	return nil
}

// appendElement appends a value as the text of an array has it.
func appendElement(b []byte, t table.Type, v *table.Vector, row int) []byte {
	switch {
	case v.Null(row):
		return append(b, "NULL"...)
	case t.Kind == table.Int16 || t.Kind == table.Int32 || t.Kind == table.Int64:
		return strconv.AppendInt(b, v.Integers[row], 10)
	}
	text := v.ElementText(t, row)
	if mayNeedQuotes(text) {
		array := table.ArrayText([]table.Element{{Text: text}})
		text = array[1 : len(array)-1]
	}
	return append(b, text...)
}

func mayNeedQuotes(text string) bool {
	for i := range len(text) {
		if c := text[i]; c <= ',' || c == '\\' || c == '{' || c == '}' {
			return true
		}
	}
	return text == "" || len(text) == len("null") && text[0]|0x20 == 'n'
}

func (c *collection) finishEntries(from, n int) (err error) {
	if from == 0 {
		if c.sorted, err = c.sorter.Sort(c.options.Context); err != nil {
			return err
		}
	}
	c.reserveText(from)
	for i, count := range c.counts.rows[from : from+n] {
		switch {
		case count == 0:
		case c.ranks:
			err = c.rankEntries(int(count), i)
		case c.call.Name == "jsonb_object_agg":
			err = c.buildObject(int(count), i)
		default:
			err = c.concatenate(int(count), i)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// reserveText empties c.text, and makes room in it if a group has a large result.
func (c *collection) reserveText(id int) {
	c.text = c.text[:0]
	size := c.sizes[id] - c.counts.rows[id] + int64(len("[]"))
	if size > max(batchBytes, int64(cap(c.text))) && c.call.Name != "jsonb_object_agg" {
		c.resultMemory.Set(size)
		c.text = make([]byte, 0, size)
	}
}

// next returns the next entry, which is the kth of its group.
func (c *collection) next(k int) (key, value []byte, err error) {
	if k%eval.RowsPerChunk == eval.RowsPerChunk-1 && c.options.Context.Err() != nil {
		return nil, nil, c.options.Context.Err()
	}
	entry, err := c.sorted.Next()
	if err != nil {
		return nil, nil, err
	}
	return entry.Key, entry.Value, nil
}

// concatenate sets row i of the result to the next count entries.
func (c *collection) concatenate(count, i int) error {
	var opening, closing string
	switch c.call.Name {
	case "array_agg":
		opening, closing = "{", "}"
	case "jsonb_agg":
		opening, closing = "[", "]"
	}
	start := len(c.text)
	b := append(c.text, opening...)
	for k := range count {
		_, value, err := c.next(k)
		if err != nil {
			return err
		}
		piece := rowenc.Lent(value)
		if separator := rowenc.Uvarint(&piece); k == 0 {
			piece = piece[separator:]
		}
		if opening == "" && len(b)-start+len(piece) > function.MaxString {
			return eval.ErrLongResult
		}
		b = append(b, piece...)
	}
	c.text = append(b, closing...)
	c.results[0].Texts[i] = rowenc.Lent(c.text[start:])
	return nil
}

// memberBytes is what a member of a JSON object counts beyond its key and value.
const memberBytes = 16

// buildObject sets row i of the result to the JSON object of the next count entries, which may repeat their keys.
func (c *collection) buildObject(count, i int) error {
	var object function.Object
	var size int64
	lengths := map[string]int{}
	for k := range count {
		_, value, err := c.next(k)
		if err != nil {
			return err
		}
		key, member := rowenc.CutText(string(value))
		object.Set(key, member)
		size += int64(len(value) + memberBytes - lengths[key])
		lengths[key] = len(value) + memberBytes
		if size > c.maxResult {
			return c.resultTooLarge()
		}
	}
	c.results[0].Texts[i] = object.String()
	return nil
}

// entryModes finds the first of the longest runs of equal keys.
type entryModes struct {
	key, first, best []byte
	length, longest  int
}

func (m *entryModes) add(key, value []byte) {
	if m.length == 0 || !bytes.Equal(key, m.key) {
		m.key = append(m.key[:0], key...)
		m.first = append(m.first[:0], value...)
		m.length = 0
	}
	m.length++
	if m.length > m.longest {
		m.longest = m.length
		m.best = append(m.best[:0], m.first...)
	}
}

// rankEntries sets row i of the results to the percentiles and modes of the next count entries.
func (c *collection) rankEntries(count, i int) error {
	c.modes.length = 0
	c.modes.longest = 0
	hasMode := false
	for j := range c.results {
		r := &c.results[j]
		r.position = eval.PercentilePosition{Low: -1, High: -1}
		if r.function.Name == "mode" {
			hasMode = true
		} else if !r.alwaysNull() {
			r.position = eval.PercentileOf(r.function.AggregateCall, count)
		}
	}
	for k := range count {
		key, value, err := c.next(k)
		if err != nil {
			return err
		}
		if hasMode {
			c.modes.add(key, value)
		}
		for j := range c.results {
			r := &c.results[j]
			if k == r.position.Low {
				c.setResult(r, i, value)
			}
			if k == r.position.High && r.position.Continuous {
				high, _ := rowenc.CutFloat(rowenc.Lent(value))
				r.Floats[i] = r.position.Interpolate(r.Floats[i], high)
			}
		}
	}
	for j := range c.results {
		if r := &c.results[j]; r.function.Name == "mode" {
			c.setResult(r, i, c.modes.best)
		}
	}
	return nil
}

func (c *collection) setResult(r *collectionResult, i int, value []byte) {
	start := len(c.text)
	c.text = append(c.text, value...)
	rowenc.ReadValue(rowenc.Lent(c.text[start:]), c.words.store, &r.Vector, i)
}

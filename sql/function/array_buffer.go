package function

import (
	"strings"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/format/arraytext"
	"github.com/weirflow/weir/table"
)

// arrayBuffer is the memory in which a kernel reads and writes one array at a time.
type arrayBuffer struct {
	elements []table.Element
	values   table.Vector
	capacity int // of values
	parser   Parser
	bytes    []byte
}

// read returns the elements of an array, which the caller may modify.
func (b *arrayBuffer) read(array string) (_ []table.Element, err error) {
	b.elements, err = arraytext.Parse(b.elements, array)
	return b.elements, err
}

// readValues also converts the elements. All calls must pass the same type.
func (b *arrayBuffer) readValues(t *table.Type, array string) (*table.Vector, []table.Element, error) {
	if b.parser == nil {
		b.parser = ParserOf(*t)
	}
	all, err := b.read(array)
	if b.capacity != cap(all) {
		b.capacity = cap(all)
		b.values = table.NewVector(t.Kind.Store(), b.capacity)
		b.values.Nulls = make([]bool, b.capacity)
	}
	for i, e := range all {
		b.values.Nulls[i] = e.Null
		if !e.Null && err == nil {
			err = b.parser(&b.values, i, e.Text)
		}
	}
	return &b.values, all, err
}

// write returns an array in the memory of a call.
func (b *arrayBuffer) write(e *Call, all []table.Element) string {
	return b.keep(e, arraytext.Append(b.bytes[:0], all))
}

// keep moves a string that has been built in b.bytes to the memory of a call.
func (b *arrayBuffer) keep(e *Call, built []byte) string {
	if cap(built) > maxScratch {
		return vector.String(built)
	}
	b.bytes = built
	return e.Strings.Clone(vector.String(built))
}

// Split splits s at each occurrence of a delimiter. It overwrites memory.
func Split(memory []table.Element, s, by string) []table.Element {
	parts := arraytext.Reuse(memory)
	if s == "" {
		return parts
	}
	for by != "" {
		end := strings.Index(s, by)
		if end < 0 {
			break
		}
		parts = append(parts, table.Element{Text: s[:end]})
		s = s[end+len(by):]
	}
	return append(parts, table.Element{Text: s})
}

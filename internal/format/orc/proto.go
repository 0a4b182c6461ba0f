package orc

import (
	"iter"

	"google.golang.org/protobuf/encoding/protowire"
)

// field is a field of a Protocol Buffers message. The field numbers in this package are those of orc_proto.proto.
type field struct {
	number protowire.Number
	value  uint64 // of a varint or a double
	data   []byte // of a string, a message or a packed list; otherwise nil
}

func (f field) signed() int64 { return protowire.DecodeZigZag(f.value) }

// count returns the value as a length or an index. Sums of a few counts cannot overflow.
func (f field) count() int64 { return int64(min(f.value, 1<<56)) }

// parser reads messages, and keeps the first error. Generated code would decode the statistics of all columns and row
// groups, of which a scan needs few.
type parser struct{ err error }

func (p *parser) fields(message []byte) iter.Seq[field] {
	return func(yield func(field) bool) {
		for b := message; len(b) > 0 && p.err == nil; {
			number, typ, n := protowire.ConsumeTag(b)
			f := field{number: number}
			if n >= 0 {
				b = b[n:]
				switch typ {
				case protowire.VarintType:
					f.value, n = protowire.ConsumeVarint(b)
				case protowire.Fixed64Type:
					f.value, n = protowire.ConsumeFixed64(b)
				case protowire.BytesType:
					f.data, n = protowire.ConsumeBytes(b)
				default:
					n = protowire.ConsumeFieldValue(number, typ, b)
				}
			}
			if n < 0 {
				p.err = corrupt("a metadata message cannot be parsed")
				return
			}
			b = b[n:]
			if !yield(f) {
				return
			}
		}
	}
}

// appendList appends the values of a repeated integer field, which may be packed.
func (p *parser) appendList(to []uint64, f field) []uint64 {
	if f.data == nil {
		return append(to, f.value)
	}
	for b := f.data; len(b) > 0; {
		value, n := protowire.ConsumeVarint(b)
		if n < 0 || len(to) > maxItems {
			p.err = corrupt("a list in the metadata cannot be parsed")
			break
		}
		to = append(to, value)
		b = b[n:]
	}
	return to
}

// maxItems limits the number of types, stripes and row groups, which need more memory than their messages have.
const maxItems = 1 << 19

// appendMessage appends the content of a field to a list of at most maxItems.
func (p *parser) appendMessage(to [][]byte, f field) [][]byte {
	if len(to) == maxItems {
		p.err = unsupported("a list of more than %d items in the metadata", maxItems)
	}
	return append(to, f.data)
}

// messages returns the contents of the repeated field 1.
func (p *parser) messages(message []byte) (all [][]byte) {
	for f := range p.fields(message) {
		if f.number == 1 {
			all = p.appendMessage(all, f)
		}
	}
	return all
}

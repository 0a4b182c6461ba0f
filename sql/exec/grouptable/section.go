package grouptable

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// Splitter divides the rows of columns among partitions, and packs those of each partition into a section. A plane is
// stored as its least value and the differences from that, in 0, 1, 2, 4 or 8 bytes each. The zero value is ready to use.
//
// All sections use the same widths. Their sizes are therefore known in advance, and each plane is read in sequence and
// scattered to its final places, without sorting the rows.
type Splitter struct {
	columns []*Column
	// These have an element for each row: its partition, and its position in that.
	partitions, positions []int32
	// These have an element for each partition.
	counts []int32
	sizes  []int

	packings []packing
	header   []byte
}

// packing describes how a plane is stored.
type packing struct {
	least int64
	width int
}

// countBytes is the size of the row count with which a section starts.
const countBytes = 4

// Plan prepares n sections. Row i of the columns goes to section partitions[i]. The arguments must not change until the
// sections have been appended.
func (s *Splitter) Plan(columns []*Column, partitions []int32, n int) {
	s.columns = columns
	s.partitions = partitions
	counts := resize(&s.counts, n)
	clear(counts)
	positions := resize(&s.positions, len(partitions))
	for i, p := range partitions {
		positions[i] = counts[p]
		counts[p]++
	}
	rowBytes := s.describe(columns)
	var length [binary.MaxVarintLen64]byte
	fixedBytes := countBytes + binary.PutUvarint(length[:], uint64(len(s.header))) + len(s.header)
	sizes := resize(&s.sizes, n)
	for p, count := range counts {
		sizes[p] = min(int(count), 1)*fixedBytes + int(count)*rowBytes
	}
	for _, c := range columns {
		if c.store == table.InTexts {
			for i, length := range c.Integers() {
				sizes[partitions[i]] += int(length)
			}
		}
	}
}

// Size returns the length of a partition's section, which is 0 if that has no rows.
func (s *Splitter) Size(partition int) int { return s.sizes[partition] }

// Positions returns the index of each row in its section.
func (s *Splitter) Positions() []int32 { return s.positions }

// describe chooses the packings, encodes them in the header, and returns the total of their widths.
func (s *Splitter) describe(columns []*Column) (rowBytes int) {
	s.packings = s.packings[:0]
	s.header = s.header[:0]
	for _, c := range columns {
		present := len(s.header)
		s.header = append(s.header, 0)
		for i := range c.planes {
			least, greatest := c.planes[i].bounds()
			p := packing{least, [...]int{0, 1, 2, 4, 4, 8, 8, 8, 8}[(bits.Len64(uint64(greatest-least))+7)/8]}
			s.packings = append(s.packings, p)
			rowBytes += p.width
			if p != (packing{}) {
				s.header[present] |= 1 << i
				s.header = binary.AppendVarint(append(s.header, byte(p.width)), p.least)
			}
		}
	}
	return rowBytes
}

// Append appends the section of each partition to its block.
func (s *Splitter) Append(blocks [][]byte) {
	for p, count := range s.counts {
		if count > 0 {
			b := binary.LittleEndian.AppendUint32(slices.Grow(blocks[p], s.sizes[p]), uint32(count))
			blocks[p] = rowenc.AppendText(b, rowenc.Lent(s.header))
		}
	}
	for j, c := range s.columns {
		for i := range c.planes {
			s.scatter(blocks, c.planes[i].words, s.packings[j*planeCount+i])
		}
		if c.store == table.InTexts {
			for i, p := range s.partitions {
				b := &blocks[p]
				*b = append(*b, c.text(i)...)
			}
		}
	}
}

// spare returns the place of a value in the spare capacity of a block.
func spare(block []byte, position int32, width int) []byte {
	at := len(block) + width*int(position)
	return block[at : at+width : at+width]
}

func (s *Splitter) scatter(blocks [][]byte, words []int64, as packing) {
	positions := s.positions[:len(words)]
	partitions := s.partitions[:len(words)]
	switch as.width {
	case 0:
		return
	case 1:
		for i, word := range words {
			spare(blocks[partitions[i]], positions[i], 1)[0] = byte(word - as.least)
		}
	case 2:
		for i, word := range words {
			binary.LittleEndian.PutUint16(spare(blocks[partitions[i]], positions[i], 2), uint16(word-as.least))
		}
	case 4:
		for i, word := range words {
			binary.LittleEndian.PutUint32(spare(blocks[partitions[i]], positions[i], 4), uint32(word-as.least))
		}
	default:
		for i, word := range words {
			binary.LittleEndian.PutUint64(spare(blocks[partitions[i]], positions[i], 8), uint64(word-as.least))
		}
	}
	for p, count := range s.counts {
		blocks[p] = blocks[p][:len(blocks[p])+as.width*int(count)]
	}
}

// SectionRows returns the number of rows in a section.
func SectionRows(section string) int {
	if section == "" {
		return 0
	}
	return int(binary.LittleEndian.Uint32([]byte(section[:countBytes])))
}

// AppendSection adds the rows of a section, and returns their number. It trusts the section, which comes from this job
// or from a file whose checksums have been verified.
func (s *Columns) AppendSection(section string) int {
	n := SectionRows(section)
	if n == 0 {
		return 0
	}
	header, data := rowenc.CutText(section[countBytes:])
	for _, c := range s.All {
		have := c.len()
		present := header[0]
		header = header[1:]
		for i := range c.planes {
			var as packing
			if present&(1<<i) != 0 {
				as.width = int(header[0])
				header = header[1:]
				as.least = rowenc.Varint(&header)
			}
			if as.width == 0 && i != valuePlane {
				c.planes[i].repeat(have, n, as.least)
				continue
			}
			unpack(c.planes[i].extend(have, n), data[:n*as.width], as)
			data = data[n*as.width:]
		}
		if c.store == table.InTexts {
			texts := c.extendTexts(n)
			for k, length := range c.Integers()[have:] {
				texts[k] = data[:length]
				data = data[length:]
			}
			c.retainTexts()
		}
	}
	return n
}

func unpack(words []int64, packed string, as packing) {
	data := unsafe.Slice(unsafe.StringData(packed), len(packed))
	switch as.width {
	case 0:
		fill(words, as.least)
	case 1:
		for i, b := range data[:len(words)] {
			words[i] = as.least + int64(b)
		}
	case 2:
		for i := range words {
			words[i] = as.least + int64(binary.LittleEndian.Uint16(data[2*i:2*i+2:2*i+2]))
		}
	case 4:
		for i := range words {
			words[i] = as.least + int64(binary.LittleEndian.Uint32(data[4*i:4*i+4:4*i+4]))
		}
	default:
		for i := range words {
			words[i] = as.least + int64(binary.LittleEndian.Uint64(data[8*i:8*i+8:8*i+8]))
		}
	}
}

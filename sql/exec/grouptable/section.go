package grouptable

import (
	"encoding/binary"
	"math/bits"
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
	data      []byte
	positions []int32 // of each row in its section
	used      []int32 // the partitions that have rows
	// These have an element for each partition.
	counts       []int32
	starts, ends []int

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

// Split replaces the sections by n new ones. Row i of the columns goes to section partitions[i].
func (s *Splitter) Split(columns []*Column, partitions []int32, n int) {
	counts := resize(&s.counts, n)
	clear(counts)
	positions := resize(&s.positions, len(partitions))
	for i, p := range partitions {
		positions[i] = counts[p]
		counts[p]++
	}
	s.allocate(columns, partitions)
	for j, c := range columns {
		for i := range c.planes {
			s.scatter(c.planes[i].words, s.packings[j*planeCount+i], partitions)
		}
		if c.store == table.InTexts {
			for i, p := range partitions {
				s.ends[p] += copy(s.data[s.ends[p]:], c.text(i))
			}
		}
	}
}

// Section returns the section of a partition, which is empty if that has no rows. It is valid until the next split.
func (s *Splitter) Section(partition int) []byte {
	return s.data[s.starts[partition]:s.ends[partition]]
}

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

// allocate places the sections in data, and writes their headers.
func (s *Splitter) allocate(columns []*Column, partitions []int32) {
	rowBytes := s.describe(columns)
	textBytes := resize(&s.ends, len(s.counts))
	clear(textBytes)
	for _, c := range columns {
		if c.store == table.InTexts {
			for i, length := range c.Integers() {
				textBytes[partitions[i]] += int(length)
			}
		}
	}
	var length [binary.MaxVarintLen64]byte
	headerLength := binary.AppendUvarint(length[:0], uint64(len(s.header)))
	resize(&s.starts, len(s.counts))
	s.used = s.used[:0]
	size := 0
	for p, count := range s.counts {
		s.starts[p] = size
		if count > 0 {
			s.used = append(s.used, int32(p))
			size += countBytes + len(headerLength) + len(s.header) + int(count)*rowBytes + textBytes[p]
		}
	}
	resize(&s.data, size)
	copy(s.ends, s.starts)
	for _, p := range s.used {
		b := binary.LittleEndian.AppendUint32(s.data[:s.starts[p]], uint32(s.counts[p]))
		s.ends[p] = len(append(append(b, headerLength...), s.header...))
	}
}

func (s *Splitter) scatter(words []int64, as packing, partitions []int32) {
	if as.width == 0 {
		return
	}
	data := s.data
	ends := s.ends
	positions := s.positions[:len(words)]
	partitions = partitions[:len(words)]
	switch as.width {
	case 1:
		for i, word := range words {
			data[ends[partitions[i]]+int(positions[i])] = byte(word - as.least)
		}
	case 2:
		for i, word := range words {
			at := ends[partitions[i]] + 2*int(positions[i])
			binary.LittleEndian.PutUint16(data[at:at+2:at+2], uint16(word-as.least))
		}
	case 4:
		for i, word := range words {
			at := ends[partitions[i]] + 4*int(positions[i])
			binary.LittleEndian.PutUint32(data[at:at+4:at+4], uint32(word-as.least))
		}
	default:
		for i, word := range words {
			at := ends[partitions[i]] + 8*int(positions[i])
			binary.LittleEndian.PutUint64(data[at:at+8:at+8], uint64(word-as.least))
		}
	}
	for _, p := range s.used {
		ends[p] += as.width * int(s.counts[p])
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

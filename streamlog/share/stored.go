package share

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
)

// Encode returns the stored form: the start, and then the length of each run with its number of deliveries, or -1 if it is
// done. A delivery in progress does not count, so that a failover does not use up a record's attempts.
func (p *Partition) Encode() []byte {
	b := binary.AppendVarint(nil, p.start)
	for i, r := range p.runs[:len(p.runs)-1] {
		if !r.available() {
			r.deliveries--
		}
		b = binary.AppendVarint(binary.AppendVarint(b, r.end-p.startOf(i)), int64(r.deliveries))
	}
	return b
}

var errStored = errors.New("the stored state of a share group is not valid")

// Decode reads what [Partition.Encode] has returned.
func Decode(b []byte) (*Partition, error) {
	var numbers []int64
	for len(b) > 0 {
		v, n := binary.Varint(b)
		if n <= 0 {
			return nil, errStored
		}
		numbers = append(numbers, v)
		b = b[n:]
	}
	if len(numbers)%2 == 0 {
		return nil, errStored
	}
	p := &Partition{start: numbers[0]}
	for pair := range slices.Chunk(numbers[1:], 2) {
		p.runs = append(p.runs, run{p.startOf(len(p.runs)) + pair[0], state{done: pair[1] < 0, deliveries: int16(max(pair[1], 0))}})
	}
	p.runs = append(p.runs, run{end: math.MaxInt64})
	p.merge()
	return p, nil
}

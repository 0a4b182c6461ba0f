package store

import (
	"encoding/binary"
	"fmt"
	"iter"

	"github.com/weirflow/weir/checkpoint"
)

// chunks divides data where its content says, by a gear hash, so that an edit changes only the chunks around it.
func chunks(data []byte) iter.Seq2[int, []byte] {
	const minBytes, meanBits = 64, 8
	return func(yield func(int, []byte) bool) {
		var hash uint64
		start := 0
		for i, b := range data {
			hash = hash<<1 + (uint64(b)+1)*0x9e3779b97f4a7c15
			if hash>>(64-meanBits) == 0 && i-start >= minBytes {
				if !yield(start, data[start:i]) {
					return
				}
				start = i
			}
		}
		yield(start, data[start:])
	}
}

// deltaEncoder encodes bytes as their difference from a base.
type deltaEncoder struct {
	base string
	// offsets has the position of each chunk of the base.
	offsets map[string]int
}

func newDeltaEncoder(base []byte) *deltaEncoder {
	e := &deltaEncoder{string(base), map[string]int{}}
	for at, chunk := range chunks(base) {
		e.offsets[e.base[at:at+len(chunk)]] = at
	}
	return e
}

// encode returns a sequence of steps, each of which adds some literal bytes and then a range of the base.
func (e *deltaEncoder) encode(data []byte) (delta []byte) {
	done := 0
	step := func(start, from, length int) {
		for _, n := range []int{start - done, from, length} {
			delta = binary.AppendUvarint(delta, uint64(n))
		}
		delta = append(delta, data[done:start]...)
		done = start + length
	}
	for start, chunk := range chunks(data) {
		if start+len(chunk) <= done {
			continue
		}
		from, found := e.offsets[string(chunk)]
		if !found {
			continue
		}
		shift := from - start
		end := start + len(chunk)
		start = max(start, done)
		for start > done && start+shift > 0 && data[start-1] == e.base[start+shift-1] {
			start--
		}
		for end < len(data) && end+shift < len(e.base) && data[end] == e.base[end+shift] {
			end++
		}
		step(start, start+shift, end-start)
	}
	step(len(data), 0, 0)
	return delta
}

var errBadDelta = fmt.Errorf("%w: the manifest does not fit its base", checkpoint.ErrCorrupt)

// applyDelta is the inverse of [deltaEncoder.encode].
func applyDelta(base, delta []byte) (data []byte, _ error) {
	for len(delta) > 0 {
		var literal, from, length uint64
		for _, field := range []*uint64{&literal, &from, &length} {
			value, n := binary.Uvarint(delta)
			if n <= 0 {
				return nil, errBadDelta
			}
			*field = value
			delta = delta[n:]
		}
		if literal > uint64(len(delta)) || from > uint64(len(base)) || length > uint64(len(base))-from {
			return nil, errBadDelta
		}
		data = append(append(data, delta[:literal]...), base[from:from+length]...)
		delta = delta[literal:]
	}
	return data, nil
}

package shuffle

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
)

// Replay reads what a [Recorder] wrote and hands it to a receiver, batch by batch. It
// implements [Replayer].
//
// The records may have been written by an earlier version of the type: fields are
// found by name, as in state.
type Replay struct {
	codec  *codec.Type
	summer *Summer // nil where only records are counted
	to     func(*flow.Rows) error
	keep   func(flow.Hash) bool // nil keeps all
	data   []byte               // what is left
	offset int                  // of data, for errors
	read   int64                // records, kept or not
	ended  bool
	count  Count
	batch  flow.Rows
}

// NewReplay reads the header. to is a receiver of records of type t. keep, where it is not
// nil, chooses the records by the hash of their key. With hashes the count has sums too. The
// errors are [ErrCorrupt], and those of codec.Codec.Reading where t cannot hold what was written.
func NewReplay(t *Type, data []byte, to any, keep func(flow.Hash) bool, hashes bool) (*Replay, error) {
	r := &Replay{keep: keep, data: data, to: t.entry(to)}
	if r.to == nil {
		return nil, fmt.Errorf("shuffle: records in flight of %s cannot be given to %T", t.Go(), to)
	}
	if hashes {
		r.summer = NewSummer(t.Type)
	}
	if len(data) < len(inFlightMagic) || string(data[:len(inFlightMagic)]) != inFlightMagic {
		return nil, r.corrupt("they begin with %q, expected %q", data[:min(len(data), len(inFlightMagic))], inFlightMagic)
	}
	r.skip(len(inFlightMagic))
	head, err := r.frame()
	if err != nil {
		return nil, err
	}
	schemas, err := codec.For[codec.Schema]()
	if err != nil {
		return nil, fmt.Errorf("shuffle: the schema of records in flight: %w", err)
	}
	var written codec.Schema
	if rest, err := schemas.Decode(head, &written); err != nil {
		return nil, r.corrupt("the schema: %v", err)
	} else if len(rest) > 0 {
		return nil, r.corrupt("%d trailing bytes after the schema", len(rest))
	}
	if r.codec, err = t.Reading(written, codec.ForValue); err != nil {
		return nil, fmt.Errorf("shuffle: records in flight: %w", err)
	}
	return r, nil
}

func (r *Replay) corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: at byte %d: %s", ErrCorrupt, r.offset, fmt.Sprintf(format, args...))
}

func (r *Replay) skip(n int) {
	r.data = r.data[n:]
	r.offset += n
}

// frame reads a length, a sum, and what they are of; nil for the end.
func (r *Replay) frame() ([]byte, error) {
	if len(r.data) < 8 {
		return nil, r.corrupt("%d bytes are left and the end is missing", len(r.data))
	}
	n := binary.LittleEndian.Uint32(r.data)
	sum := binary.LittleEndian.Uint32(r.data[4:])
	end := n == 0
	if end {
		n = 8
	}
	if uint64(n) > uint64(len(r.data)-8) {
		return nil, r.corrupt("%d bytes are needed, but %d are left", n, len(r.data)-8)
	}
	body := r.data[8 : 8+n]
	if got := crc32.Checksum(body, castagnoli); got != sum {
		return nil, r.corrupt("the CRC-32C of the next %d bytes is %08x and not %08x", n, got, sum)
	}
	r.skip(8 + int(n))
	if !end {
		return body, nil
	}
	if want := binary.LittleEndian.Uint64(body); want != uint64(r.read) {
		return nil, r.corrupt("%d records were written and there are %d", want, r.read)
	}
	if len(r.data) > 0 {
		return nil, r.corrupt("%d trailing bytes after the end", len(r.data))
	}
	return nil, nil
}

// Next hands the next batch to the receiver.
func (r *Replay) Next() (records int, ok bool, err error) {
	for !r.ended {
		body, err := r.frame()
		if err != nil {
			return 0, false, err
		}
		if body == nil {
			r.ended = true
			break
		}
		if err := r.decode(body); err != nil {
			return 0, false, err
		}
		r.read += int64(r.batch.Values.Len)
		if err := r.filter(); err != nil {
			return 0, false, err
		}
		n := Count{Records: int64(r.batch.Values.Len)}
		if n.Records == 0 {
			continue
		}
		if r.summer != nil {
			if n, err = r.summer.Batch(&r.batch); err != nil {
				return 0, false, err
			}
		}
		r.count.Add(n)
		return int(n.Records), true, r.to(&r.batch)
	}
	return 0, false, nil
}

// Count is what was handed over so far.
func (r *Replay) Count() Count { return r.count }

// decode reads a frame's body into the batch.
func (r *Replay) decode(body []byte) (err error) {
	b := &r.batch
	b.Reset(r.codec.Layout())
	if len(body) == 0 || body[0]&^(hasTimes|hasHashes) != 0 {
		return r.corrupt("the previous frame has an unknown flag")
	}
	flags, rest := body[0], body[1:]
	if rest, err = r.codec.DecodeValues(rest, &b.Values); err != nil {
		return r.corrupt("the previous frame: %v", err)
	}
	columns := 0
	for f := flags; f != 0; f &= f - 1 {
		columns++
	}
	if n := b.Values.Len; n == 0 || len(rest) != 8*n*columns {
		return r.corrupt("the previous frame has %d records and %d bytes of times and hashes", n, len(rest))
	}
	if flags&hasTimes != 0 {
		for range b.Values.Len {
			b.Times = append(b.Times, flow.Time(binary.LittleEndian.Uint64(rest)))
			rest = rest[8:]
		}
	}
	if flags&hasHashes != 0 {
		for range b.Values.Len {
			b.Hashes = append(b.Hashes, flow.Hash(binary.LittleEndian.Uint64(rest)))
			rest = rest[8:]
		}
	}
	return nil
}

// filter takes out of the batch what is not to be kept.
func (r *Replay) filter() error {
	if r.keep == nil {
		return nil
	}
	b := &r.batch
	if len(b.Hashes) == 0 {
		return errors.New("shuffle: records in flight have no key hashes and cannot be redistributed: their " +
			"input was not partitioned by key; restore from an aligned checkpoint or a savepoint")
	}
	n, l := 0, r.codec.Layout()
	for i, h := range b.Hashes {
		if !r.keep(h) {
			continue
		}
		l.Set(l.At(b.Values.Data, n), l.At(b.Values.Data, i))
		b.Hashes[n] = h
		if len(b.Times) > 0 {
			b.Times[n] = b.Times[i]
		}
		n++
	}
	if n < b.Values.Len {
		l.Clear(l.At(b.Values.Data, n), b.Values.Len-n)
	}
	b.Values.Len = n
	b.Hashes = b.Hashes[:n]
	if len(b.Times) > 0 {
		b.Times = b.Times[:n]
	}
	return nil
}

package aggregate

import (
	"encoding/binary"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/hashkey"
	"github.com/weirflow/weir/sql/exec/recordstore"
	"github.com/weirflow/weir/sql/rowenc"
)

// distinctSet holds the values that the DISTINCT aggregates of the groups in memory have counted. Values that do not fit
// are partitioned by their own hash, so a single group can have more distinct values than there is memory.
//
// The Rows of a DISTINCT aggregate's partial result say what it contains. With 0, its Values are candidates that may not
// have been counted. With countedValue, its one Value is the bits and the name of a value that has been counted. A
// positive number marks an ordinary accumulator.
type distinctSet struct {
	distinctDecoder
	// The key of seen is the id of a group followed by the name of a value, as distinctDecoder.read returns it.
	seen keyTable
	bits []uint64 // for each entry, the aggregates that have counted it
	// pending are the values whose lookups are delayed, so that their memory is prefetched together. keys has their keys.
	pending []pendingValue
	hashes  []flow.Hash
	keys    []byte
	// overflow has records with a key of seen. Their row is the bits and, for a candidate, the index of the aggregate
	// and the candidate. It is nil until it is needed.
	overflow *recordstore.Partitions
	row      []byte
}

// pendingValue has the arguments of a call of countOnce.
type pendingValue struct {
	keyEnd, group, aggregate int
	bits                     uint64
	candidate                string
}

const countedValue = -1

func (d *distinctSet) size() int64 { return d.seen.bytes + 8*int64(len(d.bits)) }

func (d *distinctSet) trim() error {
	if d.overflow == nil {
		return nil
	}
	return d.overflow.Trim(nil)
}

func (d *distinctSet) clear() {
	d.overflow.Close()
	d.seen = keyTable{}
	d.bits = nil
	d.overflow = nil
}

func (d *distinctSet) entry(i int) (group int, name string, bits uint64) {
	name, _ = d.seen.get(i)
	group = int(rowenc.Uvarint(&name))
	return group, name, d.bits[i]
}

// appendCounted appends the partial results of a record that marks one value as counted.
func appendCounted(b []byte, aggregates int, name string, bits uint64) []byte {
	owner := int(name[0]) | int(name[1])<<8
	for j := range aggregates {
		var p eval.Partial
		if j == owner {
			p.Rows = countedValue
			p.Values = []string{string(binary.AppendUvarint(nil, bits)) + name}
		}
		b = p.Append(b)
	}
	return b
}

// addDistinct handles the Values of a partial result of aggregate j.
func (a *hashAggregate) addDistinct(id, j int, p *eval.Partial) error {
	d := &a.distinct
	for _, value := range p.Values {
		name := value
		bits := uint64(0)
		candidate := ""
		if p.Rows == countedValue {
			bits = rowenc.Uvarint(&name)
		} else {
			name, bits = d.read(a.aggregates[j], j, value)
			candidate = value
		}
		start := len(d.keys)
		d.keys = append(binary.AppendUvarint(d.keys, uint64(id)), name...)
		d.hashes = append(d.hashes, flow.Hash(hashkey.HashString(rowenc.Lent(d.keys[start:]))))
		if d.pending = append(d.pending, pendingValue{len(d.keys), id, j, bits, candidate}); len(d.pending) == prefetchDistance {
			if err := a.countPending(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *hashAggregate) countPending() (err error) {
	d, start := &a.distinct, 0
	var ids [prefetchDistance]int
	d.seen.prefetch(d.hashes, &ids)
	for i := 0; i < len(d.pending) && err == nil; i++ {
		v := &d.pending[i]
		err = a.countOnce(d.hashes[i], rowenc.Lent(d.keys[start:v.keyEnd]), v.group, v.aggregate, v.bits, v.candidate, a.full, 0)
		start = v.keyEnd
	}
	clear(d.pending)
	d.pending = d.pending[:0]
	d.hashes = d.hashes[:0]
	d.keys = d.keys[:0]
	return err
}

// countOnce adds a value to those of the aggregates in bits that have not counted it. candidate is that value, or empty if
// it is only to be marked as counted. If full is true, a new value is partitioned instead.
func (a *hashAggregate) countOnce(h flow.Hash, key string, id, j int, bits uint64, candidate string, full bool, depth int) error {
	d := &a.distinct
	at := d.seen.find(slotHash(h), key, "", !full)
	if at < 0 {
		if d.overflow == nil {
			d.overflow = recordstore.NewPartitions(a.Context, depth)
		}
		d.row = append(binary.AppendUvarint(binary.AppendUvarint(d.row[:0], bits), uint64(j)), candidate...)
		d.overflow.Add(h, &rowenc.Encoded{Key: key, Row: rowenc.Lent(d.row)})
		return nil
	}
	if at == len(d.bits) {
		d.bits = append(d.bits, 0)
	}
	bits, d.bits[at] = bits&^d.bits[at], bits|d.bits[at]
	if candidate == "" || bits == 0 {
		return nil
	}
	decoded := false
	for bit, j := range d.sets[j] {
		switch {
		case bits&(1<<bit) == 0:
			continue
		case isCount(a.aggregates[j]):
			*a.groups.count(id, j)++
			continue
		case !decoded:
			d.decode(a.aggregates[j], candidate)
			decoded = true
		}
		err := a.aggregates[j].Add(a.groups.load(id, j), &d.value, 0)
		a.groups.store(id, j)
		if err != nil {
			return err
		}
	}
	return nil
}

// finishDistinct counts the values that did not fit in memory, one partition at a time.
func (a *hashAggregate) finishDistinct() error {
	d := &a.distinct
	overflow := d.overflow
	d.overflow = nil
	d.clear()
	if overflow == nil {
		return nil
	}
	defer overflow.Close()
	for i := range recordstore.PartitionCount {
		full := false
		err := overflow.Read(a.Task.Context(), i, func(records []rowenc.Encoded) error {
			for _, r := range records {
				name, candidate := r.Key, r.Row
				id := int(rowenc.Uvarint(&name))
				bits := rowenc.Uvarint(&candidate)
				j := int(rowenc.Uvarint(&candidate))
				h := flow.Hash(hashkey.HashString(r.Key))
				if err := a.countOnce(h, r.Key, id, j, bits, candidate, full, overflow.Depth()+1); err != nil {
					return err
				}
			}
			if overflow.Depth()+1 < recordstore.MaxPartitionDepth && d.size() > recordstore.MinPartitionBytes {
				full = full || !a.memory.TryResize(a.groups.size()+d.size())
			}
			return d.trim()
		})
		if err == nil {
			err = a.finishDistinct()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

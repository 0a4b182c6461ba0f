package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/flow"
)

// Receive puts elements into the bundle, and drops them from expired windows.
func (k *keyedState) Receive(b *flow.Batch[Keyed]) error {
	k.o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	if s := k.o.sides; s != nil && !s.allReady() {
		c := Chunk{Count: int32(len(b.Values))}
		for i := range b.Values {
			c.Data = append(c.Data, b.Values[i].Value...)
		}
		c, err := s.admit(c)
		if err != nil {
			return err
		}
		return k.ready(c)
	}
	k.hashes = hashesOf(b, k.hashes[:0])
	for from := 0; from < len(b.Values); {
		to, size := from, 0
		for ; to < len(b.Values) && size < chunkBytes*len(k.inputs); to++ {
			size += len(b.Values[to].Value)
		}
		if err := k.takeElements(b.Values[from:to], k.hashes[from:to]); err != nil {
			return err
		}
		from = to
	}
	return nil
}

// ready puts elements whose side inputs are ready into the bundle.
func (k *keyedState) ready(c Chunk) error {
	var vals []Keyed
	var hashes []flow.Hash
	for all := asString(c.Data); len(all) > 0; {
		v, err := firstKeyed(k.from.Windowed, k.from.Name, all)
		if err != nil {
			return err
		}
		all = all[len(v.Value):]
		vals, hashes = append(vals, v), append(hashes, keyHash(v.Key()))
	}
	return k.takeElements(vals, hashes)
}

// shardInput is one shard's share of some input.
type shardInput struct {
	size, count int
	data        []byte
}

// takeElements puts elements into the shards of their keys.
func (k *keyedState) takeElements(vals []Keyed, hashes []flow.Hash) error {
	size := 0
	for i := range vals {
		n := len(vals[i].Value)
		k.inputs[shardOf(hashes[i], len(k.inputs))].size += n
		size += n
	}
	room := make([]byte, size)
	for i := range k.inputs {
		s := &k.inputs[i]
		s.data, room = room[:0:s.size], room[s.size:]
		s.size = 0
	}
	inspect := k.input > coder.MinMillis || k.expiring != nil || k.sorted != nil
	for i := range vals {
		s := &k.inputs[shardOf(hashes[i], len(k.inputs))]
		if !inspect {
			s.data = append(s.data, vals[i].Value...)
			s.count++
			continue
		}
		data, err := k.admit(s.data, vals[i], hashes[i])
		if err != nil {
			return err
		}
		if len(data) == len(s.data) {
			continue
		}
		if k.sorted == nil {
			s.data = data
			s.count++
			continue
		}
		if k.header.Time < k.input {
			k.o.Metrics.Late.Add(1) // later elements have already been processed
			continue
		}
		k.sorted.add(stateKey{hashes[i], vals[i].Key()}, k.header.Time.Time(), data[len(s.data):])
	}
	for i := range k.inputs {
		s := k.inputs[i]
		k.inputs[i] = shardInput{}
		if s.count == 0 {
			continue
		}
		if err := k.o.take(piece{shard: i, data: s.data}, s.count); err != nil {
			return err
		}
	}
	return nil
}

// admit appends an element to dst with only its unexpired windows, or drops it if it has none.
func (k *keyedState) admit(dst []byte, v Keyed, h flow.Hash) ([]byte, error) {
	n, err := k.from.Windowed.ReadHeader(asBytes(v.Value), &k.header)
	if err != nil {
		return nil, fmt.Errorf("collection %q: header of an element: %w", k.from.Name, err)
	}
	rest, kept := k.header.Windows, k.windowsLeft[:0]
	count := 0
	for range k.header.Count {
		w, l, err := windowOf(k.from.Windowed.Part(1), rest)
		if err != nil {
			return nil, fmt.Errorf("collection %q: window of an element: %w", k.from.Name, err)
		}
		raw := rest[:l]
		rest = rest[l:]
		if k.strategy.Expired(w, k.input) {
			k.o.Metrics.Late.Add(1)
			continue
		}
		if k.expiring != nil {
			if err := k.scheduleExpiry(stateKey{h, v.Key()}, asString(raw)); err != nil {
				return nil, err
			}
		}
		kept = append(kept, raw...)
		count++
	}
	k.windowsLeft = kept
	switch count {
	case 0:
		return dst, nil
	case k.header.Count:
		return append(dst, v.Value...), nil
	}
	k.header.Windows = kept
	k.header.Count = count
	return append(coder.AppendHeader(dst, &k.header), v.Value[n:]...), nil
}

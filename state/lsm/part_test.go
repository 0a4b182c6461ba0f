package lsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/weirflow/weir/flow"
)

// TestPartSorts: entries come in the order of their groups, ids and keys, those of one key
// in the order in which they were added; also where keys are the same for long, are parts of
// others, or end in zeros.
func TestPartSorts(t *testing.T) {
	type entry struct {
		group flow.KeyGroup
		id    uint16
		key   []byte
		nth   byte
	}
	rapid.Check(t, func(t *rapid.T) {
		piece := rapid.SampledFrom([]string{"", "\x00", "\x00\x00\x00\x00\x00\x00\x00\x00", "channel-", "channel-1", "x"})
		entries := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) entry {
			return entry{group: flow.KeyGroup(5 + rapid.IntRange(0, 2).Draw(t, "group")), id: rapid.Uint16Range(0, 1).Draw(t, "id"),
				key: []byte(piece.Draw(t, "a") + piece.Draw(t, "b") + piece.Draw(t, "c"))}
		}), 0, 200).Draw(t, "entries")
		p := &part{first: 5}
		for i := range entries {
			entries[i].nth = byte(i)
			p.add(entries[i].group, entries[i].id, entries[i].key, []byte{byte(i)})
		}
		slices.SortStableFunc(entries, func(a, b entry) int {
			return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.id, b.id), bytes.Compare(a.key, b.key))
		})
		p.sort(3)
		for i, r := range p.refs {
			key, value := p.entry(r)
			if e := entries[i]; r.group != uint16(e.group) || r.id != e.id || !bytes.Equal(key, e.key) || value[0] != e.nth {
				t.Fatalf("entry %d is %d %d %q, number %d; want %+v", i, r.group, r.id, key, value[0], e)
			}
			if i > 0 {
				a, b := entries[i-1], entries[i]
				if want := a.group == b.group && a.id == b.id && bytes.Equal(a.key, b.key); p.same(p.refs[i-1], r) != want {
					t.Fatalf("entries %d and %d have one key: want %t", i-1, i, want)
				}
			}
		}
	})
}

// TestPartSortsManyEntries reaches the wide radix passes, which the short slices of TestPartSorts do not.
func TestPartSortsManyEntries(t *testing.T) {
	random, p := rand.New(rand.NewPCG(1, 2)), &part{}
	var want [][]byte
	for i := range 30_000 {
		id := []uint16{0, 1, 300, 65_000}[random.IntN(4)]
		key := binary.BigEndian.AppendUint64([]byte("a long common prefix")[:10*random.IntN(3)], random.Uint64()>>random.IntN(64))
		value := binary.BigEndian.AppendUint32(nil, uint32(i))
		p.add(0, id, key, value)
		want = append(want, slices.Concat(appendPrefix(nil, 0, id), key, value))
	}
	slices.SortStableFunc(want, func(a, b []byte) int { return bytes.Compare(a[:len(a)-4], b[:len(b)-4]) })
	p.sort(1)
	for i, r := range p.refs {
		key, value := p.entry(r)
		if got := slices.Concat(appendPrefix(nil, 0, r.id), key, value); !bytes.Equal(got, want[i]) {
			t.Fatalf("entry %d is %x, want %x", i, got, want[i])
		}
	}
}

// TestPartTakesWhatItNeeds: a task with few changes does not take the memory of one with many.
func TestPartTakesWhatItNeeds(t *testing.T) {
	for _, c := range []struct{ entries, most int }{{1, 32 << 10}, {1000, 512 << 10}, {100_000, 16 << 20}} {
		p, room := &part{}, 0
		for range c.entries {
			p.add(0, 0, []byte("a key"), make([]byte, 100))
		}
		for _, s := range p.slabs {
			room += cap(s)
		}
		if room > c.most {
			t.Errorf("%d entries take %d bytes", c.entries, room)
		}
	}
}

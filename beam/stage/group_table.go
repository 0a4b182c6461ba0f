package stage

import (
	"encoding/binary"

	"github.com/weirflow/weir/beam/window"
)

// groupTable is a small hash table that pre-groups the values of a key and window before the sort. If keys repeat, most
// of the data to sort and spill would otherwise be keys and timestamps. It is flushed to the sorter when it is full.
type groupTable struct {
	limit int // in bytes
	// off bypasses the table, for example because keys rarely repeat.
	off       bool
	slots     []uint32 // indexes into groups, plus one
	groups    []groupEntry
	bytes     []byte // keys and values; a value is preceded by the offset of the group's next value and by its length
	windows   []string
	windowIDs map[string]uint32
	count     int
	pair      []byte
}

// groupEntry is the group of one key and window.
type groupEntry struct {
	hash             uint64
	key, keyEnd      uint32
	window           uint32
	first, last      uint32 // offsets of values
	count            uint32
	earliest, latest window.Time
}

// maxTableValue is the size of the largest value that the table accepts.
const maxTableValue = 16 << 10

func newGroupTable(memory int) groupTable {
	return groupTable{limit: min(memory/8, 4<<20), windowIDs: map[string]uint32{}}
}

// add adds a value. It returns false if the table is off or full, or the value is too large.
func (g *groupTable) add(m *member, in []byte) bool {
	value := m.Pair[m.Cut:]
	if g.off || len(value) > maxTableValue || len(g.bytes)+len(m.Pair)+len(g.groups)*groupEntryBytes+valueBytes > g.limit {
		return false
	}
	p := g.find(m, g.windowID(in))
	at := uint32(len(g.bytes))
	g.bytes = append(g.bytes, 0, 0, 0, 0)
	g.bytes = binary.AppendUvarint(g.bytes, uint64(len(value)))
	g.bytes = append(g.bytes, value...)
	if p.count == 0 {
		p.first = at
		p.earliest = m.At
		p.latest = m.At
	} else {
		binary.LittleEndian.PutUint32(g.bytes[p.last:], at)
	}
	p.last = at
	p.count++
	p.earliest, p.latest = min(p.earliest, m.At), max(p.latest, m.At)
	g.count++
	return true
}

// groupEntryBytes approximates the memory of a group and its slots. valueBytes is the overhead of a value.
const (
	groupEntryBytes = 80
	valueBytes      = 4 + binary.MaxVarintLen32
)

// windowID interns a window. Most elements are in the same window as the previous one.
func (g *groupTable) windowID(in []byte) uint32 {
	if n := len(g.groups); n > 0 {
		if w := g.groups[n-1].window; g.windows[w] == string(in) {
			return w
		}
	}
	w, ok := g.windowIDs[string(in)]
	if !ok {
		w = uint32(len(g.windows))
		g.windows = append(g.windows, string(in))
		g.windowIDs[g.windows[w]] = w
	}
	return w
}

// find returns the group of a key and window, and creates it if necessary.
func (g *groupTable) find(m *member, window uint32) *groupEntry {
	if 2*len(g.groups) >= len(g.slots) {
		g.grow()
	}
	mask := uint64(len(g.slots) - 1)
	at := slotOf(m.Hash, window) & mask
	for ; g.slots[at] != 0; at = (at + 1) & mask {
		p := &g.groups[g.slots[at]-1]
		if p.hash == m.Hash && p.window == window && string(g.bytes[p.key:p.keyEnd]) == m.key() {
			return p
		}
	}
	key := uint32(len(g.bytes))
	g.bytes = append(g.bytes, m.key()...)
	g.groups = append(g.groups, groupEntry{hash: m.Hash, key: key, keyEnd: uint32(len(g.bytes)), window: window})
	g.slots[at] = uint32(len(g.groups))
	return &g.groups[len(g.groups)-1]
}

// slotOf returns the start of a group's probe sequence. It remixes the hash, whose upper half also selects the task.
func slotOf(hash uint64, window uint32) uint64 {
	return (hash ^ uint64(window)*0x9e3779b97f4a7c15) * 0xff51afd7ed558ccd >> 29
}

func (g *groupTable) grow() {
	g.slots = make([]uint32, max(1024, 2*len(g.slots)))
	mask := uint64(len(g.slots) - 1)
	for i := range g.groups {
		at := slotOf(g.groups[i].hash, g.groups[i].window) & mask
		for g.slots[at] != 0 {
			at = (at + 1) & mask
		}
		g.slots[at] = uint32(i + 1)
	}
}

// flush calls f with each group as one member, which is valid until the next call, and empties the table.
func (g *groupTable) flush(f func(*member) error) error {
	for i := range g.groups {
		p := &g.groups[i]
		g.pair = append(g.pair[:0], g.bytes[p.key:p.keyEnd]...)
		for at, n := p.first, p.count; n > 0; n-- {
			size, l := binary.Uvarint(g.bytes[at+4:])
			from := at + 4 + uint32(l)
			g.pair = append(g.pair, g.bytes[from:from+uint32(size)]...)
			at = binary.LittleEndian.Uint32(g.bytes[at:])
		}
		m := member{Hash: p.hash, In: g.windows[p.window], At: p.earliest, Span: int64(p.latest - p.earliest), More: p.count - 1,
			Cut: p.keyEnd - p.key, Pair: asString(g.pair)}
		if err := f(&m); err != nil {
			return err
		}
	}
	if g.count > 1000 && g.count < 2*len(g.groups) {
		*g = groupTable{off: true}
		return nil
	}
	clear(g.slots)
	clear(g.windowIDs)
	g.groups = g.groups[:0]
	g.bytes = g.bytes[:0]
	g.windows = g.windows[:0]
	g.count = 0
	return nil
}

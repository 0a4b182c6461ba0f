package lsm

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/rows"
)

const (
	// metaFile is the file of a snapshot that is not Pebble's.
	metaFile  = "STATES"
	metaMagic = "weirlsm\x01"
	// rowsMagic replaces it in a snapshot with row files, which earlier releases would lose.
	rowsMagic = "weirlsm\x02"
	// guardFile is empty, and is listed first in a snapshot with a changelog. When releases up to 0.3.0 rescale, they
	// combine the SSTs that the first MANIFEST lists, which would lose the changelog. If they cannot read that list, they
	// open the snapshot with Pebble instead, which replays the changelog and ignores this file.
	guardFile = "MANIFEST-changelog"
)

// meta says whose the entries of a snapshot are.
type meta struct {
	MaxParallelism int
	KeyGroups      flow.KeyGroupRange
	NextID         uint16 // none of the states has it or a greater one
	States         []savedState
	Files          []savedFile
	Changelog      []string // names among Files, oldest first
}

// pebbleFiles returns the files without those of the changelog.
func (m *meta) pebbleFiles() []savedFile {
	if len(m.Changelog) == 0 {
		return m.Files
	}
	return slices.DeleteFunc(slices.Clone(m.Files), func(f savedFile) bool {
		return f.Name == guardFile || slices.Contains(m.Changelog, f.Name)
	})
}

func (m *meta) changelogBytes() (n uint64) {
	for _, f := range m.Files {
		if slices.Contains(m.Changelog, f.Name) {
			n += uint64(f.Size)
		}
	}
	return n
}

// savedFile is a file of Pebble or of the changelog.
type savedFile struct {
	Name string `msgpack:"name"`
	// Size and CRC32C are of files that are not tables: Pebble would take the list of
	// its files for whole that is cut off. Tables have their own checksums.
	Size   int64  `msgpack:"size"`
	CRC32C uint32 `msgpack:"crc32c"`
}

// savedState is one state of a snapshot.
type savedState struct {
	ID uint16
	state.Stored
	Entries int64
	Counts  []int64 // Entries by key group, of all that the snapshot holds; nil if that is not known
	// Rows indicates that the entries are the index of a table of rows, which has Segments.
	Rows     bool
	Segments []rows.Segment
}

// storedMeta is the form of meta in the file.
type storedMeta struct {
	MaxParallelism int           `msgpack:"maxParallelism"`
	First          uint16        `msgpack:"first"`
	End            uint16        `msgpack:"end"`
	NextID         uint16        `msgpack:"nextID"`
	States         []storedState `msgpack:"states"`
	Files          []savedFile   `msgpack:"files"`
	Changelog      []string      `msgpack:"changelog,omitempty"`
}

type storedState struct {
	ID        uint16         `msgpack:"id"`
	Operator  string         `msgpack:"operator"`
	Name      string         `msgpack:"name"`
	Kind      uint8          `msgpack:"kind"`
	Key       codec.Schema   `msgpack:"key"`
	Namespace codec.Schema   `msgpack:"namespace"`
	Value     codec.Schema   `msgpack:"value"`
	Settled   bool           `msgpack:"settled,omitempty"`
	Told      bool           `msgpack:"told,omitempty"`
	Version   int            `msgpack:"version,omitempty"`
	Life      flow.Time      `msgpack:"life,omitempty"`
	Seen      flow.Time      `msgpack:"seen,omitempty"`
	Entries   int64          `msgpack:"entries"`
	Counts    []int64        `msgpack:"counts"`
	Rows      bool           `msgpack:"rows,omitempty"`
	Segments  []rows.Segment `msgpack:"segments,omitempty"`
}

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	// metaCodec cannot fail: the type is ours, and plain.
	metaCodec = sync.OnceValue(func() *codec.Codec[storedMeta] {
		c, err := codec.For[storedMeta]()
		if err != nil {
			panic("state/lsm: " + err.Error())
		}
		return c
	})
)

func appendMeta(dst []byte, m *meta) []byte {
	s := &storedMeta{MaxParallelism: m.MaxParallelism, First: uint16(m.KeyGroups.First), End: uint16(m.KeyGroups.End), NextID: m.NextID, Files: m.Files}
	s.Changelog = m.Changelog
	magic := metaMagic
	for _, st := range m.States {
		if st.Rows {
			magic = rowsMagic
		}
		s.States = append(s.States, storedState{
			ID: st.ID, Operator: string(st.Descriptor.Operator), Name: st.Descriptor.Name, Kind: uint8(st.Schema.Kind),
			Key: st.Schema.Key, Namespace: st.Schema.Namespace, Value: st.Schema.Value,
			Settled: st.Schema.Settled, Told: st.Schema.Told, Version: st.Schema.Version, Life: st.Schema.Life, Seen: st.Schema.Seen, Entries: st.Entries, Counts: st.Counts,
			Rows: st.Rows, Segments: st.Segments,
		})
	}
	start := len(dst)
	dst = metaCodec().AppendNamed(append(dst, magic...), s)
	return binary.BigEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

func decodeMeta(b []byte) (*meta, error) {
	corrupt := func(format string, args ...any) error {
		return fmt.Errorf("%w: %s: %w", state.ErrCorrupt, metaFile, fmt.Errorf(format, args...))
	}
	n := len(b) - 4
	if n < len(metaMagic) || string(b[:len(metaMagic)]) != metaMagic && string(b[:len(rowsMagic)]) != rowsMagic {
		return nil, corrupt("it begins %q, not %q: it is not a snapshot, or has another format version", b[:min(len(b), len(metaMagic))], metaMagic)
	}
	if crc32.Checksum(b[:n], castagnoli) != binary.BigEndian.Uint32(b[n:]) {
		return nil, corrupt("the checksum is wrong")
	}
	var s storedMeta
	rest, err := metaCodec().Decode(b[len(metaMagic):n], &s)
	if err != nil {
		return nil, corrupt("%w", err)
	}
	if len(rest) > 0 {
		return nil, corrupt("%d trailing bytes", len(rest))
	}
	m := &meta{MaxParallelism: s.MaxParallelism, KeyGroups: flow.KeyGroupRange{First: flow.KeyGroup(s.First), End: flow.KeyGroup(s.End)}, NextID: s.NextID, Files: s.Files}
	if len(s.Changelog) > 0 {
		if s.First >= s.End {
			return nil, corrupt("it has a changelog, but no key groups")
		}
		m.Changelog = s.Changelog
	}
	ids := map[uint16]bool{}
	names := map[[2]string]bool{}
	for _, st := range s.States {
		d := state.Descriptor{Operator: flow.OperatorID(st.Operator), Name: st.Name, Kind: state.Kind(st.Kind)}
		if name := [2]string{st.Operator, st.Name}; ids[st.ID] || names[name] || st.ID >= s.NextID || st.Entries < 0 {
			return nil, corrupt("%s has a duplicate name, a duplicate or invalid id (%d), or an invalid entry count (%d)", d, st.ID, st.Entries)
		} else {
			ids[st.ID], names[name] = true, true
		}
		if err := checkCounts(&st, m.KeyGroups); err != nil {
			return nil, corrupt("%s: %w", d, err)
		}
		m.States = append(m.States, savedState{ID: st.ID, Entries: st.Entries, Counts: st.Counts, Stored: state.Stored{
			Descriptor: d, Schema: state.Schema{Kind: d.Kind, Key: st.Key, Namespace: st.Namespace, Value: st.Value,
				Settled: st.Settled, Told: st.Told, Version: st.Version, Life: st.Life, Seen: st.Seen},
		}, Rows: st.Rows, Segments: st.Segments})
	}
	return m, nil
}

// checkCounts refuses counts by key group that cannot be.
func checkCounts(st *storedState, g flow.KeyGroupRange) error {
	if len(st.Counts) == 0 {
		st.Counts = nil
		return nil
	}
	var sum int64
	for _, n := range st.Counts {
		if n < 0 {
			return fmt.Errorf("%d entries in a key group", n)
		}
		sum += n
	}
	if len(st.Counts) != g.Len() || sum != st.Entries {
		return fmt.Errorf("%d entries in %d key groups, expected %d in %s", sum, len(st.Counts), st.Entries, g)
	}
	return nil
}

// in is how many entries are in the key groups of g, of which the snapshot's are own.
func (st *savedState) in(g, own flow.KeyGroupRange) (counts []int64, ok bool) {
	if st.Counts == nil {
		return nil, false
	}
	return st.Counts[g.First-own.First : g.End-own.First], true
}

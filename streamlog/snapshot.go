package streamlog

import (
	"maps"
	"slices"
)

// snapshot is the stored form of the state. Of the spans it has only the references; each sealed file lists its own.
type snapshot struct {
	ID           [16]byte         `msgpack:"id"`
	LastStream   uint32           `msgpack:"last_stream"`
	Streams      []streamSnapshot `msgpack:"streams"`
	Offsets      []offsetsChange  `msgpack:"offsets"`
	Files        []fileInfo       `msgpack:"files"`
	Packs        *packChange      `msgpack:"packs,omitempty"`
	Unreferenced []string         `msgpack:"unreferenced,omitempty"`
	Values       []valuesChange   `msgpack:"values,omitempty"`
	Txns         []*txn           `msgpack:"txns,omitempty"`
	Blobs        *blobSnapshot    `msgpack:"blobs,omitempty"`
	Shards       *shardSnapshot   `msgpack:"shards,omitempty"`
	Staging      *stagingSnapshot `msgpack:"staging,omitempty"`
	Moves        []movedPartition `msgpack:"moves,omitempty"`
}

type streamSnapshot struct {
	Definition definition              `msgpack:"definition"`
	Partitions []partitionState        `msgpack:"partitions"`
	Markers    map[string]storedMarker `msgpack:"markers,omitempty"`
	Pins       map[string]versionPin   `msgpack:"pins,omitempty"`
	// Txns and Compaction have the partitions that need them, by index.
	Txns       map[int]partitionTxns   `msgpack:"txns,omitempty"`
	Compaction map[int]compactionState `msgpack:"compaction,omitempty"`
}

// snapshot returns a value that shares memory with the state. It is valid until the next entry is applied.
func (s *state) snapshot() *snapshot {
	out := &snapshot{ID: s.id, LastStream: s.lastStream, Unreferenced: slices.Sorted(maps.Keys(s.unreferenced)),
		Txns: s.txns.commands(), Blobs: s.blobs.snapshot(), Shards: s.snapshotShards(), Staging: s.snapshotStaging(), Moves: s.snapshotMoves()}
	for _, st := range s.streams {
		stored := streamSnapshot{Definition: st.definition, Markers: st.markers, Pins: st.pins,
			Txns: map[int]partitionTxns{}, Compaction: map[int]compactionState{}}
		for i, p := range st.partitions {
			stored.Partitions = append(stored.Partitions, p.partitionState)
			if len(p.txns.Open)+len(p.txns.Aborted) > 0 {
				stored.Txns[i] = p.txns
			}
			if c := p.compaction; c.Rewritten != nil || c.Clean+c.Horizon > 0 {
				stored.Compaction[i] = p.compaction
			}
		}
		out.Streams = append(out.Streams, stored)
	}
	for group, offsets := range s.offsets {
		out.Offsets = append(out.Offsets, offsetsChange{Group: group, Put: slices.Collect(maps.Values(offsets))})
	}
	for namespace, values := range s.values {
		out.Values = append(out.Values, valuesChange{namespace, values})
	}
	out.Packs = s.snapshotPacks()
	for _, f := range s.sealed {
		out.Files = append(out.Files, f.fileInfo)
	}
	return out
}

// restore fills an empty state.
func (s *state) restore(from *snapshot) {
	s.id = from.ID
	s.lastStream = from.LastStream
	for _, stored := range from.Streams {
		stored.Definition.Partitions = int32(len(stored.Partitions))
		st := s.define(stored.Definition)
		maps.Copy(st.markers, stored.Markers)
		maps.Copy(st.pins, stored.Pins)
		s.markers += len(st.markers)
		for i, p := range st.partitions {
			p.partitionState = stored.Partitions[i]
			p.txns = stored.Txns[i]
			p.compaction = stored.Compaction[i]
			s.aborted += len(p.txns.Aborted)
			s.chargeProducers(p, producerCost)
		}
	}
	for i := range from.Offsets {
		s.changeOffsets(&from.Offsets[i])
	}
	for i := range from.Values {
		s.changeValues(&from.Values[i])
	}
	for _, t := range from.Txns {
		s.applyTxn(t)
	}
	s.restoreShards(from.Shards)
	s.restoreMoves(from.Moves)
	s.restoreStaging(from.Staging)
	s.blobs.restore(from.Blobs)
	s.swapFiles(&swap{Add: from.Files, Packs: from.Packs})
	s.changeObjects(&objectsChange{Register: from.Unreferenced})
}

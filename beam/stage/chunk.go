package stage

import (
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/operator"
)

// Chunk is a run of concatenated encoded windowed values of one collection. Its producer cuts it at element boundaries,
// and it is not cut again in transit.
//
// Data is immutable once the chunk has been sent, so chunks may share it and a receiver may retain it. Retaining it may
// keep a larger buffer alive.
type Chunk struct {
	Data []byte `msgpack:"d"`
	// Count is the number of elements, at least one.
	Count int32 `msgpack:"n"`
	// Rest is the name of a large group: see largeGroup. If Values is set, the chunk has some of the group's values,
	// and the Counts of these chunks add up to the number of values. Otherwise it has only the group's element, which
	// follows the values.
	Rest   string `msgpack:"r"`
	Values bool   `msgpack:"v"`
}

// Keyed is one encoded windowed value, in which Value[From:To] is the encoded key. It is a view into the bytes of a chunk.
type Keyed struct {
	Value string `msgpack:"v"`
	From  uint32 `msgpack:"f"`
	To    uint32 `msgpack:"t"`
}

// Key returns the encoded key. Key coders are deterministic, so equal keys have equal bytes.
func (k Keyed) Key() string { return k.Value[k.From:k.To] }

// The record type names on graph edges.
const (
	chunkType = "stage.Chunk"
	keyedType = "stage.Keyed"
)

// keyOf extracts and hashes the key of an element. Keys are strings, which can always be hashed.
var keyOf = func() operator.Key[Keyed, string] {
	k, err := operator.NewKey(Keyed.Key)
	if err != nil {
		panic("stage: keys have no hash: " + err.Error())
	}
	return k
}()

// keyHash hashes an encoded key.
var keyHash = func() func(string) flow.Hash {
	h, err := keyhash.For[string]()
	if err != nil {
		panic("stage: keys have no hash: " + err.Error())
	}
	return h
}()

// hashesOf returns the key hashes of a batch: those that came with it, or else new ones in buf.
func hashesOf(b *flow.Batch[Keyed], buf []flow.Hash) []flow.Hash {
	return operator.HashesOf(b, keyOf.Hash, buf)
}

// asString returns b as a string without copying. b must never be modified afterwards.
func asString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// asBytes returns s as bytes without copying. The result must not be modified.
func asBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

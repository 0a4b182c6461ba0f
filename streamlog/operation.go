package streamlog

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/streamlog/batch"
)

// The metadata of a journal entry is a sequence of operations, each of which begins with its kind.
const (
	kindAppend  = 1
	kindCommand = 2
	// The remaining kinds append a batch of a producer's transaction, or the marker that ends it.
	kindTransactional = 3
	kindCommit        = 4
	kindAbort         = 5
)

func isAppend(kind byte) bool { return kind >= kindAppend && kind <= kindAbort && kind != kindCommand }

var le = binary.LittleEndian

// partitionID identifies a partition. Stream numbers are never reused, so the data of a deleted stream cannot appear in
// a new stream with the same name.
type partitionID struct {
	Stream uint32 `msgpack:"s"`
	Index  int32  `msgpack:"p"`
}

// appendOp adds a batch of the entry's payload to a partition. Its position is relative to the payload.
type appendOp struct {
	kind      byte
	partition partitionID
	producer  batch.Producer
	location
}

const appendOpSize = 23 + locationSize

func (op appendOp) isMarker() bool { return op.kind == kindCommit || op.kind == kindAbort }

func (op appendOp) appendTo(b []byte) []byte {
	b = le.AppendUint32(append(b, op.kind), op.partition.Stream)
	b = le.AppendUint32(b, uint32(op.partition.Index))
	b = le.AppendUint64(b, uint64(op.producer.ID))
	b = le.AppendUint16(b, uint16(op.producer.Epoch))
	b = le.AppendUint32(b, uint32(op.producer.Sequence))
	return index(b).add(op.location)
}

func parseAppendOp(b []byte) appendOp {
	return appendOp{
		b[0],
		partitionID{le.Uint32(b[1:]), int32(le.Uint32(b[5:]))},
		batch.Producer{ID: int64(le.Uint64(b[9:])), Epoch: int16(le.Uint16(b[17:])), Sequence: int32(le.Uint32(b[19:]))},
		index(b[23:]).at(0),
	}
}

// command is any other operation. Exactly one field is set.
type command struct {
	// Snapshot is the first operation of an extent.
	Snapshot *snapshot `msgpack:"snapshot,omitempty"`
	// Define creates a stream, or changes its settings and adds partitions.
	Define *definition    `msgpack:"define,omitempty"`
	Delete uint32         `msgpack:"delete,omitempty"`
	Trim   []trim         `msgpack:"trim,omitempty"`
	Commit *offsetsChange `msgpack:"commit,omitempty"`
	// ExpireProducers removes the producers whose latest append is older than this time.
	ExpireProducers int64 `msgpack:"expire_producers,omitempty"`
	// Publish completes a transaction.
	Publish *publication `msgpack:"publish,omitempty"`
	// Pin protects a version from retention.
	Pin *versionPin `msgpack:"pin,omitempty"`
	// Txn changes a transactional id.
	Txn *txn `msgpack:"txn,omitempty"`
	// Values changes a key-value table.
	Values *valuesChange `msgpack:"values,omitempty"`
	// Blob begins, publishes or removes a blob.
	Blob *blobChange `msgpack:"blob,omitempty"`
	// Shards changes the owners of shards, or the placement of partitions.
	Shards *shardsChange `msgpack:"shards,omitempty"`
	// Queues adds or removes orders in the root.
	Queues *queuesChange `msgpack:"queues,omitempty"`
	// Cursor is the number of the order whose effect precedes it in the entry.
	Cursor uint64 `msgpack:"cursor,omitempty"`
	// Staging is a step of a transaction or a commit across shards.
	Staging *stagingChange `msgpack:"staging,omitempty"`
	// Move releases or adopts partitions, or changes their closed ranges.
	Move *moveChange `msgpack:"move,omitempty"`
	// Swap replaces files.
	Swap *swap `msgpack:"swap,omitempty"`
	// Objects records changes to the bucket.
	Objects *objectsChange `msgpack:"objects,omitempty"`
	// Seal lists the spans of the file. The payload of its entry holds their indexes.
	Seal *seal `msgpack:"seal,omitempty"`
	// Directory ends a pack.
	Directory *packDirectory `msgpack:"directory,omitempty"`
}

type definition struct {
	Number     uint32   `msgpack:"number"`
	ID         [16]byte `msgpack:"id"`
	Name       string   `msgpack:"name"`
	Partitions int32    `msgpack:"partitions"`
	Config     Config   `msgpack:"config"`
}

// trim advances the start offset of a partition.
type trim struct {
	Partition partitionID `msgpack:"partition"`
	Start     int64       `msgpack:"start"`
	// ExpiredAt is the time at which retention requested the trim, or 0 if a user did. Only retention yields to pins.
	ExpiredAt int64 `msgpack:"expired_at,omitempty"`
}

type offsetsChange struct {
	Group  string         `msgpack:"group"`
	Put    []storedOffset `msgpack:"put,omitempty"`
	Delete []partitionID  `msgpack:"delete,omitempty"`
}

type storedOffset struct {
	Partition partitionID `msgpack:"partition"`
	Offset    int64       `msgpack:"offset"`
	Metadata  string      `msgpack:"metadata,omitempty"`
}

type swap struct {
	Add    []fileInfo `msgpack:"add"`
	Remove []string   `msgpack:"remove"`
	// Compacted lists the ranges in which the new files replace spans of files that remain.
	Compacted []compactionStep `msgpack:"compacted,omitempty"`
	// Packs is applied after the files have changed, and before Compacted.
	Packs *packChange `msgpack:"packs,omitempty"`
}

type objectsChange struct {
	// Register names objects before their upload. They are unreferenced until they appear in Uploaded.
	Register []string `msgpack:"register,omitempty"`
	// Uploaded maps the names of files to the verified objects that replace them.
	Uploaded map[string]string `msgpack:"uploaded,omitempty"`
	Deleted  []string          `msgpack:"deleted,omitempty"`
	// Detach ends a backup: all files are on the disk, and the objects belong to the original log.
	Detach bool `msgpack:"detach,omitempty"`
}

type seal struct {
	Spans []spanInfo `msgpack:"spans"`
}

func (c *command) encode() []byte {
	out := bytes.NewBuffer([]byte{kindCommand, 0, 0, 0, 0})
	encodeTo(out, c)
	le.PutUint32(out.Bytes()[1:], uint32(out.Len()-5))
	return out.Bytes()
}

// cutCommand decodes the command at the start of b. The checksum of b is correct, so whatever is unknown in it comes
// from a later release.
func cutCommand(b []byte) (c *command, rest []byte, err error) {
	if len(b) < 5 || b[0] != kindCommand || int64(le.Uint32(b[1:])) > int64(len(b)-5) {
		return nil, nil, fmt.Errorf("unknown operation: %s", laterRelease)
	}
	end := 5 + le.Uint32(b[1:])
	c = new(command)
	if err := decodeStrictly(b[5:end], c); err != nil {
		return nil, nil, err
	}
	return c, b[end:], nil
}

const laterRelease = "a later release of Weir has written this file; run that release"

// decodeStrictly refuses unknown fields.
func decodeStrictly(b []byte, v any) error {
	if err := (unpack.Limits{Depth: 16, Extensions: true}).Check(b); err != nil {
		return fmt.Errorf("%w: %s", err, laterRelease)
	}
	decoder := msgpack.NewDecoder(bytes.NewReader(b))
	decoder.DisallowUnknownFields(true)
	if err := decoder.Decode(v); err != nil {
		return fmt.Errorf("%w: %s", err, laterRelease)
	}
	return nil
}

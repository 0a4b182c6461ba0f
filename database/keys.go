package database

import (
	"encoding/binary"
	"slices"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// The first byte of a key in the store. docs/format/database.md specifies the rest. The store itself uses 'g'.
const (
	headerKey   = 'h'
	objectKeys  = 'c'
	statsKeys   = 's'
	rowKeys     = 'r'
	logKeys     = 'l'
	expiredKeys = 'e'
	fileKeys    = 'f'

	// These are the timeline.
	timeKeys       = 't'
	definitionKeys = 'b'
)

// header is the value of headerKey.
type header struct {
	Version int    `json:"version"`
	Unique  string `json:"unique"`
	Epoch   uint64 `json:"checkpoint"`
	// Committed is the time of the epoch, in microseconds since 1970.
	Committed int64  `json:"committed"`
	NextID    uint32 `json:"next_id"`
}

// stats is what changes with the rows of an id.
type stats struct {
	// Rows and Bytes measure the rows of a storage id.
	Rows  int64 `json:"rows,omitempty"`
	Bytes int64 `json:"bytes,omitempty"`
	// Marker is the last checkpoint of a source's job that its storage contains.
	Marker uint64 `json:"marker,omitempty"`

	// Changed is the last epoch in the id's change log, and ChangedAt its time. Oldest is the time of the first, or 0.
	Changed   uint64 `json:"changed,omitempty"`
	ChangedAt int64  `json:"changed_at,omitempty"`
	Oldest    int64  `json:"oldest,omitempty"`
	// Floor is the last epoch whose changes are missing from the log.
	Floor uint64 `json:"floor,omitempty"`
	// Copied is the epoch up to which a source needs no record of its stream.
	Copied uint64 `json:"copied,omitempty"`
	// RowFloor is the last epoch whose rows an append-only table has deleted.
	RowFloor uint64 `json:"row_floor,omitempty"`
	// Expired is the last epoch that has deleted expired rows of an append-only table or source.
	Expired uint64 `json:"expired,omitempty"`
	// Recovered is the last epoch with which a failure of a view has ended.
	Recovered uint64 `json:"recovered,omitempty"`
	// Watermark is the last one in the log, or 0.
	Watermark flow.Time `json:"watermark,omitempty"`
	// Sequence is the last value that a table's identity columns may have used.
	Sequence int64 `json:"sequence,omitempty"`
}

func keyOf(kind byte, id metadata.ID) []byte {
	return binary.BigEndian.AppendUint32(append(make([]byte, 0, 32), kind), uint32(id))
}

// logKey returns the prefix of the blocks of an epoch, each of which has its number after that.
func logKey(id metadata.ID, epoch uint64) []byte { return epochKey(logKeys, id, epoch) }

// epochKeyLength is the length of the results of epochKey.
const epochKeyLength = prefixLength + 8

func epochKey(kind byte, id metadata.ID, epoch uint64) []byte {
	return binary.BigEndian.AppendUint64(keyOf(kind, id), epoch)
}

func epochOfKey(key []byte) uint64 { return binary.BigEndian.Uint64(key[5:]) }

// successor returns the first key that is greater than all keys with a prefix, which has a byte below 0xff.
func successor(prefix []byte) []byte {
	end := len(prefix)
	for prefix[end-1] == 0xff {
		end--
	}
	next := slices.Clone(prefix[:end])
	next[end-1]++
	return next
}

// logRecord is a value in a change log.
type logRecord struct {
	committed int64
	// watermark applies after the part. It is flow.MinTime if there is none.
	watermark flow.Time
	part      zset.Part
}

func (r *logRecord) append(b []byte) []byte {
	return r.part.Append(binary.AppendVarint(binary.AppendVarint(b, r.committed), int64(r.watermark)))
}

func decodeLogRecord(value string) (r logRecord) {
	r.committed = rowenc.Varint(&value)
	r.watermark = flow.Time(rowenc.Varint(&value))
	r.part = zset.DecodePart(value)
	return r
}

// layoutOf returns how the rows of a version are stored.
func layoutOf(o *metadata.Object, v *metadata.Version) *zset.Layout {
	l := &zset.Layout{Types: make([]table.Type, len(v.Columns)), Key: v.Key, Unique: v.Unique, Append: v.InBlocks || o.HasConnector() && v.AppendOnly}
	for i, c := range v.Columns {
		l.Types[i] = c.Type.Type
	}
	return l
}

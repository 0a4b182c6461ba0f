package streamlog

import (
	"math"
	"strings"

	"github.com/google/btree"

	"github.com/weirflow/weir/streamlog/tenant"
)

// Blobs are immutable byte strings with keys: the objects of weir:// storage. Each blob is a partition that belongs to no
// stream, and whose offsets count bytes. Its chunks are ordinary batches, so replication, rewriting, packing, offloading
// and backups apply to them, while no client of the streams can name them.
//
//	begin ─► append chunks ─► publish under a key ─► delete, or replace
//
// One compacted stream for all blobs would copy every surviving blob in each pass. Deleting a partition only turns its
// spans into waste, so a blob is copied only if it outlives most of its file.
//
// Invariants:
//
//  1. A blob is readable only once it is published, and then never changes.
//  2. Conditions are decided when the journal is applied, so all writes have the journal's order.
//  3. The id of a published blob is never reused.
//  4. An unpublished blob belongs to a running call of [Log.PutBlob], or its removal has been queued.

// BlobInfo describes a blob.
type BlobInfo struct {
	Key string
	// ID distinguishes the blob from others that have had its key.
	ID   uint64
	Size int64
	// Modified is in Unix milliseconds.
	Modified int64
}

// BlobCondition says when a blob may be published.
type BlobCondition uint8

// The conditions are stored, so their values must not change.
const (
	// Always replaces any blob with the key.
	Always BlobCondition = iota
	// IfAbsent requires that the key does not exist.
	IfAbsent
	// IfLast also requires that no greater key has the same prefix up to the last slash.
	IfLast
)

// blobRecord is the stored form of a blob. Its key is empty until it is published.
type blobRecord struct {
	_msgpack       struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	ID             uint64
	Key            string
	Size, Modified int64
	Nonce          uint64
}

// blobChange has one of Begin, Publish, Abandon and Delete.
type blobChange struct {
	Begin   uint64        `msgpack:"begin,omitempty"`
	Publish *blobRecord   `msgpack:"publish,omitempty"`
	If      BlobCondition `msgpack:"if,omitempty"`
	Abandon uint64        `msgpack:"abandon,omitempty"`
	Delete  string        `msgpack:"delete,omitempty"`
}

type blobSnapshot struct {
	Last  uint64       `msgpack:"last"`
	Blobs []blobRecord `msgpack:"blobs"`
}

type blob struct {
	blobRecord
	chunks *partition
}

func (b blob) info() BlobInfo { return BlobInfo{b.Key, b.ID, b.Size, b.Modified} }

// blobTable is the index of the blobs.
type blobTable struct {
	last uint64
	// byID includes the unpublished blobs.
	byID, byKey *btree.BTreeG[blob]
	// bytes is the size of the published blobs, and usage their memory by [blobOwner].
	bytes int64
	usage tenant.Usage
	// refused has the blobs of the latest entry whose conditions did not hold. It is not stored.
	refused map[uint64]bool
}

func newBlobTable() blobTable {
	return blobTable{
		byID:    btree.NewG(16, func(a, b blob) bool { return a.ID < b.ID }),
		byKey:   btree.NewG(16, func(a, b blob) bool { return a.Key < b.Key }),
		refused: map[uint64]bool{},
	}
}

func blobWithID(id uint64) blob   { return blob{blobRecord: blobRecord{ID: id}} }
func blobWithKey(key string) blob { return blob{blobRecord: blobRecord{Key: key}} }

// firstBlobStream is above the numbers of all streams.
const firstBlobStream = 1 << 31

// blobPartition preserves the order of ids.
func blobPartition(id uint64) partitionID {
	return partitionID{firstBlobStream + uint32(id>>31), int32(id & math.MaxInt32)}
}

// partition returns nil if the blob has been removed.
func (t *blobTable) partition(id partitionID) *partition {
	b, _ := t.byID.Get(blobWithID(uint64(id.Stream-firstBlobStream)<<31 | uint64(id.Index)))
	return b.chunks
}

// blobCost estimates the memory of a blob. It overrates the key, so that the index takes at most a quarter of its limit
// in a snapshot.
func blobCost(key string) int64 { return 640 + 4*int64(len(key)) }

// blobOwner returns the first two names of a key, such as jobs/clicks. Owners have shares of the index.
func blobOwner(key string) string {
	first, rest, _ := strings.Cut(key, "/")
	second, _, found := strings.Cut(rest, "/")
	if !found {
		return first
	}
	return key[:len(first)+1+len(second)]
}

func (t *blobTable) insert(b blob) {
	t.last = max(t.last, b.ID)
	t.byID.ReplaceOrInsert(b)
	if b.Key != "" {
		t.byKey.ReplaceOrInsert(b)
		t.bytes += b.Size
		t.usage.Add(blobOwner(b.Key), blobCost(b.Key))
	}
}

func (t *blobTable) create(r blobRecord) {
	t.insert(blob{r, &partition{id: blobPartition(r.ID), partitionState: partitionState{End: r.Size}}})
}

func (s *state) removeBlob(b blob) {
	t := &s.blobs
	s.dropSpans(b.chunks, 0, len(b.chunks.spans))
	t.byID.Delete(b)
	if b.Key != "" {
		t.byKey.Delete(b)
		t.bytes -= b.Size
		t.usage.Add(blobOwner(b.Key), -blobCost(b.Key))
	}
}

func (s *state) changeBlob(c *blobChange) {
	switch {
	case c.Begin != 0:
		s.blobs.create(blobRecord{ID: c.Begin})
	case c.Publish != nil:
		s.publishBlob(*c.Publish, c.If)
	case c.Abandon != 0:
		if b, found := s.blobs.byID.Get(blobWithID(c.Abandon)); found && b.Key == "" {
			s.removeBlob(b)
		}
	default:
		if b, found := s.blobs.byKey.Get(blobWithKey(c.Delete)); found {
			s.removeBlob(b)
		}
	}
}

func (s *state) publishBlob(r blobRecord, condition BlobCondition) {
	t := &s.blobs
	upload, begun := t.byID.Get(blobWithID(r.ID))
	old, exists := t.byKey.Get(blobWithKey(r.Key))
	switch {
	case !begun:
		t.refused[r.ID] = true
	case exists && r.Nonce != 0 && old.Nonce == r.Nonce: // An earlier attempt of the same write has succeeded.
		s.removeBlob(upload)
	case exists && condition != Always, condition == IfLast && t.hasSuccessor(r.Key):
		t.refused[r.ID] = true
		s.removeBlob(upload)
	default:
		if exists {
			s.removeBlob(old)
		}
		t.insert(blob{r, upload.chunks})
	}
}

// hasSuccessor reports whether the directory of an absent key has a greater one.
func (t *blobTable) hasSuccessor(key string) (found bool) {
	t.byKey.AscendGreaterOrEqual(blobWithKey(key), func(next blob) bool {
		found = strings.HasPrefix(next.Key, key[:strings.LastIndexByte(key, '/')+1])
		return false
	})
	return found
}

// snapshot returns nil for a log that has never had a blob, which earlier releases can therefore open.
func (t *blobTable) snapshot() *blobSnapshot {
	if t.last == 0 {
		return nil
	}
	out := &blobSnapshot{Last: t.last, Blobs: make([]blobRecord, 0, t.byID.Len())}
	t.byID.Ascend(func(b blob) bool {
		b.Size = b.chunks.End
		out.Blobs = append(out.Blobs, b.blobRecord)
		return true
	})
	return out
}

func (t *blobTable) restore(from *blobSnapshot) {
	if from == nil {
		return
	}
	t.last = from.Last
	for _, r := range from.Blobs {
		t.create(r)
	}
}

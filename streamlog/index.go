package streamlog

import (
	"fmt"
	"sort"
	"strconv"
	"strings"

	"github.com/weirflow/weir/streamlog/journal"
)

// location describes one stored batch. Its offsets include any without a record that precede the batch.
type location struct {
	offset int64
	// maxTimestamp is the greatest timestamp of the records. appendTime never decreases within a partition.
	maxTimestamp, appendTime int64
	count                    int32
	position, size           uint32
	prefixChecksum           uint32
}

const locationSize = 40

// noTimestamp is the maxTimestamp of a batch without records.
const noTimestamp = -1

func (l location) end() int64 { return l.offset + int64(l.count) }

// index lists the locations of a span's batches. It has the same form in memory and on disk.
type index []byte

func (x index) len() int { return len(x) / locationSize }

func (x index) at(i int) location {
	b := x[i*locationSize:][:locationSize]
	return location{
		int64(le.Uint64(b)), int64(le.Uint64(b[8:])), int64(le.Uint64(b[16:])),
		int32(le.Uint32(b[24:])), le.Uint32(b[28:]), le.Uint32(b[32:]), le.Uint32(b[36:]),
	}
}

func (x index) add(l location) index {
	x = le.AppendUint64(x, uint64(l.offset))
	x = le.AppendUint64(x, uint64(l.maxTimestamp))
	x = le.AppendUint64(x, uint64(l.appendTime))
	x = le.AppendUint32(x, uint32(l.count))
	x = le.AppendUint32(x, l.position)
	x = le.AppendUint32(x, l.size)
	return le.AppendUint32(x, l.prefixChecksum)
}

// from drops the batches that end at or before the offset.
func (x index) from(offset int64) index {
	return x[locationSize*sort.Search(x.len(), func(i int) bool { return x.at(i).end() > offset }):]
}

// within keeps the batches that overlap some offsets.
func (x index) within(offsets Range) index {
	if len(x) == 0 || x.at(0).offset >= offsets.Start && x.at(x.len()-1).end() <= offsets.End {
		return x
	}
	x = x.from(offsets.Start)
	return x[:locationSize*sort.Search(x.len(), func(i int) bool { return x.at(i).offset >= offsets.End })]
}

// spanInfo is what a sealed file records about each of its spans.
type spanInfo struct {
	_msgpack                struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	Partition               partitionID
	Start, End              int64
	MaxTimestamp            int64
	FirstAppend, LastAppend int64
	Bytes                   int64
	Batches                 uint32
	// IndexPosition and IndexChecksum are set when the file is sealed.
	IndexPosition, IndexChecksum uint32
}

// span is a run of consecutive batches of one partition in one file. A copy remains valid without the lock, because an
// index is only appended to.
type span struct {
	spanInfo
	file *file
	// index is nil once the file is sealed.
	index index
	// A reference has no file, but the id of a pack, and the number of packs on the longest way to a file. See pack.go.
	pack  uint64
	depth int32
	// A remote reference has neither a file nor a pack, because another shard stores its offsets. See closed.go.
	remote bool
}

// addBatch extends the last span by a batch, or appends a span for it.
func addBatch(spans []span, id partitionID, f *file, l location) []span {
	n := len(spans)
	if n == 0 || !spans[n-1].accepts(id, f, l) {
		info := spanInfo{Partition: id, Start: l.offset, MaxTimestamp: l.maxTimestamp, FirstAppend: l.appendTime}
		spans = append(spans, span{spanInfo: info, file: f})
	}
	s := &spans[len(spans)-1]
	s.End = l.end()
	s.MaxTimestamp = max(s.MaxTimestamp, l.maxTimestamp)
	s.LastAppend = l.appendTime
	s.Bytes += int64(l.size)
	s.Batches++
	s.index = s.index.add(l)
	return spans
}

func (s *span) accepts(id partitionID, f *file, l location) bool {
	return s.file == f && s.Partition == id && s.End == l.offset && s.Batches < maxSpanBatches
}

// bytesFrom estimates the size of the span's records from an offset on, assuming that they have equal sizes.
func (s *span) bytesFrom(offset int64) int64 {
	if offset <= s.Start {
		return s.Bytes
	}
	return int64(float64(s.Bytes) * float64(s.End-offset) / float64(s.End-s.Start))
}

// fileInfo is what the state records about a sealed file.
type fileInfo struct {
	Name string `msgpack:"name"`
	// Seal is the position of the entry that lists the spans, and Size is the end of that entry.
	Seal int64 `msgpack:"seal"`
	Size int64 `msgpack:"size"`
	// Object is the file's name in the bucket, if it has been offloaded. The disk then has only its index file.
	Object string `msgpack:"object,omitempty"`
	// MemberOf is the id of the pack that has the file's spans, if they are not in memory.
	MemberOf uint64 `msgpack:"member_of,omitempty"`
	// Pack is set if the file is a pack. Its Seal is then the position of its directory, and it never has an index file.
	Pack *packInfo `msgpack:"pack,omitempty"`
}

// isResident reports whether the file has spans, and they are in memory.
func (f *fileInfo) isResident() bool { return f.MemberOf == 0 && f.Pack == nil }

// indexName is the name of the file that holds a copy of the seal.
func (f *fileInfo) indexName() string {
	number, _, _ := strings.Cut(f.Name, ".")
	return number + indexSuffix
}

func (f *fileInfo) diskSize() int64 {
	switch {
	case f.Object == "":
		return f.Size
	case f.Pack != nil:
		return 0
	}
	return journal.HeaderSize + f.Size - f.Seal
}

// bucketSize includes the archived members of a pack.
func (f *fileInfo) bucketSize() (size int64) {
	if f.Object != "" {
		size = f.Size
	}
	if f.Pack != nil {
		size += f.Pack.Archived
	}
	return size
}

// file is an extent, a segment or a pack. Its name never changes; the log's lock guards the other fields.
type file struct {
	fileInfo
	// recordBytes is the size of all batches in the file, including deleted ones.
	recordBytes int64
	// corrupt means that a read has failed. unlisted means that even its list of spans could not be read.
	corrupt, unlisted bool
	// postponed is the size of the remaining records when corruption last prevented a rewrite.
	postponed int64
	// scrubbed is the time of the latest verification in this process, in Unix milliseconds.
	scrubbed int64
	// reviewed is the time at which a pack was last searched for garbage in this process.
	reviewed int64
	// sorted means that a member of a pack can be offloaded as it is.
	sorted bool
	// listedIn is the pack from whose directory this record comes, or nil if it comes from the state. It never changes.
	listedIn *file
	// remote is the only field that is set if the batches are in another shard.
	remote *remoteFile
}

// Suffixes of file names.
const (
	extentSuffix    = ".extent"
	segmentSuffix   = ".segment"
	packSuffix      = ".pack"
	indexSuffix     = ".index"
	temporarySuffix = ".tmp"
)

func fileName(number uint64, suffix string) string { return fmt.Sprintf("%012d%s", number, suffix) }

// parseFileName reports whether a name is one that the log creates.
func parseFileName(name string) (number uint64, suffix string, ok bool) {
	digits, _, _ := strings.Cut(name, ".")
	suffix = name[len(digits):]
	number, err := strconv.ParseUint(digits, 10, 64)
	known := suffix == extentSuffix || suffix == segmentSuffix || suffix == packSuffix || suffix == indexSuffix || suffix == temporarySuffix
	return number, suffix, err == nil && known && name == fileName(number, suffix)
}

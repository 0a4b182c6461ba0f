package streams

import (
	"encoding/binary"
)

// VersionRequest selects a version of a stream. Without a time or a checkpoint, it selects the latest.
type VersionRequest struct {
	// TimeMillis selects the records that were appended up to that time, whatever their timestamps.
	TimeMillis int64 `json:"time_ms,omitempty"`
	// Checkpoint selects the records that were present when a job had committed that checkpoint.
	Checkpoint uint64 `json:"checkpoint,omitempty"`
	// Job may be empty if only one job has written to the stream.
	Job string `json:"job,omitempty"`
}

// Version is the retained part of what a stream contained at one moment.
type Version struct {
	ID string `json:"id"`
	// Pin protects the version from retention, until no read has named it for ten minutes.
	Pin string `json:"pin"`
	// Splits are ranges that can be read in parallel, sorted by partition and offset.
	Splits []Split `json:"splits"`
}

// Split is a range of offsets in a partition.
type Split struct {
	Partition int32 `json:"partition"`
	Start     int64 `json:"start"`
	// End is the offset after the last record, or -1 if there is no end.
	End int64 `json:"end"`
	// Previous, if not 0, is the CRC-32C of the first 21 bytes of the batch that contains the offset before Start. A read
	// fails if the stream has another batch there, as it may after a restore.
	Previous uint32 `json:"previous,omitempty"`
}

// Read requests record batches. The response has a frame for each split that has records, with the split's index.
// The first and last batches may exceed the split. An empty frame means that the response had no room for the records.
type Read struct {
	ID     string  `json:"id"`
	Pin    string  `json:"pin,omitempty"`
	Splits []Split `json:"splits"`
	// WaitMillis is how long to wait if no split has records.
	WaitMillis int `json:"wait_ms,omitempty"`
	// SplitBytes is the size after which no batch is added for a split. By default, the splits share 8 MiB.
	SplitBytes int `json:"split_bytes,omitempty"`
}

// FrameHeaderSize is the size of what precedes the batches of a frame: an index and their size, in four bytes each.
const FrameHeaderSize = 8

// AppendFrameHeader appends the header of a frame.
func AppendFrameHeader(dst []byte, index, size int) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(dst, uint32(index)), uint32(size))
}

// ParseFrameHeader decodes the first FrameHeaderSize bytes of b.
func ParseFrameHeader(b []byte) (index, size int64) {
	return int64(binary.BigEndian.Uint32(b)), int64(binary.BigEndian.Uint32(b[4:]))
}

// Marker is a commit marker: it records the latest checkpoint that a sink has written to a stream.
type Marker struct {
	Attempt    uint64 `json:"attempt"`
	Checkpoint uint64 `json:"checkpoint"`
	// Run identifies the process that owns the sink. It is empty if there is no marker.
	Run string `json:"run"`
	// Expendable means that no job will resume from the marker.
	Expendable bool `json:"expendable,omitempty"`
}

// Sink describes a sink that has written to a stream.
type Sink struct {
	// Name is JOB/OPERATOR.
	Name   string `json:"name"`
	Marker Marker `json:"marker"`
	// Oldest is the first checkpoint that a version can name.
	Oldest uint64 `json:"oldest"`
	// TimeMillis is the time of the latest commit.
	TimeMillis int64 `json:"time_ms"`
}

// Write is one sink's part of an atomic commit. The body of a commit is one line with the JSON array of its writes,
// followed by their frames. Such a frame has one batch, and its index is the partition, or else it has the index [UploadIndex].
type Write struct {
	Stream string `json:"stream"`
	ID     string `json:"id"`
	Sink   string `json:"sink"`
	// The commit fails unless the sink's marker is Expected. It sets the marker to Next.
	Expected Marker `json:"expected"`
	Next     Marker `json:"next"`
	// Bytes is the size of the write's frames.
	Bytes int64 `json:"bytes"`
}

// Mirror is the first line, in JSON, of a request that appends batches with their own offsets to a mirror stream. The
// rest of the body is one frame for each partition, whose index is the partition.
type Mirror struct {
	ID string `json:"id"`
	// Ends has the end offset that each of those partitions must have before the request.
	Ends []Position `json:"ends"`
}

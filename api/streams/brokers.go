package streams

import "encoding/binary"

// Broker describes an agent that leads partitions.
type Broker struct {
	Name string `json:"name"`
	// ID is the broker id that Kafka clients see.
	ID   int32  `json:"id"`
	Zone string `json:"zone,omitempty"`
	// Shards has the numbers of the logs that the broker has open. Shard 0 is that of the coordinator.
	Shards []int32 `json:"shards"`
	// Partitions is the number of partitions that the broker leads.
	Partitions int  `json:"partitions"`
	Load       Load `json:"load"`
	Draining   bool `json:"draining,omitempty"`
	// Problem is why the broker does not serve its partitions.
	Problem string `json:"problem,omitempty"`
}

// Load is the recent traffic of a partition or a broker, per second.
type Load struct {
	BytesIn  int64 `json:"bytes_in"`
	BytesOut int64 `json:"bytes_out"`
	Requests int64 `json:"requests"`
}

// Move is the reassignment of a partition from one broker to another. It copies no records.
type Move struct {
	Stream    string `json:"stream"`
	Partition int32  `json:"partition"`
	From      string `json:"from"`
	To        string `json:"to"`
	// StartedMillis is 0 if the move began under an earlier coordinator.
	StartedMillis int64 `json:"started_ms,omitempty"`
	Finished      bool  `json:"finished,omitempty"`
	// PauseMillis is how long the partition of a finished move accepted no writes.
	PauseMillis int64 `json:"pause_ms,omitempty"`
}

// Reassignment is a request to move partitions to a broker.
type Reassignment struct {
	// ID is the ID of the stream. If it is set, the request fails for a later stream with the same name.
	ID string `json:"id,omitempty"`
	// Partitions defaults to all partitions of the stream.
	Partitions []int32 `json:"partitions,omitempty"`
	// Broker is the name or the broker id of the new leader.
	Broker string `json:"broker,omitempty"`
	// Cancel, instead of a broker, cancels the moves of the partitions that are in progress.
	Cancel bool `json:"cancel,omitempty"`
}

// Leaders tells a job where to read and write the partitions of a stream. It is empty unless the streams are spread, and may be outdated.
type Leaders struct {
	// Partitions has, for each partition, the index of its element in the list of shards.
	Partitions []int32 `json:"partitions,omitempty"`
	Shards     []Shard `json:"shards,omitempty"`
	// Relayed means that the caller cannot authenticate to other agents, and that the one which has answered reads from the leaders for it.
	Relayed bool `json:"relayed,omitempty"`
}

// Shard says which broker has a log open. Only the number is set while none has.
type Shard struct {
	Number int32  `json:"number"`
	Broker string `json:"broker,omitempty"`
	// Agent is the id of the broker's agent, and URL the address of its HTTP API.
	Agent string `json:"agent,omitempty"`
	URL   string `json:"url,omitempty"`
}

// Identity lets a client check that an address leads to the expected broker, before it sends a token there.
type Identity struct {
	Agent string `json:"agent"`
}

// Upload is the first line, in JSON, of a request that gives a leader batches ahead of their commit. Frames as in [Write] follow. The leader
// may lose an upload at any time, and the commit then fails with a conflict.
type Upload struct {
	// ID is the ID of the stream.
	ID string `json:"id"`
	// Name is random, and is shared by all requests of one writer for one checkpoint.
	Name string `json:"name"`
	// Sequence is positive, and rises with each request for a partition. A repeated request has no effect.
	Sequence int64 `json:"sequence"`
}

// UploadIndex is the index of a frame of a [Write] that stands for all batches of an [Upload]. The frame has their number, in eight
// bytes, and the name of the upload.
const UploadIndex = 1<<31 - 1

// AppendUploadFrame appends a frame with the index [UploadIndex].
func AppendUploadFrame(dst []byte, name string, batches int64) []byte {
	dst = AppendFrameHeader(dst, UploadIndex, 8+len(name))
	return append(binary.BigEndian.AppendUint64(dst, uint64(batches)), name...)
}

// ParseUploadFrame decodes what follows the header of such a frame.
func ParseUploadFrame(data []byte) (name string, batches int64, ok bool) {
	if len(data) <= 8 {
		return "", 0, false
	}
	batches = int64(binary.BigEndian.Uint64(data))
	return string(data[8:]), batches, batches > 0
}

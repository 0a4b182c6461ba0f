package kafka

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog/batch"
)

// pieceSize is how much of a response is read again at a time, unless a batch is larger.
const pieceSize = 256 << 10

// piece is a run of batches in a response, with what is needed to read them again.
type piece struct {
	// after is the number of the envelope's bytes that precede it.
	after    int
	from     *fetchPart
	offset   int64
	size     int
	checksum uint32
}

// cutPiece returns the size, the checksum and the end offset of the first piece of some batches.
func cutPiece(data []byte) (size int, checksum uint32, end int64) {
	for size < len(data) {
		b := batch.First(data[size:])
		if size > 0 && size+len(b) > pieceSize {
			break
		}
		size += len(b)
		checksum = 31*checksum + b.PrefixChecksum()
		end = b.End()
	}
	return size, checksum, end
}

// envelope is the frame of a fetch response without its records. kmsg cannot encode that, because it copies the records
// into the frame. TestFetchVersions compares the two.
type envelope struct {
	bytes    []byte
	pieces   []piece
	version  int16
	flexible bool
}

// encodeEnvelope builds an envelope in an empty slice. records has the batches of the partitions, in their order.
func (f *fetch) encodeEnvelope(empty []byte, parts []*fetchPart, records []byte) envelope {
	e := envelope{bytes: append(empty, 0, 0, 0, 0), version: f.body.GetVersion(), flexible: f.body.IsFlexible()}
	e.int32(f.correlation)
	e.noTags()
	e.int32(f.throttle(consumerRate, len(records)))
	if e.version >= 7 {
		e.bytes = kbin.AppendInt16(e.bytes, 0)
		e.int32(f.session.id)
	}
	topics := 0
	for rest := parts; len(rest) > 0; rest = rest[len(sameTopic(rest)):] {
		topics++
	}
	e.length(topics)
	unlisted := records
	for len(parts) > 0 {
		topic := sameTopic(parts)
		parts = parts[len(topic):]
		if e.version >= fetchByID {
			e.bytes = append(e.bytes, topic[0].topicID[:]...)
		} else {
			e.string(topic[0].name.Stream)
		}
		e.length(len(topic))
		for _, p := range topic {
			e.partition(p, unlisted[:p.extract.Bytes], f.session.committed)
			e.leader(f.hints.leaderOf(f.request, p.name, code(p.err)))
			unlisted = unlisted[p.extract.Bytes:]
			p.extract.Aborted = nil // The session has no memory for them.
		}
		e.noTags()
	}
	e.endpoints(f.hints.named)
	binary.BigEndian.PutUint32(e.bytes, uint32(len(e.bytes)+len(records)-4))
	return e
}

// sameTopic returns the leading partitions that belong to one topic.
func sameTopic(parts []*fetchPart) []*fetchPart {
	n := 1
	for n < len(parts) && parts[n].sameTopic(parts[0]) {
		n++
	}
	return parts[:n]
}

func (e *envelope) partition(p *fetchPart, records []byte, committed bool) {
	e.int32(p.name.Index)
	e.bytes = kbin.AppendInt16(e.bytes, code(p.err))
	e.int64(p.extract.End)
	e.int64(p.extract.Stable)
	if e.version >= 5 {
		e.int64(p.extract.Start)
	}
	if committed {
		e.length(len(p.extract.Aborted))
	} else {
		e.length(-1)
	}
	for _, a := range p.extract.Aborted {
		e.int64(a.Producer)
		e.int64(a.First)
		e.noTags()
	}
	if e.version >= 11 {
		e.int32(-1) // no preferred replica
	}
	e.length(len(records))
	for offset := p.offset; len(records) > 0; {
		size, checksum, end := cutPiece(records)
		e.pieces = append(e.pieces, piece{len(e.bytes), p, offset, size, checksum})
		records = records[size:]
		offset = end
	}
}

// leader writes the tagged fields of a partition.
func (e *envelope) leader(id, epoch int32) {
	if id == noBroker || e.version < fetchWithHints {
		e.noTags()
		return
	}
	const currentLeaderTag = 1
	value := envelope{flexible: true}
	value.int32(id)
	value.int32(epoch)
	value.noTags()
	e.oneTag(currentLeaderTag, value.bytes)
}

// endpoints writes the tagged fields of the response.
func (e *envelope) endpoints(brokers []kmsg.MetadataResponseBroker) {
	if len(brokers) == 0 || e.version < fetchWithHints {
		e.noTags()
		return
	}
	const nodeEndpointsTag = 0
	value := envelope{flexible: true}
	value.length(len(brokers))
	for _, b := range brokers {
		value.int32(b.NodeID)
		value.string(b.Host)
		value.int32(b.Port)
		value.length(-1) // no rack
		value.noTags()
	}
	e.oneTag(nodeEndpointsTag, value.bytes)
}

func (e *envelope) oneTag(tag byte, value []byte) {
	e.bytes = append(kbin.AppendUvarint(append(e.bytes, 1, tag), uint32(len(value))), value...)
}

func (e *envelope) int32(n int32) { e.bytes = kbin.AppendInt32(e.bytes, n) }
func (e *envelope) int64(n int64) { e.bytes = kbin.AppendInt64(e.bytes, n) }

func (e *envelope) string(s string) {
	if e.flexible {
		e.bytes = kbin.AppendCompactString(e.bytes, s)
	} else {
		e.bytes = kbin.AppendString(e.bytes, s)
	}
}

// length begins an array or a byte sequence. That of null is -1.
func (e *envelope) length(n int) {
	if e.flexible {
		e.bytes = kbin.AppendUvarint(e.bytes, uint32(n+1))
	} else {
		e.int32(int32(n))
	}
}

func (e *envelope) noTags() {
	if e.flexible {
		e.bytes = append(e.bytes, 0)
	}
}

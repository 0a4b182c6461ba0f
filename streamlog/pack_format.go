package streamlog

import (
	"cmp"
	"encoding/binary"
	"fmt"
)

// packInfo is what the state records about a pack.
type packInfo struct {
	// ID is the number of the pack's first file. It stays when the pack is rewritten, so references need not change.
	ID uint64 `msgpack:"id"`
	// Spans and Bytes count the spans that are not references, and their batches.
	Spans int64 `msgpack:"spans"`
	Bytes int64 `msgpack:"bytes"`
	// Archived is the size of the archived members.
	Archived int64 `msgpack:"archived,omitempty"`
}

// packDirectory is the last entry of a pack.
type packDirectory struct {
	Members []packMember `msgpack:"members"`
	Pages   []packPage   `msgpack:"pages"`
	// files has the members after the directory has been read.
	files []*file
}

// packMember is a file whose spans a pack lists. If the state also has the file, the state is right about its object.
type packMember struct {
	_msgpack                struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	Name, Object            string
	Seal, Size, RecordBytes int64
}

// packPage locates some encoded spans. It has the partition and the end offset of the last one.
type packPage struct {
	_msgpack                 struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	Stream                   uint32
	Index                    int32
	End                      int64
	Position, Size, Checksum uint32
}

// compare orders the end of the page and an offset of a partition.
func (p packPage) compare(id partitionID, offset int64) int {
	return cmp.Or(partitionID{p.Stream, p.Index}.compare(id), cmp.Compare(p.End, offset))
}

func (id partitionID) compare(other partitionID) int {
	return cmp.Or(cmp.Compare(id.Stream, other.Stream), cmp.Compare(id.Index, other.Index))
}

func compareSpans(a, b span) int {
	return cmp.Or(a.Partition.compare(b.Partition), cmp.Compare(a.End, b.End))
}

// encodedSpans is a list of spans as varints, most of which are differences to the span before.
type encodedSpans []byte

type spanEncoder struct {
	data     encodedSpans
	previous spanInfo
}

// add appends a reference, or a span of the member with an index.
func (e *spanEncoder) add(s *span, member int) {
	before := &e.previous
	e.put(int64(s.Partition.Stream)-int64(before.Partition.Stream), int64(s.Partition.Index-before.Partition.Index),
		s.Start-before.End, s.End-s.Start, s.FirstAppend-before.LastAppend, s.LastAppend-s.FirstAppend, s.MaxTimestamp-s.LastAppend,
		s.Bytes, int64(s.pack))
	if s.isReference() {
		e.put(int64(s.depth))
	} else {
		e.put(int64(member), int64(s.Batches), int64(s.IndexPosition), int64(s.IndexChecksum))
	}
	e.previous = s.spanInfo
}

func (e *spanEncoder) put(values ...int64) {
	for _, v := range values {
		e.data = binary.AppendVarint(e.data, v)
	}
}

// each decodes the spans. A span is valid during the call.
func (data encodedSpans) each(members []*file, visit func(*span)) error {
	valid := true
	next := func() int64 {
		v, n := binary.Varint(data)
		valid = valid && n > 0
		data = data[max(n, 0):]
		return v
	}
	var s span
	for len(data) > 0 {
		before := s.spanInfo
		s = span{}
		s.Partition.Stream = before.Partition.Stream + uint32(next())
		s.Partition.Index = before.Partition.Index + int32(next())
		s.Start = before.End + next()
		s.End = s.Start + next()
		s.FirstAppend = before.LastAppend + next()
		s.LastAppend = s.FirstAppend + next()
		s.MaxTimestamp = s.LastAppend + next()
		s.Bytes = next()
		s.pack = uint64(next())
		if s.isReference() {
			s.depth = int32(next())
		} else if member := uint64(next()); member < uint64(len(members)) {
			s.file = members[member]
			s.Batches = uint32(next())
			s.IndexPosition = uint32(next())
			s.IndexChecksum = uint32(next())
		}
		if !valid || s.End <= s.Start || !s.exists() || s.Batches > maxSpanBatches {
			return fmt.Errorf("%w: a list of spans is malformed", ErrCorrupt)
		}
		visit(&s)
	}
	return nil
}

// UnmarshalBinary validates the references of a command, so that applying them cannot fail.
func (data *encodedSpans) UnmarshalBinary(b []byte) error {
	*data = append(encodedSpans(nil), b...)
	return data.each(nil, func(*span) {})
}

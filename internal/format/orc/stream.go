package orc

import "encoding/binary"

// stream reads the decompressed bytes of a range of the file, one chunk at a time. A stream that a stripe lacks is empty.
type stream struct {
	r *Reader
	Range
	next int64 // the offset of the next chunk
	// buf has the unread bytes. Its capacity exceeds its length by at least slack, so that decoders can load whole words.
	buf    []byte
	memory []byte
	// chunk is the last chunk that was loaded, and chunkAt its offset. Many row groups may begin in it.
	chunk   []byte
	chunkAt int64
}

const (
	slack     = 32
	plainRead = 128 << 10 // the size of the reads from an uncompressed stream
)

var errShort = corrupt("a stream is missing or ends too early")

func (s *stream) open(r *Reader, at Range) {
	*s = stream{r: r, Range: at, next: at.From, memory: s.memory, chunkAt: -1}
}

// peek tries to make n bytes available in buf; the stream may have fewer.
func (s *stream) peek(n int) error {
	for len(s.buf) < n && s.next < s.To {
		if err := s.load(); err != nil {
			return err
		}
	}
	return nil
}

// need makes n bytes available in buf.
func (s *stream) need(n int) error {
	if len(s.buf) >= n {
		return nil
	}
	if err := s.peek(n); err != nil || len(s.buf) >= n {
		return err
	}
	return errShort
}

// take consumes n bytes, which are valid until the next call.
func (s *stream) take(n int) ([]byte, error) {
	if err := s.need(n); err != nil {
		return nil, err
	}
	b := s.buf[:n]
	s.buf = s.buf[n:]
	return b, nil
}

// load appends the next chunk to buf.
func (s *stream) load() error {
	at := s.next
	length := min(s.To-s.next, plainRead)
	original := true
	if s.r.file.codec != uncompressed {
		header := s.r.header[:]
		if err := readAt(s.r.source, header, at); err != nil {
			return err
		}
		word := int64(header[0]) | int64(header[1])<<8 | int64(header[2])<<16
		at += 3
		length = word >> 1
		original = word&1 != 0
		if length > s.To-at {
			return corrupt("the compression chunk at byte %d exceeds its stream", s.next)
		}
	}
	var chunk []byte
	var err error
	if !original {
		chunk, err = s.decompress(at, int(length))
	} else if chunk, err = s.reserve(int(length)); err == nil {
		err = readAt(s.r.source, chunk, at)
	}
	if err != nil {
		return err
	}
	s.buf = s.memory[:len(s.buf)+len(chunk)]
	s.chunk = chunk
	s.chunkAt = s.next
	s.next = at + length
	return nil
}

// reserve moves the unread bytes to the beginning of memory, and returns the n bytes after them.
func (s *stream) reserve(n int) ([]byte, error) {
	kept := len(s.buf)
	if size := kept + n + slack; size > len(s.memory) {
		size += min(size, 2*maxRunBytes) // The next chunk may follow more unread bytes.
		if err := s.r.hold(int64(size - len(s.memory))); err != nil {
			return nil, err
		}
		s.memory = make([]byte, size)
	}
	s.buf = s.memory[:copy(s.memory, s.buf)]
	return s.memory[kept : kept+n], nil
}

// decompress puts a chunk after the unread bytes. Most streams of a wide table are much shorter than a block, so a stream
// gets the memory for a whole block only after it has had one.
func (s *stream) decompress(at int64, length int) (chunk []byte, err error) {
	d := decompressors.Get().(*decompressor)
	defer decompressors.Put(d)
	d.compressed = sized(d.compressed, length+inflatePadding)[:length]
	if err := readAt(s.r.source, d.compressed, at); err != nil {
		return nil, err
	}
	f := s.r.file
	room := f.blockSize + slack // The decoders are faster if they may write beyond the end.
	inPlace := len(s.buf)+room+slack <= len(s.memory)
	if !inPlace {
		d.scratch = sized(d.scratch, room)
		chunk = d.scratch
	} else if chunk, err = s.reserve(room); err != nil {
		return nil, err
	}
	n, err := d.decompress(f.codec, chunk)
	if err == nil && n > f.blockSize {
		err = errBlockSize
	}
	switch {
	case err != nil:
		return nil, corrupt("the %s chunk at byte %d cannot be decompressed: %v", codecNames[f.codec], s.next, err)
	case inPlace:
		return chunk[:n], nil
	}
	chunk, err = s.reserve(n)
	copy(chunk, d.scratch)
	return chunk, err
}

func (s *stream) read(dst []byte) error {
	for len(dst) > 0 {
		if err := s.need(1); err != nil {
			return err
		}
		n := copy(dst, s.buf)
		dst, s.buf = dst[n:], s.buf[n:]
	}
	return nil
}

func (s *stream) skip(n int64) error {
	for n > int64(len(s.buf)) {
		n = n - int64(len(s.buf))
		s.buf = nil
		if err := s.need(1); err != nil {
			return err
		}
	}
	s.buf = s.buf[n:]
	return nil
}

func (s *stream) uvarint() (uint64, error) {
	if err := s.peek(binary.MaxVarintLen64); err != nil {
		return 0, err
	}
	v, n := binary.Uvarint(s.buf)
	if n <= 0 {
		return 0, corrupt("a varint is too long, or its stream ends too early")
	}
	s.buf = s.buf[n:]
	return v, nil
}

// seeker is a decoder that can continue at a position of the row index.
type seeker interface {
	// positions returns the number of integers in a position.
	positions() int
	seek(position []uint64) error
}

var errPosition = corrupt("a position in the row index is out of range")

func (s *stream) positions() int {
	if s.r.file.codec == uncompressed {
		return 1
	}
	return 2
}

func (s *stream) seek(position []uint64) error {
	if position[0] > uint64(s.To-s.From) {
		return errPosition
	}
	at, within := s.From+int64(position[0]), uint64(0)
	if s.positions() == 2 {
		within = position[1]
	} else if s.chunkAt >= 0 && s.chunkAt <= at && at < s.next {
		at, within = s.chunkAt, uint64(at-s.chunkAt)
	}
	if within > maxBlockSize {
		return errPosition
	}
	s.buf = s.chunk
	if at != s.chunkAt {
		s.buf = nil
		s.next = at
		s.chunkAt = -1
	}
	return s.skip(int64(within))
}

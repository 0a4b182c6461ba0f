package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// The sizes of the buffer through which a response is written. It is all the memory that a slow consumer can keep, and
// the smaller sizes only cost system calls.
const (
	largeChunk = 256 << 10
	smallChunk = 32 << 10
)

// sender writes a fetch response. After an error, its methods do nothing.
type sender struct {
	*fetch
	chunk   []byte
	records *loan
	err     error
}

// send writes the response, and ends the loan.
func (f *fetch) send(parts []*fetchPart, records *loan) error {
	head := newBuffer(64 * len(parts))
	defer head.release()
	e := f.encodeEnvelope(head.bytes, parts, records.data)
	total := len(e.bytes) + len(records.data)
	memory, size := f.reserveChunk(bufferSize(total))
	defer memory.release()
	chunk := newBuffer(size)
	defer chunk.release()

	_ = f.socket.SetWriteDeadline(time.Now().Add(transferTimeout))
	s := sender{fetch: f, chunk: chunk.bytes, records: records}
	sent := 0
	for _, p := range e.pieces {
		s.addBytes(e.bytes[sent:p.after])
		s.addPiece(p)
		sent = p.after
	}
	s.records.end()
	s.addBytes(e.bytes[sent:])
	s.flush()
	if s.err != nil {
		return fmt.Errorf("sending a response of %d bytes: %w", total, s.err)
	}
	return nil
}

func (s *Server) reserveChunk(wanted int) (reservation, int) {
	if wanted <= unreserved {
		return reservation{}, wanted
	}
	memory, ok := s.largeChunks.tryReserve(min(wanted, largeChunk))
	if !ok {
		memory, _ = s.smallChunks.tryReserve(min(wanted, smallChunk))
	}
	return memory, max(int(memory.size), unreserved)
}

func (s *sender) flush() {
	if s.err == nil {
		s.records.startTerm()
		s.err = s.transfer(s.chunk, s.socket.Write, s.memory, reservation{})
	}
	s.chunk = s.chunk[:0]
}

// room returns how many of n bytes fit in the chunk, which it first flushes if it is full.
func (s *sender) room(n int) int {
	if len(s.chunk) == cap(s.chunk) {
		s.flush()
	}
	return min(n, cap(s.chunk)-len(s.chunk))
}

func (s *sender) addBytes(data []byte) {
	for len(data) > 0 && s.err == nil {
		n := s.room(len(data))
		s.chunk = append(s.chunk, data[:n]...)
		data = data[n:]
	}
}

func (s *sender) addPiece(p piece) {
	for done := 0; done < p.size && s.err == nil; {
		n := s.room(p.size - done)
		if chunk, ok := s.records.take(s.chunk, n); ok {
			s.chunk = chunk
			done += n
		} else if s.err == nil {
			s.err = s.readAgain(p, done)
		}
	}
}

var errRecordsChanged = errors.New("they have been compacted or replaced")

// readAgain replaces the loan by one with the rest of a piece. The size of the response has been sent, so an error must
// close the connection, after which the consumer fetches again.
func (s *sender) readAgain(p piece, done int) error {
	s.records.end()
	memory, err := s.fetchBudget(p.size).reserve(s.ctx, bufferSize(p.size))
	if err != nil {
		return err
	}
	s.records = newLoan(memory, p.size)
	reader := p.from.at.log.NewReader() // It follows a partition that has moved meanwhile.
	defer reader.Close()
	reader.Committed = s.session.committed
	data, _, err := reader.Read(s.records.data, p.from.name, p.offset, p.size)
	if size, checksum, _ := cutPiece(data); size != p.size || checksum != p.checksum {
		return fmt.Errorf("reading the records of %s again for a slow consumer: %w", p.from.name, cmp.Or(err, errRecordsChanged))
	}
	s.records.data = data[done:]
	return nil
}

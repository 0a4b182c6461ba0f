package pgwire

import (
	"bufio"
	"encoding/binary"
	"io"
	"strings"
	"sync/atomic"

	"github.com/weirflow/weir/database"
)

const (
	readBufferSize = 8 << 10
	maxMessage     = 64 << 20
	// maxSkipped is PostgreSQL's limit for a message. A greater length is taken as a loss of synchronisation.
	maxSkipped = 1 << 30
	// Messages above largeMessage share maxLargeMessages bytes among all connections.
	largeMessage     = 128 << 10
	maxLargeMessages = 4 * maxMessage
	// frontendTypes are the types of the messages that may follow the start-up phase.
	frontendTypes = "BESDPQCHXdcfF"
)

// budget counts bytes that connections share.
type budget struct {
	limit int64
	used  atomic.Int64
}

// reader splits a client's bytes into messages.
type reader struct {
	in       *bufio.Reader
	budget   *budget
	reserved int64
	body     []byte // for messages that exceed the buffer of in
}

// next returns a message, whose body is valid until the next call. After a [*database.Error] that is not FATAL, the
// message has been skipped and the next one can be read.
func (r *reader) next() (kind byte, body []byte, err error) {
	if cap(r.body) > largeMessage {
		r.release()
	}
	header, err := r.in.Peek(5)
	if err != nil {
		return 0, nil, errClosed
	}
	kind, size := header[0], int64(binary.BigEndian.Uint32(header[1:]))-4
	r.in.Discard(len(header))
	switch {
	case strings.IndexByte(frontendTypes, kind) < 0:
		return 0, nil, fatalf("08P01", "invalid frontend message type %d", kind)
	case size < 0 || size > maxSkipped:
		return 0, nil, fatalf("08P01", "invalid message length %d", size+4)
	case size > maxMessage:
		return kind, nil, r.skip(int(size), database.Errorf("54000", "a message of %d bytes exceeds the limit of %d MB", size, maxMessage>>20).
			WithHint("split the statement, or load the rows with COPY"))
	case size > readBufferSize:
		body, err = r.readLong(int(size))
		return kind, body, err
	}
	if body, err = r.in.Peek(int(size)); err != nil {
		return 0, nil, errClosed
	}
	r.in.Discard(len(body))
	return kind, body, nil
}

func (r *reader) readLong(size int) ([]byte, error) {
	r.body = r.body[:0]
	for have := 0; have < size; have = len(r.body) {
		if have == cap(r.body) {
			room := min(size, max(4*have, largeMessage))
			if room > largeMessage && !r.reserve(int64(room)) {
				r.release()
				return nil, r.skip(size-have, database.Errorf("53200", "out of memory for a message of %d bytes", size).
					WithHint("other connections are sending large messages; try again"))
			}
			r.body = append(make([]byte, 0, room), r.body...)
		}
		r.body = r.body[:min(size, cap(r.body))]
		if _, err := io.ReadFull(r.in, r.body[have:]); err != nil {
			return nil, errClosed
		}
	}
	return r.body, nil
}

// reserve raises the reader's share of the budget to total. If it fails, the caller must call release.
func (r *reader) reserve(total int64) bool {
	used := r.budget.used.Add(total - r.reserved)
	r.reserved = total
	return used <= r.budget.limit
}

func (r *reader) release() {
	r.budget.used.Add(-r.reserved)
	r.body = nil
	r.reserved = 0
}

// skip discards n bytes and returns why.
func (r *reader) skip(n int, why error) error {
	if _, err := r.in.Discard(n); err != nil {
		return errClosed
	}
	return why
}

package database

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/storage"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
)

// The messages between a standby and its primary. docs/format/database-standby.md specifies them.

const (
	standbyProtocol = 1
	// maxMessageBytes is well above [feedBytes].
	maxMessageBytes = 64 << 20
)

// hello is the first message of a standby.
type hello struct {
	Version  int
	Database metadata.ID
	// Flush asks for FLUSH and one empty message, instead of the commits.
	Flush bool `msgpack:",omitempty"`
}

// standbyMessage is any later one.
type standbyMessage struct {
	// Confirm asks for a confirmation. Only one such request is open at a time.
	Confirm  bool      `msgpack:",omitempty"`
	Progress *progress `msgpack:",omitempty"`
}

// progress says what a standby still needs.
type progress struct {
	// Current indicates that it has caught up on this connection, and so fetches no base snapshot.
	Current bool
	// Flushed is the first entry of the log that it would need after a restart.
	Flushed uint64
	// Oldest is the epoch of its oldest snapshot.
	Oldest uint64
	// Fetched is the last [primaryMessage.Checkpoints] whose files it has.
	Fetched uint64
}

// primaryMessage has all that has happened since the previous one. Its fields take effect in their order.
type primaryMessage struct {
	// Error ends the connection.
	Error *Error         `msgpack:",omitempty"`
	Steps []storage.Step `msgpack:",omitempty"`
	// Jobs have a new checkpoint. Checkpoints counts those of all jobs.
	Jobs         []string      `msgpack:",omitempty"`
	Checkpoints  uint64        `msgpack:",omitempty"`
	Confirmation *confirmation `msgpack:",omitempty"`
}

// confirmation says that no commit after an epoch had returned when it was requested.
type confirmation struct {
	Epoch uint64
	// Failing has the errors of the jobs that are being retried.
	Failing map[string]jobFailure `msgpack:",omitempty"`
}

type jobFailure struct {
	Error Error
	Code  flow.Code
}

// standbyLink carries messages. One goroutine may send while another receives.
type standbyLink struct {
	net.Conn
	reader *bufio.Reader
}

func newStandbyLink(conn net.Conn) standbyLink { return standbyLink{conn, bufio.NewReader(conn)} }

// hangUp makes both directions fail.
func (l standbyLink) hangUp() { _ = l.Close() }

func (l standbyLink) send(message any) error {
	data, err := msgpack.Marshal(message)
	if err != nil {
		return err
	}
	_, err = l.Write(append(binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(data)), uint32(len(data))), data...))
	return err
}

func (l standbyLink) receive(message any) error {
	var length [4]byte
	if _, err := io.ReadFull(l.reader, length[:]); err != nil {
		return err
	}
	size := binary.BigEndian.Uint32(length[:])
	if size > maxMessageBytes {
		return fmt.Errorf("a message between SQL servers has %d bytes; the limit is %d", size, maxMessageBytes)
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(l.reader, data); err != nil {
		return err
	}
	return unpack.Unmarshal(data, message)
}

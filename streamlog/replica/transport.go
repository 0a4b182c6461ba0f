package replica

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"golang.org/x/net/netutil"
	"golang.org/x/sync/semaphore"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/journal"
)

// A connection carries one request at a time, on the goroutine of its caller. A quorum write is little more than its
// round trip: with net/http, whose goroutines pass each message on, an acknowledgement took 1.2 times as long (the median of
// five runs of the benchmark stream-replicated). Package frames limits a request to less than a journal entry.
const (
	// A message is the magic, the sizes of its fields and of its data, the fields in JSON, and the data.
	messageMagic = "WSR1"
	// shardMagic begins the requests of shards other than the root. An older release, which would ignore their field
	// Shard and apply them to the root's replicas, rejects it.
	shardMagic = "WSR2"
	headerSize = 12
	maxFields  = 16 << 10
	// maxMessage exceeds the largest entry, which is the snapshot of a log at all its limits. It is also the memory for
	// the requests that a disk is executing.
	maxMessage = 512 << 20

	maxConnections = 8192
	maxIdle        = 16
)

// wireReply is a reply with its error.
type wireReply struct {
	reply
	Error  string `json:"error,omitempty"`
	Fenced bool   `json:"fenced,omitempty"`
	Absent bool   `json:"absent,omitempty"`
}

type connection struct {
	net.Conn
	in *bufio.Reader
}

func (c connection) write(magic string, fields any, data []byte) error {
	text, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	head := append(le.AppendUint32(le.AppendUint32([]byte(magic), uint32(len(text))), uint32(len(data))), text...)
	if len(data) <= maxFields { // one system call, and one TLS record
		_, err = c.Write(append(head, data...))
	} else {
		_, err = (&net.Buffers{head, data}).WriteTo(c.Conn)
	}
	return err
}

// readFields reads a message up to its data, and returns the size of that.
func (c connection) readFields(fields any) (int64, error) {
	var head [headerSize]byte
	if _, err := io.ReadFull(c.in, head[:]); err != nil {
		return 0, err
	}
	fieldsSize, dataSize := le.Uint32(head[4:]), le.Uint32(head[8:])
	if string(head[:4]) != messageMagic && string(head[:4]) != shardMagic || fieldsSize > maxFields || dataSize > maxMessage {
		return 0, errors.New("the peer does not use the protocol of stream replicas")
	}
	text := make([]byte, fieldsSize)
	if _, err := io.ReadFull(c.in, text); err != nil {
		return 0, err
	}
	return int64(dataSize), json.Unmarshal(text, fields)
}

// Serve executes the requests of leaders until ctx ends. The listener must authenticate them.
func (d *Disk) Serve(ctx context.Context, l net.Listener, log *slog.Logger) error {
	l = netutil.LimitListener(l, maxConnections)
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	memory := semaphore.NewWeighted(maxMessage)
	for {
		socket, err := l.Accept()
		switch {
		case err == nil:
			go d.serveConnection(ctx, connection{socket, bufio.NewReader(socket)}, memory)
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("serving stream replicas: %w", err)
		default: // such as a lack of file descriptors
			log.Warn("cannot accept a connection to the stream replicas", "err", err)
			_ = retry.Sleep(ctx, time.Second) // The end of ctx closes the listener.
		}
	}
}

// serveConnection ends at the first error, which the leader reports. Setting a deadline fails only on a closed socket.
func (d *Disk) serveConnection(ctx context.Context, c connection, memory *semaphore.Weighted) {
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	for _ = c.SetDeadline(time.Now().Add(slowTimeout)); d.serveRequest(ctx, c, memory) == nil; {
		_ = c.SetDeadline(time.Time{})
	}
}

var buffers = sync.Pool{New: func() any { return new([]byte) }}

func (d *Disk) serveRequest(ctx context.Context, c connection, memory *semaphore.Weighted) error {
	r := new(request)
	dataSize, err := c.readFields(r)
	if err != nil {
		return err
	}
	_ = c.SetDeadline(time.Now().Add(slowTimeout))
	size := dataSize
	if !r.invalidPositions() { // otherwise the reply is an error, and needs no memory
		size = max(size, r.End-r.Position)
	}
	if err := memory.Acquire(ctx, size); err != nil {
		return err
	}
	defer memory.Release(size)
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	*buffer = resize(*buffer, size)
	r.data, r.into = (*buffer)[:dataSize], *buffer
	if _, err := io.ReadFull(c.in, r.data); err != nil {
		return err
	}
	out := d.handle(r)
	if out.err != nil {
		return c.write(messageMagic, wireReply{Error: fmt.Sprintf("%.1000s", out.err), Fenced: errors.Is(out.err, journal.ErrFenced), Absent: errors.Is(out.err, errAbsent)}, nil)
	}
	return c.write(messageMagic, wireReply{reply: out}, out.data)
}

// transport has the leader's connections, which all end with its context.
type transport struct {
	ctx  context.Context
	dial func(context.Context, string) (net.Conn, error)
	mu   struct {
		sync.Mutex
		idle map[string][]outgoing
	}
}

type outgoing struct {
	connection
	close context.CancelFunc
}

func newTransport(ctx context.Context, dial func(context.Context, string) (net.Conn, error)) *transport {
	t := &transport{ctx: ctx, dial: dial}
	t.mu.idle = map[string][]outgoing{}
	return t
}

func (t *transport) connect(address string) (outgoing, error) {
	t.mu.Lock()
	if idle := t.mu.idle[address]; len(idle) > 0 {
		defer t.mu.Unlock()
		t.mu.idle[address] = idle[:len(idle)-1]
		return idle[len(idle)-1], nil
	}
	t.mu.Unlock()
	dialling, cancel := context.WithTimeout(t.ctx, quickTimeout)
	defer cancel()
	socket, err := t.dial(dialling, address)
	if err != nil {
		return outgoing{}, err
	}
	open, end := context.WithCancel(t.ctx)
	context.AfterFunc(open, func() { _ = socket.Close() })
	return outgoing{connection{socket, bufio.NewReader(socket)}, end}, nil
}

// release keeps a connection for the next request, or closes all to its address: after a failure, the other idle ones are
// probably broken too.
func (t *transport) release(address string, c outgoing, hangUp bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch idle := t.mu.idle[address]; {
	case hangUp:
		for _, other := range append(idle, c) {
			other.close()
		}
		delete(t.mu.idle, address)
	case len(idle) == maxIdle:
		c.close()
	default:
		t.mu.idle[address] = append(idle, c)
	}
}

// call executes a request on the disk of another node.
func (t *transport) call(address string, r *request) reply {
	var out wireReply
	c, err := t.connect(address)
	if err == nil {
		err = c.exchange(r, &out)
		t.release(address, c, err != nil || r.rare)
	}
	out.request = r
	switch {
	case err != nil:
		out.err = err
	case out.Fenced:
		out.err = journal.ErrFenced
	case out.Absent:
		out.err = errAbsent
	case out.Error != "":
		out.err = errors.New(out.Error)
	}
	return out.reply
}

func (c connection) exchange(r *request, out *wireReply) error {
	magic := messageMagic
	if r.Shard != rootShard {
		magic = shardMagic
	}
	if err := errors.Join(c.SetDeadline(time.Now().Add(r.timeout())), c.write(magic, r, r.data)); err != nil {
		return err
	}
	size, err := c.readFields(out)
	if err == nil {
		out.data = resize(r.into, size)
		_, err = io.ReadFull(c.in, out.data)
	}
	return err
}

package sqlserver

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/database/pgwire"
)

// A connection between two children begins with a frame that has a greeting as JSON. A frame is a 32-bit length and that many bytes.
type greeting struct {
	Service string
	// Client is that of a moved session.
	Client Client `json:",omitzero"`
	// Data is a request of [database.Peers], or the key of a cancel request.
	Data      []byte `json:",omitempty"`
	ProcessID uint32 `json:",omitempty"`
}

// The services of a child. The last two answer with one frame.
const (
	serviceFollow  = "follow"
	serviceSession = "session"
	serviceAsk     = "ask"
	serviceCancel  = "cancel"
)

const (
	maxFrame      = 256 << 20
	cancelTimeout = 3 * time.Second
)

func writeFrame(w io.Writer, data []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(data))), data...))
	return err
}

// readFrame reads nothing beyond the frame, and allocates memory as the bytes arrive.
func readFrame(r io.Reader) ([]byte, error) {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return nil, err
	} else if size > maxFrame {
		return nil, fmt.Errorf("a message of another server exceeds the limit of %d MB", maxFrame>>20)
	}
	data, err := io.ReadAll(io.LimitReader(r, int64(size)))
	if err == nil && len(data) < int(size) {
		err = io.ErrUnexpectedEOF
	}
	return data, err
}

// askAside sends a request on a socket of its own, so that it can wait without delaying others. The caller closes the socket.
func (c *child) askAside(ctx context.Context, q request) (_ net.Conn, r response, err error) {
	id := strconv.FormatUint(c.lastAside.Add(1), 10)
	arrived := make(chan net.Conn, 1)
	c.asides.Store(id, arrived)
	defer c.asides.Delete(id)
	if _, err := c.ask(request{Kind: askAside, Text: id}); err != nil {
		return nil, r, err
	}
	conn := <-arrived // The agent has sent it before its response.
	if conn == nil {
		return nil, r, errTooManyFiles
	}
	if err = exchange(ctx, conn, q, &r); err == nil && r.Error != "" {
		err = errors.New(r.Error)
	}
	if err != nil {
		_ = conn.Close() // The error above says more.
		return nil, r, err
	}
	return conn, r, nil
}

// askLeader is like ask, for what the agent may have to fetch from the leader.
func (c *child) askLeader(ctx context.Context, q request) (response, error) {
	if c.config.StandbyStorage == "" {
		return c.ask(q)
	}
	conn, r, err := c.askAside(ctx, q)
	if err != nil {
		return r, err
	}
	return r, conn.Close()
}

// dialPeer connects to the child of a server, or of [Primary].
func (c *child) dialPeer(ctx context.Context, server string, g greeting) (net.Conn, error) {
	first, err := json.Marshal(g)
	if err != nil {
		return nil, err
	}
	conn, _, err := c.askAside(ctx, request{Kind: askDial, Text: server})
	if err != nil {
		return nil, err
	}
	if err := writeFrame(conn, first); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

func (c *child) dialToFollow(ctx context.Context) (net.Conn, error) {
	return c.dialPeer(ctx, Primary, greeting{Service: serviceFollow})
}

func (c *child) dialToMove(ctx context.Context) (net.Conn, error) {
	return c.dialPeer(ctx, Primary, greeting{Service: serviceSession, Client: sessionOf(ctx).Client})
}

func (c *child) callPeer(ctx context.Context, server string, g greeting) ([]byte, error) {
	conn, err := c.dialPeer(ctx, server, g)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	answer, err := readFrame(conn)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return answer, err
}

func (c *child) callOthers(ctx context.Context, g greeting) (answers [][]byte, failures error) {
	servers, err := c.ask(request{Kind: askPeers})
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, server := range servers.Values {
		calls.Go(func() {
			answer, err := c.callPeer(ctx, server, g)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failures = errors.Join(failures, fmt.Errorf("%s: %w", server, err))
			} else {
				answers = append(answers, answer)
			}
		})
	}
	calls.Wait()
	return answers, failures
}

// AskPrimary implements [database.Peers].
func (c *child) AskPrimary(ctx context.Context, request []byte) ([]byte, error) {
	return c.callPeer(ctx, Primary, greeting{Service: serviceAsk, Data: request})
}

// AskOthers implements [database.Peers].
func (c *child) AskOthers(ctx context.Context, request []byte) ([][]byte, error) {
	return c.callOthers(ctx, greeting{Service: serviceAsk, Data: request})
}

// forwardCancel finds a session that has moved, or whose cancel request a load balancer has sent to this server.
func (c *child) forwardCancel(ctx context.Context, id uint32, key []byte) {
	ctx, cancel := context.WithTimeout(ctx, cancelTimeout)
	defer cancel()
	if _, err := c.callOthers(ctx, greeting{Service: serviceCancel, ProcessID: id, Data: key}); err != nil {
		c.log.Debug("cannot forward a cancel request", "err", err)
	}
}

// servePeer serves a connection of another child, whose agent this child's agent has authenticated.
func servePeer(ctx context.Context, db *database.Server, wire *pgwire.Server, conn net.Conn) error {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	first, err := readFrame(conn)
	if err != nil {
		return err
	}
	var g greeting
	if err := json.Unmarshal(first, &g); err != nil {
		return err
	}
	switch g.Service {
	case serviceFollow:
		return db.ServeStandby(ctx, conn)
	case serviceSession: // The standby keeps checking the token, and closes the connection if that is revoked.
		stop()
		wire.ServeMoved(context.WithValue(ctx, sessionKey{}, &session{Client: g.Client}), relayed{conn, address(g.Client.From)})
		return nil
	case serviceCancel:
		wire.Cancel(g.ProcessID, g.Data)
		return writeFrame(conn, nil)
	case serviceAsk:
		answer, err := db.AnswerPeer(untilClosed(ctx, conn), g.Data)
		if err != nil {
			return err
		}
		return writeFrame(conn, answer)
	}
	return fmt.Errorf("unknown service %q", g.Service)
}

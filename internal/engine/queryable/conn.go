package queryable

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/weirflow/weir/internal/base/frames"
)

// Magic begins a connection, in both directions, with the version behind it. An executor has one port for
// records of other executors and for this.
const Magic = "weirserv"

const version = 1

// helloWithin is how long an executor may take to greet.
const helloWithin = 5 * time.Second

// Preamble is what both sides say first.
func Preamble() []byte { return binary.LittleEndian.AppendUint32([]byte(Magic), version) }

// ErrProtocol says that the other side is none that can be asked, or of another release.
var ErrProtocol = errors.New("serve: the program does not support state queries: build it with this release of Weir, and submit it again")

// errNoAnswer is the error of a lookup that timed out at an executor that is still connected.
var errNoAnswer = errors.New("the lookup timed out: the task that owns the state is busy or blocked, or its executor is not responding")

// Answer has an executor answer the requests of a connection whose preamble was read, until it ends or ctx does.
// It closes the connection.
func Answer(ctx context.Context, c net.Conn, by Executor) error {
	if _, err := c.Write(Preamble()); err != nil {
		return errors.Join(err, c.Close())
	}
	quick, _ := by.(Beginner)
	err := frames.Answer(ctx, c, frames.NewReader(c), func(r *frames.Request) {
		q := &Request{}
		if rest, err := requests().Decode(r.Body, q); err != nil || len(rest) > 0 {
			r.Reply(func(dst []byte) []byte {
				return replies().AppendNamed(dst, &Reply{Problem: Invalid, Text: fmt.Sprintf("cannot decode the request: %v, %d trailing bytes", err, len(rest))})
			})
			return
		}
		if quick != nil && quick.Begin(r, q, func(reply func() *Reply) {
			r.Reply(func(dst []byte) []byte { return appendReply(dst, reply()) })
		}) {
			return
		}
		r.Apart(func(ctx context.Context, _, dst []byte) []byte {
			reply, err := by.Do(ctx, q)
			if err != nil {
				reply = &Reply{Problem: Broken, Text: err.Error()}
			}
			return appendReply(dst, reply)
		})
	})
	if err != nil {
		return fmt.Errorf("serve: serving state queries: %w", err)
	}
	return nil
}

func appendReply(dst []byte, r *Reply) []byte {
	at := len(dst)
	if dst = replies().AppendNamed(dst, r); len(dst)-at > frames.MaxReply {
		return replies().AppendNamed(dst[:at], &Reply{Problem: TooLarge, Text: fmt.Sprintf("the response has %d bytes: request less at a time", len(dst))})
	}
	return dst
}

// Peer is an executor behind a connection, over which any number of requests are under way.
type Peer struct{ *frames.Caller }

// NewPeer greets an executor, and starts a goroutine, which ends with Close or when the connection breaks.
func NewPeer(c net.Conn) (*Peer, error) {
	in := frames.NewReader(c)
	if err := greet(c, in); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &Peer{frames.NewCaller(c, in)}, nil
}

func greet(c net.Conn, in io.Reader) error {
	if err := c.SetDeadline(time.Now().Add(helloWithin)); err != nil {
		return err
	}
	if _, err := c.Write(Preamble()); err != nil {
		return err
	}
	hello := make([]byte, len(Preamble()))
	if _, err := io.ReadFull(in, hello); err != nil {
		return fmt.Errorf("serve: waiting for the handshake: %w", err) // it ends: one of another release greets otherwise
	}
	if string(hello) != string(Preamble()) {
		return ErrProtocol
	}
	return c.SetDeadline(time.Time{})
}

// Do asks the executor. An error says that it can't be reached.
func (p *Peer) Do(ctx context.Context, q *Request) (*Reply, error) {
	data, err := p.Call(ctx, func(dst []byte) []byte { return requests().AppendNamed(dst, q) })
	if errors.Is(err, frames.ErrTooLarge) {
		return &Reply{Problem: TooLarge, Text: "the keys are too large in total: request fewer at a time"}, nil
	}
	if errors.Is(err, frames.ErrFull) {
		return &Reply{Problem: Busy, Text: err.Error()}, nil
	}
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil {
		return nil, errNoAnswer
	}
	if err != nil {
		return nil, fmt.Errorf("serve: the connection to the executor was lost: %w", err)
	}
	r := &Reply{}
	if rest, err := replies().Decode(data, r); err != nil || len(rest) > 0 {
		return nil, fmt.Errorf("%w: cannot decode the response: %w", ErrProtocol, errors.Join(err, p.Close()))
	}
	return r, nil
}

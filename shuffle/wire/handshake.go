package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/weirflow/weir/flow/codec"
)

// magic begins a connection, in both directions, with the version behind it.
const magic = "weirwire"

// Version is the version of the form. Both sides must have the same. Optional features are announced in the greeting.
const Version = 1

// preambleSize is the length of magic and version.
const preambleSize = len(magic) + 4

// maxHello is the largest body of a frame before the connection is made, and of frames that
// are not batches after it.
const maxHello = 8 << 10

// refusalTime is how long a process that was refused may take to hear why.
const refusalTime = 100 * time.Millisecond

// ErrVersion is why two processes do not talk. Callers may use errors.Is.
var ErrVersion = errors.New("shuffle/wire: the peer uses another protocol version")

// greeting is the body of hello, welcome and refused.
type greeting struct {
	Job    string
	Name   string
	Reason string
	// Packed, in a welcome, announces that the consumer reads packed batches. Release 0.3.0 neither sets nor reads it.
	Packed bool `msgpack:",omitempty"`
}

func appendPreamble(dst []byte, version uint32) []byte {
	return binary.LittleEndian.AppendUint32(append(dst, magic...), version)
}

// readPreamble reads magic and version. It reads no byte more, so that what follows can be
// read through a buffer.
func readPreamble(r io.Reader) error {
	b, err := readStart(r)
	if err != nil {
		return err
	}
	return checkPreamble(b)
}

// readStart reads as much as a preamble has.
func readStart(r io.Reader) ([]byte, error) {
	b := make([]byte, preambleSize)
	if n, err := io.ReadFull(r, b); err != nil {
		if n == 0 {
			return nil, err
		}
		return nil, cut(err)
	}
	return b, nil
}

func checkPreamble(b []byte) error {
	if string(b[:len(magic)]) != magic {
		return protocol("the connection begins with %q, expected %q", b[:len(magic)], magic)
	}
	if v := binary.LittleEndian.Uint32(b[len(magic):]); v != Version {
		return fmt.Errorf("%w: %d instead of %d: run the same release on both sides", ErrVersion, v, Version)
	}
	return nil
}

// handshake is the handshake of one side.
type handshake struct {
	opt    *Options
	greets *codec.Codec[greeting]
}

func newHandshake(opt *Options) (*handshake, error) {
	c, err := codec.For[greeting]()
	if err != nil {
		return nil, fmt.Errorf("shuffle/wire: %w", err)
	}
	return &handshake{opt, c}, nil
}

func (d *handshake) frame(k kind, g greeting) []byte {
	return appendFrame(nil, header{kind: k}, d.greets.AppendNamed(nil, &g))
}

func (d *handshake) read(f *frames, body []byte) (g greeting, err error) {
	rest, err := d.greets.Decode(body, &g)
	if err != nil || len(rest) > 0 {
		return g, protocol("handshake: %v, %d trailing bytes", err, len(rest))
	}
	return g, nil
}

// ask greets a process, and returns its welcome and what reads its frames.
func (d *handshake) ask(c net.Conn) (welcome greeting, f *frames, err error) {
	if err := c.SetDeadline(time.Now().Add(d.opt.HandshakeTimeout)); err != nil {
		return greeting{}, nil, err
	}
	hello := append(appendPreamble(nil, Version), d.frame(kindHello, greeting{Job: d.opt.Job, Name: d.opt.Name})...)
	if _, err := c.Write(hello); err != nil {
		return greeting{}, nil, fmt.Errorf("sending the handshake: %w", err)
	}
	if err := readPreamble(c); err != nil {
		return greeting{}, nil, fmt.Errorf("reading the peer's handshake: %w", cut(err))
	}
	f = newFrames(c, creditBuffer, maxHello)
	h, body, err := f.next()
	if err != nil {
		return greeting{}, nil, fmt.Errorf("reading the peer's handshake: %w", cut(err))
	}
	g, err := d.read(f, body)
	switch {
	case err != nil:
		return greeting{}, nil, err
	case h.kind == kindRefused:
		return greeting{}, nil, fmt.Errorf("refused: %s", g.Reason)
	case h.kind != kindWelcome:
		return greeting{}, nil, protocol("the response to the handshake is %s", h.kind)
	}
	return g, f, c.SetDeadline(time.Time{})
}

// begin reads what a process that has connected says first.
func (d *handshake) begin(c net.Conn) ([]byte, error) {
	if err := c.SetDeadline(time.Now().Add(d.opt.HandshakeTimeout)); err != nil {
		return nil, err
	}
	return readStart(c)
}

// answer hears a process that has begun with start, and returns its name. Where it is refused it is
// told why.
func (d *handshake) answer(c net.Conn, full bool, start []byte) (peer string, f *frames, err error) {
	g, f, err := d.hear(c, start)
	switch {
	case err != nil:
	case full:
		err = fmt.Errorf("there are %d connections already", d.opt.MaxConnections)
	case d.opt.Job != "" && g.Job != "" && d.opt.Job != g.Job:
		err = fmt.Errorf("this process belongs to job %q, not to %q", d.opt.Job, g.Job)
	}
	if err != nil {
		if !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			// Best effort: the connection is closed in any case.
			_, _ = c.Write(append(appendPreamble(nil, Version), d.frame(kindRefused, greeting{Name: d.opt.Name, Reason: err.Error()})...))
			// What it has sent in the meantime is read, for to close with it unread would
			// cut off the answer.
			_ = c.SetReadDeadline(time.Now().Add(refusalTime))
			_, _ = io.CopyN(io.Discard, c, readBuffer)
		}
		return g.Name, nil, err
	}
	if _, err := c.Write(append(appendPreamble(nil, Version), d.frame(kindWelcome, greeting{Job: d.opt.Job, Name: d.opt.Name, Packed: true})...)); err != nil {
		return g.Name, nil, err
	}
	f.limit = d.opt.MaxFrame
	return g.Name, f, c.SetDeadline(time.Time{})
}

func (d *handshake) hear(c net.Conn, start []byte) (g greeting, f *frames, err error) {
	if err := checkPreamble(start); err != nil {
		return g, nil, err
	}
	f = newFrames(c, readBuffer, maxHello)
	h, body, err := f.next()
	if err != nil {
		return g, nil, err
	}
	if h.kind != kindHello {
		return g, nil, protocol("a connection begins with %s", h.kind)
	}
	g, err = d.read(f, body)
	return g, f, err
}

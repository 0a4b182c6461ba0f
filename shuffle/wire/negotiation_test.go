package wire

import (
	"bytes"
	"encoding/hex"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/shuffle/shuffletest"
)

// releasedWelcome returns the preamble and the welcome as release 0.3.0 sends them.
func releasedWelcome(t *testing.T) []byte {
	golden, err := os.ReadFile("testdata/frames.hex")
	check(t, err)
	welcome, err := hex.DecodeString(strings.Fields(string(golden))[len(conversation(t))])
	check(t, err)
	return welcome
}

// currentWelcome returns what an endpoint answers to the hello of release 0.3.0.
func currentWelcome(t *testing.T) []byte {
	welcome, why, _, _ := heard(t, Options{}, conversation(t)[0])
	check(t, why)
	return welcome
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// scriptedConsumer is the other end of a sender.
type scriptedConsumer struct {
	t      *testing.T
	sender *Sender
	conn   net.Conn
	frames *frames
}

func newScriptedConsumer(t *testing.T, producer *Endpoint) *scriptedConsumer {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { _ = l.Close() })
	c := &scriptedConsumer{t: t}
	c.sender, err = NewSender(producer, shuffletest.TypeOf[pair](t), l.Addr().String(), one)
	check(t, err)
	c.conn, err = l.Accept()
	check(t, err)
	t.Cleanup(func() { _ = c.conn.Close() })
	check(t, readPreamble(c.conn))
	c.frames = newFrames(c.conn, readBuffer, 1<<20)
	c.next(kindHello)
	return c
}

func (c *scriptedConsumer) next(want kind) []byte {
	h, body, err := c.frames.next()
	if err != nil || h.kind != want {
		c.t.Fatalf("received a %s and the error %v, want a %s", h.kind, err, want)
	}
	return body
}

func (c *scriptedConsumer) accept(welcome []byte) {
	_, err := c.conn.Write(welcome)
	check(c.t, err)
	c.next(kindOpen)
	_, err = c.conn.Write(appendFrame(nil, header{kind: kindGrant, partition: 1, credit: 1 << 20}, nil))
	check(c.t, err)
}

func (c *scriptedConsumer) expect(body string) {
	c.t.Helper()
	if got := c.next(kindBatch); string(got) != body {
		c.t.Errorf("received the batch %q, want %q", got, body)
	}
}

func TestNegotiation(t *testing.T) {
	const (
		rows    = "\x00\x94\x92\xa1a\x01\x92\xa1b\x02\x92\xa1c\x03\x92\xa1d\x04"
		columns = "\x04\x04\x00\x02\x00abcd\x02\x02\xe4"
	)
	batch := func() *flow.Rows {
		return flow.RowsOf(&flow.Batch[pair]{Values: []pair{{"a", 1}, {"b", 2}, {"c", 3}, {"d", 4}}})
	}
	broadcast := func(senders ...shuffle.Sender) {
		check(t, shuffle.NewBroadcast(t.Context(), shuffletest.TypeOf[pair](t), senders, shuffle.RouterOptions{BatchSize: 4}).Take(batch()))
	}
	producer := New(Options{HandshakeTimeout: time.Minute})
	defer producer.Close()

	current := newScriptedConsumer(t, producer)
	current.accept(currentWelcome(t))
	second := newScriptedConsumer(t, producer)
	second.accept(currentWelcome(t))
	broadcast(current.sender, second.sender)
	current.expect(columns)
	second.expect(columns)

	released := newScriptedConsumer(t, producer)
	check(t, released.sender.Push(batch(), 0)) // The peer's release is still unknown.
	released.accept(releasedWelcome(t))
	released.expect(rows)
	check(t, released.sender.Send(t.Context(), batch(), 0))
	released.expect(rows)
	check(t, current.sender.Send(t.Context(), batch(), 0))
	current.expect(columns)
	broadcast(current.sender, released.sender)
	current.expect(rows)
	released.expect(rows)
}

func TestReleasedProducerReadsWelcome(t *testing.T) {
	type releasedGreeting struct{ Job, Name, Reason string }
	welcome := currentWelcome(t)
	if !bytes.HasPrefix(welcome, releasedWelcome(t)[:preambleSize]) {
		t.Fatalf("the preamble has changed: %q", welcome)
	}
	rest, err := codecOf[releasedGreeting](t).Decode(welcome[preambleSize+headSize:], new(releasedGreeting))
	if err != nil || len(rest) > 0 {
		t.Fatalf("%v, with %d trailing bytes", err, len(rest))
	}
}

func TestGrantsAreCombined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := &inbound{conn: newAccepted(&Endpoint{}, nil, ""), limit: 1000}
		var grants []int64
		for i := range 13 {
			if i > 10 {
				time.Sleep(grantInterval)
			}
			check(t, in.conn.charge(in, header{credit: 100}))
			in.taken()
			if in.listed {
				grants = append(grants, in.owed)
				in.appendLocked(nil)
				in.listed = false
			}
		}
		if want := []int64{100, 500, 500, 100, 100}; !slices.Equal(grants, want) {
			t.Errorf("granted %v, want %v", grants, want)
		}
	})
}

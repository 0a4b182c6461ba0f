package queryable

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// echo answers with the first key of a request.
type echo struct{}

func (echo) Do(ctx context.Context, q *Request) (*Reply, error) {
	if len(q.Gets) == 0 {
		<-ctx.Done()
		return nil, context.Cause(ctx)
	}
	return &Reply{Attempt: q.Attempt, Entries: []Entry{{Value: q.Gets[0].Keys[0]}}}, nil
}

// connected is a Peer whose other side answers by echo; ended is what came of that.
func connected(t *testing.T) (p *Peer, ended <-chan error) {
	here, there := net.Pipe()
	end := make(chan error, 1)
	go func() {
		hello := make([]byte, len(Preamble()))
		if _, err := io.ReadFull(there, hello); err != nil || !bytes.Equal(hello, Preamble()) {
			end <- fmt.Errorf("it begins with %q: %w", hello, err)
			return
		}
		end <- Answer(t.Context(), there, echo{})
	}()
	p, err := NewPeer(here)
	if err != nil {
		t.Fatal(err)
	}
	return p, end
}

// TestPeer has many requests under way over one connection, some of which nobody waits for.
func TestPeer(t *testing.T) {
	p, ended := connected(t)
	var all sync.WaitGroup
	for i := range 50 {
		all.Go(func() {
			for n := range 50 {
				key := fmt.Appendf(nil, "%d of %d", n, i)
				r, err := p.Do(t.Context(), &Request{Attempt: uint64(n), Gets: []Get{{Keys: [][]byte{key}}}})
				if err != nil || r.Attempt != uint64(n) || !bytes.Equal(r.Entries[0].Value, key) {
					t.Errorf("%s: %+v, %v", key, r, err)
					return
				}
			}
			ctx, stop := context.WithCancel(t.Context())
			stop()
			if r, err := p.Do(ctx, &Request{}); !errors.Is(err, context.Canceled) {
				t.Errorf("%+v, %v", r, err)
			}
		})
	}
	all.Wait()
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err != nil && !errors.Is(err, io.ErrClosedPipe) {
		t.Error(err)
	}
	if _, err := p.Do(t.Context(), &Request{}); err == nil {
		t.Error("a closed connection answers")
	}
}

// TestOtherProgram: who is answered otherwise is told what to do.
func TestOtherProgram(t *testing.T) {
	here, there := net.Pipe()
	go func() {
		_, _ = io.CopyN(io.Discard, there, int64(len(Preamble())))
		_, _ = there.Write([]byte("weirwire\x01\x00\x00\x00"))
		_ = there.Close()
	}()
	if _, err := NewPeer(here); !errors.Is(err, ErrProtocol) || !strings.Contains(err.Error(), "submit it again") {
		t.Error(err)
	}
	here, killed := net.Pipe()
	go func() {
		_, _ = io.CopyN(io.Discard, killed, int64(len(Preamble())))
		_ = killed.Close()
	}()
	if _, err := NewPeer(here); err == nil || errors.Is(err, ErrProtocol) {
		t.Errorf("an executor that is killed: %v", err)
	}
}

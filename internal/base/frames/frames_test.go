package frames

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func echo(r *Request) {
	if len(r.Body)%2 == 0 {
		r.Reply(func(dst []byte) []byte { return append(dst, r.Body...) })
		return
	}
	r.Apart(func(_ context.Context, body, dst []byte) []byte { return append(dst, body...) })
}

// TestUpgrade has frames on a connection that began with HTTP, and another answer where they are not asked for.
func TestUpgrade(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := Upgrade(r.Context(), w, r, "echo", time.Minute, echo); err != nil {
			http.Error(w, err.Error(), http.StatusTeapot)
		}
	}))
	defer s.Close()
	ask := func(protocol string) (*Caller, *http.Response) {
		t.Helper()
		c, err := net.Dial("tcp", s.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL, nil)
		if err != nil {
			t.Fatal(err)
		}
		p, other, err := Ask(c, r, protocol, time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		return p, other
	}
	p, _ := ask("echo")
	for _, want := range [][]byte{nil, []byte("a"), bytes.Repeat([]byte("b"), 3*bufferSize)} {
		got, err := p.Call(t.Context(), func(dst []byte) []byte { return append(dst, want...) })
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes come back as %d, %v", len(want), len(got), err)
		}
	}
	if _, err := p.Call(t.Context(), func(dst []byte) []byte { return append(dst, make([]byte, MaxRequest+1)...) }); err != ErrTooLarge {
		t.Error(err)
	}
	if err := p.Close(); err != nil {
		t.Error(err)
	}
	_, other := ask("other")
	if text, err := io.ReadAll(other.Body); err != nil || other.StatusCode != http.StatusTeapot || !bytes.Contains(text, []byte(ErrNoUpgrade.Error())) {
		t.Errorf("%s: %s, %v", other.Status, text, err)
	}
	if err := other.Body.Close(); err != nil {
		t.Error(err)
	}
}

// TestRoom has a client that asks for large replies and reads none of them at first: there is a bound to what is held for it, and no reply
// is lost.
func TestRoom(t *testing.T) {
	const most, size, requests = 1 << 20, 100 << 10, 500
	here, there := net.Pipe()
	var unread, peak atomic.Int32
	full, end := make(chan struct{}), make(chan error)
	filled := sync.OnceFunc(func() { close(full) })
	go func() {
		end <- answer(t.Context(), there, NewReader(there), newRoom(most), func(r *Request) {
			r.Apart(func(ctx context.Context, _, dst []byte) []byte {
				if !Hold(ctx, size/2) || !Hold(ctx, size-size/2) {
					return dst
				}
				n := unread.Add(1)
				if n > peak.Load() {
					peak.Store(n)
				}
				if n == most/size {
					filled()
				}
				return append(dst, make([]byte, size)...)
			})
		})
	}()
	go func() {
		for id := range uint64(requests) {
			if _, err := here.Write(binary.LittleEndian.AppendUint64(make([]byte, 4), id)); err != nil {
				t.Error(err)
			}
		}
	}()
	<-full
	in, large := NewReader(here), 0
	for range requests {
		_, n, err := readHead(in, MaxReply)
		if err == nil && n > 0 {
			unread.Add(-1)
			large++
			_, err = in.Discard(n)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(here.Close(), <-end); err != nil {
		t.Error(err)
	}
	if n := peak.Load(); n > most/size+1 || large < int(n) {
		t.Errorf("%d replies of %d bytes were held at a time, and %d were sent", n, size, large)
	}
}

// TestMany has requests of many at a time, that are waited for and that are not, and a connection that ends in the middle.
func TestMany(t *testing.T) {
	here, there := net.Pipe()
	end := make(chan error)
	go func() { end <- Answer(t.Context(), there, NewReader(there), echo) }()
	p := NewCaller(here, NewReader(here))
	var all sync.WaitGroup
	var right, gone atomic.Int32
	check := func(want, got []byte, err error) {
		switch {
		case err != nil:
			gone.Add(1)
		case bytes.Equal(want, got):
			right.Add(1)
		default:
			t.Errorf("%q comes back as %q", want, got)
		}
	}
	const askers, calls = 20, 300
	for i := range askers {
		all.Go(func() {
			for n := range calls {
				if i == 0 && n == calls/2 {
					_ = here.Close()
				}
				want := bytes.Repeat([]byte{byte(n)}, (i+1)*n%777)
				got, err := p.Call(t.Context(), func(dst []byte) []byte { return append(dst, want...) })
				check(want, got, err)
			}
		})
	}
	all.Wait()
	if n := right.Load() + gone.Load(); n != askers*calls || right.Load() < calls/2 {
		t.Errorf("of %d calls %d were answered, and %d ended with the connection", askers*calls, right.Load(), gone.Load())
	}
	if err := p.Close(); err != nil {
		t.Error(err)
	}
	<-end
}

// pair is both ends of a connection.
func pair(t *testing.T) (a, b net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if a, err = net.Dial("tcp", l.Addr().String()); err == nil {
		b, err = l.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	return a, b
}

// TestPass has requests passed on from one connection to another, without a goroutine for any of them, until that one ends.
func TestPass(t *testing.T) {
	here, middle := pair(t)
	beyond, there := pair(t)
	ends := make(chan error, 2)
	go func() { ends <- Answer(t.Context(), there, NewReader(there), echo) }()
	next := NewCaller(beyond, NewReader(beyond))
	go func() {
		ends <- Answer(t.Context(), middle, NewReader(middle), func(r *Request) {
			if !next.Begin(r, time.Minute, func(dst []byte) []byte { return append(dst, r.Body...) }, func(reply []byte, err error) {
				r.Reply(func(dst []byte) []byte {
					if err != nil {
						return append(dst, "gone"...)
					}
					return append(dst, reply...)
				})
			}) {
				r.Reply(func(dst []byte) []byte { return append(dst, "gone"...) })
			}
		})
	}()
	p := NewCaller(here, NewReader(here))
	var all sync.WaitGroup
	var right, gone atomic.Int32
	const askers, calls = 20, 300
	for i := range askers {
		all.Go(func() {
			for n := range calls {
				if i == 0 && n == calls/2 {
					_ = there.Close()
				}
				size := (i + 1) * n % 777
				if n%100 == 99 {
					size = 300 << 10 // which a connection does not take at once
				}
				want := bytes.Repeat([]byte{byte(n)}, size)
				got, err := p.Call(t.Context(), func(dst []byte) []byte { return append(dst, want...) })
				switch {
				case err != nil:
					t.Error(err)
				case bytes.Equal(want, got):
					right.Add(1)
				case string(got) == "gone":
					gone.Add(1)
				default:
					t.Errorf("%d bytes come back as %d", len(want), len(got))
				}
			}
		})
	}
	all.Wait()
	if right.Load() < calls/2 || gone.Load() == 0 {
		t.Errorf("%d calls were answered, and %d came too late", right.Load(), gone.Load())
	}
	if err := errors.Join(p.Close(), next.Close()); err != nil {
		t.Error(err)
	}
	<-ends
	<-ends
}

// TestLate gives up a request that is not answered in time.
func TestLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		p := NewCaller(here, NewReader(here))
		go func() { _, _ = io.Copy(io.Discard, there) }()
		began, late := time.Now(), make(chan error)
		r := &Request{Context: t.Context(), out: newSender(here, MaxReply), later: &later{}}
		if !p.Begin(r, time.Second, func(dst []byte) []byte { return dst }, func(_ []byte, err error) { late <- err }) {
			t.Fatal("it does not begin")
		}
		if err := <-late; !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		_ = p.Close()
		_ = there.Close()
	})
}

// FuzzAnswer replies to any bytes: it ends.
func FuzzAnswer(f *testing.F) {
	f.Add(binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint32(nil, 0), 7))
	f.Add([]byte{255, 255, 255, 255})
	f.Fuzz(func(t *testing.T, data []byte) {
		here, there := net.Pipe()
		end := make(chan struct{})
		go func() {
			defer close(end)
			_ = Answer(t.Context(), there, NewReader(there), echo)
		}()
		go func() { _, _ = io.Copy(io.Discard, here) }()
		_, _ = here.Write(data)
		_ = here.Close()
		<-end
	})
}

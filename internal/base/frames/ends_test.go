//go:build unix

package frames

import (
	"context"
	"encoding/binary"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// TestPassedDeadline: a write that had to wait sets a deadline, by which no later one fails.
func TestPassedDeadline(t *testing.T) {
	here, there := pair(t)
	defer there.Close()
	s := newSender(here, MaxReply)
	defer s.close()
	s.send([]byte("frame"))
	if err := here.SetWriteDeadline(time.Now().Add(-time.Second)); err != nil { // as time does
		t.Fatal(err)
	}
	if left := s.try([]byte("frame")); len(left) > 0 {
		t.Errorf("%d bytes are left", len(left))
	}
	in := NewReader(there)
	if text, err := in.Peek(10); err != nil {
		t.Errorf("%q has come: %v", text, err)
	}
}

// TestHangUp: who finds that the other side has died does not wait for the reader, who may be waiting for him.
func TestHangUp(t *testing.T) {
	here, there := pair(t)
	s := newSender(here, MaxReply)
	if err := there.(*net.TCPConn).SetLinger(0); err != nil {
		t.Fatal(err)
	}
	if err := there.Close(); err != nil {
		t.Fatal(err)
	}
	reads, free, end := make(chan struct{}), make(chan struct{}), make(chan error)
	go func() {
		end <- s.raw.Read(func(fd uintptr) bool {
			if _, err := tryRead(int(fd), make([]byte, 1)); err == nil {
				return false
			}
			close(reads)
			<-free
			return true
		})
	}()
	<-reads
	s.hangUp()
	close(free)
	if err := <-end; err != nil {
		t.Error(err)
	}
	s.close()
}

// TestPollLess: who computes has half of his time for that, however long it takes to begin with the requests that come.
func TestPollLess(t *testing.T) {
	here, there := pair(t)
	defer here.Close()
	c := newSender(there, MaxReply)
	defer c.close()
	synctest.Test(t, func(t *testing.T) {
		const takes = time.Millisecond
		begun := 0
		a := &intake{answering: &answering{ctx: t.Context(), out: c, places: make(chan struct{}, maxUnderWay), room: newRoom(maxHeld)}, fd: ownFD(c.raw)}
		a.do = func(r *Request) {
			time.Sleep(takes)
			begun++
		}
		defer closeFD(a.fd)
		polled.next.Store(0)
		a.join(true)
		defer a.join(false)
		began := time.Now()
		for begun < 20 {
			if _, err := here.Write(binary.LittleEndian.AppendUint64(make([]byte, 4), 7)); err != nil {
				t.Fatal(err)
			}
			for n := begun; begun == n; time.Sleep(pollEvery) {
				a.asked.Store(time.Now().UnixNano())
				Poll()
			}
		}
		if took := time.Since(began); took < 2*takes*time.Duration(begun-1) {
			t.Errorf("%d requests take %v", begun, took)
		}
	})
	polled.next.Store(0)
}

// TestGivenUp: who still works on a reply that was given up holds nothing of the connection's room.
func TestGivenUp(t *testing.T) {
	room := newRoom(maxHeld)
	r := &Request{Context: t.Context(), share: share{room: room}, done: func() {}}
	ctx, stop := context.WithCancel(r)
	defer stop()
	if !Hold(ctx, 2*small) || room.held != 2*small {
		t.Errorf("%d bytes are held", room.held)
	}
	r.end()
	if Hold(ctx, 2*small) || room.held != 0 {
		t.Errorf("%d bytes are held for nobody", room.held)
	}
}

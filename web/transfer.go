package web

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// transferTimeout is how long a peer may take for what it sends or takes next.
const transferTimeout = 30 * time.Second

// deadlineWriter sets a deadline for what is written, and none for the time in which nothing is: an
// answer may take long to come, and a stream may be quiet.
type deadlineWriter struct {
	http.ResponseWriter
	control *http.ResponseController
	status  int // 0 before the answer
}

func newRenewing(w http.ResponseWriter) *deadlineWriter {
	return &deadlineWriter{ResponseWriter: w, control: http.NewResponseController(w)}
}

// Unwrap is for http.ResponseController.
func (r *deadlineWriter) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// WriteHeader begins the answer.
func (r *deadlineWriter) WriteHeader(status int) {
	r.within(transferTimeout)
	r.status = status
	r.ResponseWriter.WriteHeader(status)
}

// code is what was answered.
func (r *deadlineWriter) code() int {
	if r.status == 0 {
		return http.StatusOK // which the library writes where nobody has said another
	}
	return r.status
}

func (r *deadlineWriter) Write(p []byte) (int, error) {
	r.within(transferTimeout)
	return r.ResponseWriter.Write(p)
}

// FlushError sends what is written so far.
func (r *deadlineWriter) FlushError() error {
	r.within(transferTimeout)
	err := r.control.Flush()
	_ = r.control.SetWriteDeadline(time.Time{}) // a recorder has none
	return err
}

func (r *deadlineWriter) within(d time.Duration) {
	_ = r.control.SetWriteDeadline(time.Now().Add(d)) // a recorder has none
}

// end sets deadlines for what the library does when the handler has returned: it sends what is
// buffered, and reads what was left of the body.
func (r *deadlineWriter) end() {
	r.within(transferTimeout)
	_ = r.control.SetReadDeadline(time.Now().Add(headerTimeout)) // a recorder has none
}

// deadlineBody sets a deadline for each read, and none once all was read: the library reads on,
// to notice that a client has gone, and a deadline that passes would look like that.
//
// What forwards a request may read on when the handler has returned, and the library's
// writer must not be touched then.
type deadlineBody struct {
	io.ReadCloser
	ctx     context.Context
	control *http.ResponseController
	// interrupted means that a read has failed, which says nothing about the validity of the body.
	interrupted atomic.Bool
	mu          struct {
		sync.Mutex
		over bool
	}
}

func (b *deadlineBody) Read(p []byte) (int, error) {
	n, err := b.read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		b.interrupted.Store(true)
	}
	return n, err
}

func (b *deadlineBody) read(p []byte) (int, error) {
	if err := b.ctx.Err(); err != nil {
		return 0, err
	}
	if err := b.until(time.Now().Add(transferTimeout)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return 0, err
	}
	n, err := b.ReadCloser.Read(p)
	if err != nil {
		_ = b.until(time.Time{}) // what failed is told by err
	}
	return n, err
}

// until sets the deadline, while the handler runs.
func (b *deadlineBody) until(at time.Time) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.over {
		return http.ErrBodyReadAfterClose
	}
	return b.control.SetReadDeadline(at)
}

// end refuses reads from now on: the handler is about to return.
func (b *deadlineBody) end() {
	b.mu.Lock()
	b.mu.over = true
	b.mu.Unlock()
}

package object

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

const (
	// partSize is that of the first thousand parts of an upload; then it doubles, since a store takes 10,000 at most
	// (Amazon S3 User Guide, "Multipart upload limits").
	partSize  = 8 << 20
	sameParts = 1000
)

// Writer uploads an object in parts, sending one while it fills the next. It therefore buffers at most 16 MB, and no
// more than twice the bytes written.
type Writer struct {
	b   Bucket
	ctx context.Context
	u   Upload

	part, spare []byte
	parts       int // that were begun
	under       chan error
	err         error
	finished    bool
}

// Create starts an object that is invisible until it is completed. It sends no request yet. Cancelling ctx cancels all
// requests.
func Create(ctx context.Context, b Bucket, name string) *Writer {
	return &Writer{b: b, ctx: ctx, u: Upload{Name: name, Mark: fmt.Sprintf("%016x", rand.Uint64()), Begun: time.Now().Unix()}}
}

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (int, error) {
	n := 0
	for n < len(p) && w.err == nil {
		limit := partSize << (w.parts / sameParts)
		k := min(limit-len(w.part), len(p)-n)
		w.part = append(w.part, p[n:n+k]...)
		n += k
		if len(w.part) == limit {
			w.send()
		}
	}
	return n, w.err
}

// send begins to send the part in hand, when the one before it is there.
func (w *Writer) send() {
	w.wait()
	if w.err != nil {
		return
	}
	data := w.part
	w.part, w.spare = w.spare[:0], data
	w.parts++
	w.under = make(chan error, 1)
	go func() { w.under <- w.add(data) }()
}

func (w *Writer) add(data []byte) error {
	if w.parts == 1 {
		if err := w.b.Begin(w.ctx, &w.u); err != nil {
			return err
		}
	}
	part, err := w.b.Add(w.ctx, &w.u, data)
	if err == nil {
		w.u.Parts = append(w.u.Parts, part)
		w.u.Size = w.u.Size + int64(len(data))
	}
	return err
}

func (w *Writer) wait() {
	if w.under != nil {
		if err := <-w.under; w.err == nil {
			w.err = err
		}
		w.under = nil
	}
}

// Finish uploads the remaining data. The object is then durable, and becomes visible when the upload is completed.
func (w *Writer) Finish() (*Upload, error) {
	if !w.finished && (len(w.part) > 0 || w.parts == 0) {
		w.send()
	}
	w.wait()
	w.part = nil
	w.spare = nil
	w.finished = true
	return &w.u, w.err
}

// abortTime is how long Abort takes at most. What is left then a rule of the bucket removes.
const abortTime = 5 * time.Second

// Abort discards the uploaded parts, even if the context of Create has been cancelled.
func (w *Writer) Abort() error {
	w.wait()
	w.part = nil
	w.spare = nil
	w.finished = true
	if w.parts == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(w.ctx), abortTime)
	defer cancel()
	return w.b.Abort(ctx, &w.u)
}

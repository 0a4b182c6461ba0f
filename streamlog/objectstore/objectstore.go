// Package objectstore executes the requests of weir:// storage on the blobs of a stream log. The leader of the streams
// serves a [Handler], and tools use [Open] on a log that they have restored.
//
// Writes are ordered by the journal, and a read first confirms that no other server has taken over the log. All
// operations are therefore linearizable.
package objectstore

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/journal"
)

// Open returns the storage at a weir:// location of a log. Closing it leaves the log open.
func Open(l *streamlog.Log, location string) (store.Storage, error) {
	return weirstore.Open(Handler{l}, location)
}

// Handler is the [weirstore.Handler] of a log.
type Handler struct{ Log *streamlog.Log }

// Do implements [weirstore.Handler].
func (h Handler) Do(ctx context.Context, q *weirstore.Request) (r weirstore.Response, err error) {
	switch q.Op {
	case weirstore.Put:
		err = h.put(ctx, q, streamlog.Always)
	case weirstore.PutIfAbsent:
		err = h.put(ctx, q, streamlog.IfAbsent)
	case weirstore.PutIfLast:
		err = h.put(ctx, q, streamlog.IfLast)
	case weirstore.Delete:
		err = h.Log.DeleteBlob(ctx, q.Key)
	case weirstore.Read:
		r, err = h.read(ctx, q)
	case weirstore.List:
		r, err = h.list(ctx, q)
	default:
		err = fmt.Errorf("the operation %d is unknown; upgrade the servers", q.Op)
	}
	return r, translate(err)
}

func (h Handler) put(ctx context.Context, q *weirstore.Request, condition streamlog.BlobCondition) error {
	if err := store.CheckKey(q.Key); err != nil {
		return err
	}
	return h.Log.PutBlob(ctx, streamlog.BlobWrite{Key: q.Key, Size: q.Size, If: condition, Nonce: q.Nonce}, q.Body)
}

// confirm returns nil if the log has every write that was acknowledged before the call.
func (h Handler) confirm(ctx context.Context) error {
	if err := h.Log.Confirm(ctx); err != nil {
		return fmt.Errorf("%w: %w", weirstore.ErrUnavailable, err)
	}
	select {
	case <-h.Log.Closed():
		return streamlog.ErrClosed
	default:
		return nil
	}
}

func (h Handler) read(ctx context.Context, q *weirstore.Request) (weirstore.Response, error) {
	if q.Version != 0 { // A version never changes, so even a former leader may return it.
		if r, err := h.readChunk(q); err == nil {
			return r, nil
		}
	}
	if err := h.confirm(ctx); err != nil {
		return weirstore.Response{}, err
	}
	return h.readChunk(q)
}

func (h Handler) readChunk(q *weirstore.Request) (weirstore.Response, error) {
	if q.Offset < 0 {
		return weirstore.Response{}, fmt.Errorf("the offset %d is negative", q.Offset)
	}
	data, info, err := h.Log.ReadBlob(q.Buffer, q.Key, q.Offset)
	if err == nil && q.Version != 0 && q.Version != info.ID {
		err = fmt.Errorf("%w: it was replaced while it was being read", store.ErrNotFound)
	}
	return weirstore.Response{Objects: []weirstore.Object{describe(info)}, Data: data}, err
}

func (h Handler) list(ctx context.Context, q *weirstore.Request) (r weirstore.Response, _ error) {
	if err := h.confirm(ctx); err != nil {
		return r, err
	}
	for _, info := range h.Log.Blobs(q.Key, q.From, weirstore.PageSize+1) {
		if len(r.Objects) == weirstore.PageSize {
			r.Next = info.Key
			break
		}
		r.Objects = append(r.Objects, describe(info))
	}
	return r, nil
}

func describe(b streamlog.BlobInfo) weirstore.Object {
	return weirstore.Object{Key: b.Key, Version: b.ID, Size: b.Size, Modified: b.Modified}
}

func translate(err error) error {
	switch {
	case err == nil, errors.Is(err, weirstore.ErrUnavailable):
		return err
	case errors.Is(err, streamlog.ErrNoBlob):
		return store.ErrNotFound
	case errors.Is(err, streamlog.ErrBlobExists):
		return store.ErrExists
	case errors.Is(err, streamlog.ErrBlobRejected), errors.Is(err, streamlog.ErrBucket):
		return fmt.Errorf("%w: %w", store.ErrTemporary, err)
	case errors.Is(err, streamlog.ErrClosed), errors.Is(err, streamlog.ErrUnavailable),
		errors.Is(err, journal.ErrUnreachable), errors.Is(err, journal.ErrFenced):
		return fmt.Errorf("%w: %w", weirstore.ErrUnavailable, err)
	}
	return err
}

package weirstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/internal/base/retry"
)

// patience is how long a request is repeated while the storage is unavailable.
const patience = 20 * time.Second

// buffers hold up to a chunk.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Storage is the [store.Storage] at a location.
type Storage struct {
	handler Handler
	prefix  string
}

// Open returns a [Storage]. It sends no request.
func Open(h Handler, location string) (store.Storage, error) {
	prefix, err := Prefix(location)
	if err != nil {
		return nil, err
	}
	return &Storage{h, prefix}, nil
}

// do repeats a request through a change of the leader, as long as rewind, if there is one, succeeds. The delays stay short,
// because they add to the duration of a failover.
func (s *Storage) do(ctx context.Context, verb string, q *Request, rewind func() bool) (Response, error) {
	var failingSince time.Time
	backoff := retry.Backoff{Min: 2 * time.Millisecond, Max: 50 * time.Millisecond}
	var err error
	for ctx.Err() == nil {
		var r Response
		r, err = s.handler.Do(ctx, q)
		if err == nil {
			return r, nil
		}
		if failingSince.IsZero() {
			failingSince = time.Now()
		}
		if !errors.Is(err, ErrUnavailable) || time.Since(failingSince) > patience || rewind != nil && !rewind() {
			break
		}
		_ = retry.Sleep(ctx, backoff.Next()) // The loop checks ctx.
	}
	if cause := context.Cause(ctx); err == nil {
		err = cause
	} else if cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w, after %w", cause, err)
	}
	return Response{}, fmt.Errorf("%s %s%s: %w", verb, Root, q.Key, err)
}

// Put implements [store.Storage]. A change of the leader fails an upload of several chunks unless r is an [io.Seeker].
func (s *Storage) Put(ctx context.Context, key string, r io.Reader, size int64) error {
	if size > inlineSize {
		return s.put(ctx, Put, key, r, size)
	}
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	data := bytes.NewBuffer(slices.Grow((*buffer)[:0], int(max(size, 0))+bytes.MinRead))
	_, err := data.ReadFrom(&exactReader{from: r, left: size})
	*buffer = data.Bytes()
	if err != nil {
		return fmt.Errorf("put %s%s: %w", Root, s.prefix+key, err)
	}
	return s.put(ctx, Put, key, bytes.NewReader(*buffer), size)
}

// PutFile implements [store.Storage].
func (s *Storage) PutFile(ctx context.Context, key, path string) error {
	return store.PutFile(ctx, s, vfs.Default, key, path)
}

// PutIfAbsent implements [store.Storage].
func (s *Storage) PutIfAbsent(ctx context.Context, key string, data []byte) error {
	return s.put(ctx, PutIfAbsent, key, bytes.NewReader(data), int64(len(data)))
}

// PutIfLast is like PutIfAbsent, and also returns [store.ErrExists] if the key's directory has a greater key.
func (s *Storage) PutIfLast(ctx context.Context, key string, data []byte) error {
	return s.put(ctx, PutIfLast, key, bytes.NewReader(data), int64(len(data)))
}

func (s *Storage) put(ctx context.Context, op Op, key string, r io.Reader, size int64) error {
	if err := store.CheckKey(s.prefix + key); err != nil {
		return err
	}
	body := &exactReader{from: r, left: size}
	_, err := s.do(ctx, "put", &Request{Op: op, Key: s.prefix + key, Size: size, Nonce: max(rand.Uint64(), 1), Body: body}, body.rewind)
	if body.err != nil {
		return fmt.Errorf("put %s%s: %w", Root, s.prefix+key, body.err)
	}
	return err
}

// exactReader withholds the last bytes of a reader that does not end after them, so that the object is never stored.
type exactReader struct {
	from       io.Reader
	read, left int64
	err        error
}

func (r *exactReader) Read(p []byte) (n int, err error) {
	switch {
	case r.err != nil:
		return 0, r.err
	case r.left > 0:
		n, err = r.from.Read(p[:min(int64(len(p)), r.left)])
	case r.read > 0:
		return 0, io.EOF
	}
	r.read += int64(n)
	r.left -= int64(n)
	if r.left <= 0 && err == nil {
		_, err = io.ReadFull(r.from, make([]byte, 1))
		if err == nil {
			err = fmt.Errorf("the data is longer than the expected %d bytes", r.read)
		}
	}
	if errors.Is(err, io.EOF) && r.left != 0 {
		err = fmt.Errorf("%d bytes were read, but %d were expected", r.read, r.read+r.left)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		r.err = err
		return 0, err
	}
	if err != nil {
		return n, io.EOF
	}
	return n, nil
}

// rewind reports whether the reader is at its start again.
func (r *exactReader) rewind() bool {
	if seeker, ok := r.from.(io.Seeker); ok && r.err == nil {
		if _, err := seeker.Seek(-r.read, io.SeekCurrent); err == nil {
			r.left += r.read
			r.read = 0
		}
	}
	return r.err == nil && r.read == 0
}

// Get implements [store.Storage]. If the object is replaced or deleted before its last chunk has been requested, reading
// fails with [store.ErrNotFound].
func (s *Storage) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if err := store.CheckKey(s.prefix + key); err != nil {
		return nil, err
	}
	r := &reader{ctx: ctx, storage: s, next: Request{Op: Read, Key: s.prefix + key, Buffer: buffers.Get().(*[]byte)}}
	if err := r.fill(); err != nil {
		_ = r.Close() // It cannot fail.
		return nil, err
	}
	return r, nil
}

type reader struct {
	ctx     context.Context
	storage *Storage
	next    Request
	size    int64
	data    []byte
}

func (r *reader) fill() error {
	response, err := r.storage.do(r.ctx, "get", &r.next, nil)
	if err != nil {
		return err
	}
	if len(response.Objects) != 1 || len(response.Data) == 0 && response.Objects[0].Size > 0 {
		return fmt.Errorf("get %s%s: %w", Root, r.next.Key, errProtocol)
	}
	r.data = response.Data
	r.size = response.Objects[0].Size
	r.next.Version = response.Objects[0].Version
	r.next.Offset += int64(len(r.data))
	return nil
}

func (r *reader) Read(p []byte) (int, error) {
	switch {
	case r.next.Buffer == nil:
		return 0, fs.ErrClosed
	case r.ctx.Err() != nil:
		return 0, context.Cause(r.ctx)
	case len(r.data) > 0:
	case r.next.Offset >= r.size:
		return 0, io.EOF
	default:
		if err := r.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.data)
	r.data = r.data[n:]
	return n, nil
}

func (r *reader) Close() error {
	if r.next.Buffer != nil {
		buffers.Put(r.next.Buffer)
		r.next.Buffer = nil
	}
	return nil
}

// Fetch implements [store.Storage].
func (s *Storage) Fetch(ctx context.Context, key, path string) error {
	r, err := s.Get(ctx, key)
	if err != nil {
		return err
	}
	return store.WriteFile(vfs.Default, path, r)
}

// List implements [store.Storage]. It omits the keys that the caller may not read.
func (s *Storage) List(ctx context.Context, prefix string) iter.Seq2[store.Info, error] {
	return func(yield func(store.Info, error) bool) {
		for q := (Request{Op: List, Key: s.prefix + prefix}); ; {
			page, err := s.do(ctx, "list", &q, nil)
			if err != nil {
				yield(store.Info{}, err)
				return
			}
			for _, o := range page.Objects {
				if !yield(store.Info{Key: strings.TrimPrefix(o.Key, s.prefix), Size: o.Size, Modified: time.UnixMilli(o.Modified)}, nil) {
					return
				}
			}
			if page.Next == "" {
				return
			}
			q.From = page.Next
		}
	}
}

// Delete implements [store.Storage].
func (s *Storage) Delete(ctx context.Context, key string) error {
	if err := store.CheckKey(s.prefix + key); err != nil {
		return err
	}
	_, err := s.do(ctx, "delete", &Request{Op: Delete, Key: s.prefix + key}, nil)
	return err
}

// Close implements [store.Storage]. The handler stays open.
func (s *Storage) Close() error { return nil }

package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"syscall"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
)

// RetryPolicy specifies how temporary errors, which wrap [ErrTemporary], are retried. The zero value is the default
// policy.
type RetryPolicy struct {
	// Tries is the maximum number of attempts per operation. Default 8.
	Tries int
	// Pause is the backoff before the second attempt; it doubles for each further attempt, up to MaxPause. The actual
	// delay is between half of the backoff and all of it. Default 50 ms.
	Pause time.Duration
	// MaxPause is the maximum backoff. Default 5 s.
	MaxPause time.Duration
	// Timeout limits one attempt of a small operation; file transfers get one more second per MiB. Default 30 s.
	Timeout time.Duration
}

// EnsureDefaults sets unset fields to their defaults.
func (p *RetryPolicy) EnsureDefaults() {
	if p.Tries < 1 {
		p.Tries = 8
	}
	if p.Pause <= 0 {
		p.Pause = 50 * time.Millisecond
	}
	if p.MaxPause <= 0 {
		p.MaxPause = 5 * time.Second
	}
	if p.Timeout <= 0 {
		p.Timeout = 30 * time.Second
	}
}

// Do calls op until it succeeds, returns a permanent error, or runs out of attempts. size is the number of bytes that
// each attempt transfers.
func (p RetryPolicy) Do(ctx context.Context, size int64, op func(context.Context) error) error {
	p.EnsureDefaults()
	return p.borne(ctx, func() error { return p.once(ctx, size, op) })
}

// borne is do for an op that sees to its time itself.
func (p RetryPolicy) borne(ctx context.Context, op func() error) error {
	for try := 1; ; try++ {
		err := op()
		if err == nil || ctx.Err() != nil || !passing(err) {
			return err
		}
		if try >= p.Tries {
			return fmt.Errorf("gave up after %d tries: %w", try, err)
		}
		if cause := p.wait(ctx, try); cause != nil {
			return errors.Join(cause, err)
		}
	}
}

// passing reports whether an error may not come again. Directories on other hosts say it by numbers: a file handle
// from before the server's restart, a server that did not answer (nfs(5), soft; errno(3)).
func passing(err error) bool {
	return errors.Is(err, ErrTemporary) || errors.Is(err, syscall.ESTALE) || errors.Is(err, syscall.ETIMEDOUT)
}

// wait is the pause after a try, the first of which is 1. It returns why ctx has ended, if it has.
func (p RetryPolicy) wait(ctx context.Context, try int) error {
	return retry.Sleep(ctx, retry.Backoff{Min: p.Pause, Max: p.MaxPause}.Delay(try))
}

// once is one try, with its time. What runs out of it alone, and not with ctx, is
// temporary.
func (p RetryPolicy) once(ctx context.Context, size int64, op func(context.Context) error) error {
	limit := p.Timeout + time.Duration(size>>20)*time.Second
	tctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := op(tctx)
	if err != nil && tctx.Err() != nil && ctx.Err() == nil && !errors.Is(err, ErrTemporary) {
		return fmt.Errorf("%w: no response within %s: %w", ErrTemporary, limit, err)
	}
	return err
}

// Retry wraps st so that temporary errors are retried according to p. PutIfAbsent is not retried, because a second
// attempt could not distinguish its own earlier success from another writer's; the caller must resolve that. A Put is
// retried only if its reader is an io.Seeker.
func Retry(st Storage, p RetryPolicy) Storage {
	if r, ok := st.(*retrying); ok {
		return r
	}
	p.EnsureDefaults()
	return &retrying{st, p}
}

type retrying struct {
	Storage
	policy RetryPolicy
}

func (r *retrying) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	seeker, ok := body.(io.Seeker)
	if !ok {
		return r.Storage.Put(ctx, key, body, size)
	}
	start, err := seeker.Seek(0, io.SeekCurrent)
	if err != nil {
		return fmt.Errorf("store: put %s: %w", key, err)
	}
	return r.policy.Do(ctx, size, func(ctx context.Context) error {
		if _, err := seeker.Seek(start, io.SeekStart); err != nil {
			return fmt.Errorf("store: put %s: %w", key, err)
		}
		return r.Storage.Put(ctx, key, notClosed(body), size)
	})
}

// notClosed hides the Close of a reader: clients close what can be closed, and the next
// try needs it open.
func notClosed(r io.Reader) io.Reader {
	if s, ok := r.(interface {
		io.ReadSeeker
		io.ReaderAt
	}); ok {
		return struct {
			io.ReadSeeker
			io.ReaderAt
		}{s, s}
	}
	return struct{ io.Reader }{r}
}

// unknownSize is the size that files are given time for when it is not known: 256 MiB.
const unknownSize = 256 << 20

func (r *retrying) PutFile(ctx context.Context, key, path string) error {
	return r.policy.Do(ctx, unknownSize, func(ctx context.Context) error { return r.Storage.PutFile(ctx, key, path) })
}

// Get retries the opening, and reading by opening again at the place that was reached.
func (r *retrying) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	s := &resumingReader{ctx: ctx, r: r, key: key}
	if err := r.policy.borne(ctx, func() error { return s.open() }); err != nil {
		return nil, err
	}
	return s, nil
}

func (r *retrying) Fetch(ctx context.Context, key, path string) error {
	_, err := r.fetch(ctx, key, path)
	return err
}

func (r *retrying) fetch(ctx context.Context, key, path string) (linked bool, err error) {
	err = r.policy.Do(ctx, unknownSize, func(ctx context.Context) (err error) {
		linked, err = fetch(ctx, r.Storage, key, path)
		return err
	})
	return linked, err
}

// List goes on after an error behind the last key that it has told. A listing that breaks off and has
// no order can't be gone on with: its error is passed on.
func (r *retrying) List(ctx context.Context, prefix string) iter.Seq2[Info, error] {
	return func(yield func(Info, error) bool) {
		var last string // the highest key that was told
		var end error
		ordered, stopped := true, false // no key has come behind a higher one; yield wants no more
		// With time for what yield does.
		err := r.policy.Do(ctx, unknownSize, func(ctx context.Context) error {
			begin, before := last, ""
			for info, err := range r.Storage.List(ctx, prefix) {
				if err != nil && ordered {
					return err
				}
				ordered = ordered && info.Key > before
				if err != nil || !ordered && begin != "" {
					end = fmt.Errorf("store: list %s: the listing was interrupted, and cannot be resumed because it is unordered: %w", prefix, cmp.Or(err, ErrTemporary))
					return nil
				}
				before = info.Key
				if info.Key <= begin {
					continue // Told before the try that failed.
				}
				last = max(last, info.Key)
				if !yield(info, nil) {
					stopped = true
					return nil
				}
			}
			return nil
		})
		if err = cmp.Or(end, err); err != nil && !stopped {
			yield(Info{}, err)
		}
	}
}

func (r *retrying) Delete(ctx context.Context, key string) error {
	return r.policy.Do(ctx, 0, func(ctx context.Context) error { return r.Storage.Delete(ctx, key) })
}

// Stat implements [Stamper] where the storage does.
func (r *retrying) Stat(ctx context.Context, key string) (Info, error) {
	st, ok := r.Storage.(Stamper)
	if !ok {
		return Info{}, errors.ErrUnsupported
	}
	var info Info
	err := r.policy.Do(ctx, 0, func(ctx context.Context) (err error) {
		info, err = st.Stat(ctx, key)
		return err
	})
	return info, err
}

// resumingReader is a reader that bears temporary errors.
type resumingReader struct {
	ctx  context.Context
	r    *retrying
	key  string
	body io.ReadCloser
	at   int64
	// idle ends bodyCtx, and so a read that brings nothing for too long.
	idle    *time.Timer
	bodyCtx context.Context
	cancel  context.CancelCauseFunc
}

var errIdle = errors.New("store: no data received")

func (s *resumingReader) open() error {
	ctx, cancel := context.WithCancelCause(s.ctx)
	s.bodyCtx = ctx
	s.cancel = cancel
	s.idle = time.AfterFunc(s.r.policy.Timeout, func() { cancel(errIdle) })
	body, err := s.r.Storage.Get(ctx, s.key)
	if err == nil {
		s.body = body
		if _, err = io.CopyN(io.Discard, timedReader{s}, s.at); errors.Is(err, io.EOF) {
			err = fmt.Errorf("store: get %s: the object is shorter than before: %w", s.key, io.ErrUnexpectedEOF)
		}
	}
	if err != nil {
		return s.failed(err)
	}
	s.idle.Stop()
	return nil
}

// timedReader reads the body as it comes: each read may take its time, and all of them any.
type timedReader struct{ *resumingReader }

func (s timedReader) Read(p []byte) (int, error) {
	s.idle.Reset(s.r.policy.Timeout)
	defer s.idle.Stop()
	return s.body.Read(p)
}

// failed closes the body after an error; a wait that was too long is temporary.
func (s *resumingReader) failed(err error) error {
	if s.ctx.Err() == nil && errors.Is(context.Cause(s.bodyCtx), errIdle) {
		err = fmt.Errorf("%w: get %s: no data received for %s: %w", ErrTemporary, s.key, s.r.policy.Timeout, err)
	}
	s.idle.Stop()
	s.cancel(nil)
	if s.body != nil {
		s.body.Close()
		s.body = nil
	}
	return err
}

func (s *resumingReader) Read(p []byte) (int, error) {
	var n int
	var end error
	err := s.r.policy.borne(s.ctx, func() error {
		if s.body == nil {
			if err := s.open(); err != nil {
				return err
			}
		}
		var err error
		n, err = timedReader{s}.Read(p)
		s.at += int64(n)
		if err != nil && !errors.Is(err, io.EOF) {
			if err = s.failed(err); passing(err) && n == 0 {
				return err
			}
			if passing(err) {
				return nil // What came is told first; the next Read opens again.
			}
		}
		end = err
		return nil
	})
	if err != nil {
		return 0, err
	}
	return n, end
}

func (s *resumingReader) Close() error {
	if s.body == nil {
		return nil
	}
	s.idle.Stop()
	err := s.body.Close()
	s.cancel(nil)
	s.body = nil
	return err
}

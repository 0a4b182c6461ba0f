package object

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/weirflow/weir/checkpoint/store"
)

// Retry wraps b so that temporary errors are retried according to p.
func Retry(b Bucket, p store.RetryPolicy) Bucket { return &retrying{Bucket: b, policy: p} }

type retrying struct {
	Bucket
	policy store.RetryPolicy
	lease  *Lease // nil with the default credentials
}

func (r *retrying) do(ctx context.Context, size int64, request func(context.Context) error) error {
	return r.policy.Do(ctx, size, func(ctx context.Context) error { return r.lease.do(ctx, request) })
}

// Unfinished is not retried. Temporary credentials often lack the permission for it, so a rejection does not renew them.
func (r *retrying) Unfinished(ctx context.Context, prefix string) iter.Seq2[Upload, error] {
	return func(yield func(Upload, error) bool) {
		if r.lease != nil {
			if _, err := r.lease.refresh(ctx); err != nil {
				yield(Upload{}, err)
				return
			}
		}
		r.Bucket.Unfinished(ctx, prefix)(yield)
	}
}

// listed is for how many bytes a listing is given time.
const listed = 256 << 20

// List goes on behind the last name that it has told.
func (r *retrying) List(ctx context.Context, prefix, after string, shallow bool) iter.Seq2[Info, error] {
	return func(yield func(Info, error) bool) {
		stopped := false
		err := r.do(ctx, listed, func(ctx context.Context) error {
			for info, err := range r.Bucket.List(ctx, prefix, after, shallow) {
				if err != nil {
					return err
				}
				if info.Name <= after {
					continue
				}
				after = info.Name
				if !yield(info, nil) {
					stopped = true
					return nil
				}
			}
			return nil
		})
		if err != nil && !stopped {
			yield(Info{}, err)
		}
	}
}

func (r *retrying) Stat(ctx context.Context, name string) (info Info, err error) {
	err = r.do(ctx, 0, func(ctx context.Context) (err error) {
		info, err = r.Bucket.Stat(ctx, name)
		return err
	})
	return info, err
}

func (r *retrying) Read(ctx context.Context, name, version string, p []byte, at int64) error {
	return r.do(ctx, int64(len(p)), func(ctx context.Context) error { return r.Bucket.Read(ctx, name, version, p, at) })
}

// Put is not repeated where it has a condition: a second try could not tell its own success from another's.
func (r *retrying) Put(ctx context.Context, name string, data []byte, absent bool) error {
	if absent {
		return r.lease.do(ctx, func(ctx context.Context) error { return r.Bucket.Put(ctx, name, data, absent) })
	}
	return r.do(ctx, int64(len(data)), func(ctx context.Context) error { return r.Bucket.Put(ctx, name, data, absent) })
}

func (r *retrying) Delete(ctx context.Context, name string) error {
	return r.do(ctx, 0, func(ctx context.Context) error { return r.Bucket.Delete(ctx, name) })
}

func (r *retrying) Begin(ctx context.Context, u *Upload) error {
	return r.do(ctx, 0, func(ctx context.Context) error { return r.Bucket.Begin(ctx, u) })
}

func (r *retrying) Add(ctx context.Context, u *Upload, data []byte) (part string, err error) {
	err = r.do(ctx, int64(len(data)), func(ctx context.Context) (err error) {
		part, err = r.Bucket.Add(ctx, u, data)
		return err
	})
	return part, err
}

// Complete looks whether the object is there where the store says that there is no upload, or another object: the answer to
// the first try may have been lost, or another attempt of the job has completed it.
func (r *retrying) Complete(ctx context.Context, u *Upload) error {
	err := r.do(ctx, u.Size, func(ctx context.Context) error { return r.Bucket.Complete(ctx, u) })
	if errors.Is(err, ErrNoUpload) || errors.Is(err, store.ErrExists) {
		info, serr := r.Stat(ctx, u.Name)
		switch {
		case serr == nil && info.Size == u.Size && (info.Mark == u.Mark || info.Mark == "" && errors.Is(err, ErrNoUpload)):
			return nil
		case serr == nil:
			return fmt.Errorf("%w: another object has the name %s: %w", store.ErrExists, u.Name, err)
		case !errors.Is(serr, store.ErrNotFound):
			return fmt.Errorf("%w, after %w", serr, err)
		}
	}
	return err
}

func (r *retrying) Abort(ctx context.Context, u *Upload) error {
	return r.do(ctx, 0, func(ctx context.Context) error { return r.Bucket.Abort(ctx, u) })
}

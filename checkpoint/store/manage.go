package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
)

// List returns the retained manifests, oldest first. It does not require a claim.
func (j *Job) List(ctx context.Context) ([]*checkpoint.Manifest, error) {
	v, err := j.view(ctx)
	if err != nil {
		return nil, err
	}
	var out []*checkpoint.Manifest
	for _, e := range v.Manifests() {
		m, err := j.manifest(ctx, e)
		if errors.Is(err, errPruned) {
			return j.List(ctx)
		}
		if err != nil {
			return nil, err
		}
		out = append(out, m)
	}
	return out, nil
}

// Load returns the manifest of a checkpoint, or the latest manifest if e is 0. It does not require a claim. The error
// wraps [ErrNotFound] if there is no such manifest.
func (j *Job) Load(ctx context.Context, e flow.Epoch) (*checkpoint.Manifest, error) {
	v, err := j.view(ctx)
	if err != nil {
		return nil, err
	}
	ms := v.Manifests()
	for _, n := range slices.Backward(ms) {
		if e == 0 || flow.Epoch(n.Epoch) == e {
			m, err := j.manifest(ctx, n)
			if errors.Is(err, errPruned) {
				return j.Load(ctx, e)
			}
			return m, err
		}
	}
	if e == 0 {
		return nil, fmt.Errorf("%w: job %s has no checkpoint", ErrNotFound, j.id)
	}
	var epochs []uint64
	for _, n := range ms {
		epochs = append(epochs, n.Epoch)
	}
	return nil, fmt.Errorf("%w: job %s has no checkpoint %d; its checkpoints are %d", ErrNotFound, j.id, e, epochs)
}

// ErrInUse is wrapped by the error of Delete for a checkpoint that is still needed.
var ErrInUse = errors.New("store: checkpoint is in use")

// Delete removes a checkpoint and the files that only it references. It does not require a claim. The latest checkpoint
// cannot be deleted, because a restart resumes from it.
func (j *Job) Delete(ctx context.Context, e flow.Epoch) error {
	j.commits.Lock()
	defer j.commits.Unlock()
	v, err := j.view(ctx)
	if err != nil {
		return err
	}
	ms := v.Manifests()
	i := slices.IndexFunc(ms, func(n Numbered) bool { return flow.Epoch(n.Epoch) == e })
	switch {
	case i < 0:
		return fmt.Errorf("%w: job %s has no checkpoint %d", ErrNotFound, j.id, e)
	case i == len(ms)-1:
		return fmt.Errorf("%w: job %s resumes from checkpoint %d when it is restarted; start it with --fresh to begin with empty state", ErrInUse, j.id, e)
	}
	// The number stays taken, so that nobody finds it free.
	gone := *ms[i].Entry
	gone.Kind = Removed
	gone.Manifest = nil // It keeps its base, which is collected when the entry is pruned.
	if err := j.put(ctx, j.log.Key(ms[i].Number), AppendEntry(nil, &gone)); err != nil {
		return fmt.Errorf("store: delete checkpoint %d of job %s: %w", e, j.id, err)
	}
	named := map[string]bool{}
	for k, n := range ms {
		m, err := j.manifest(ctx, n)
		if err != nil {
			return err
		}
		m.Files(func(f *checkpoint.File) {
			if k != i {
				named[f.Blob] = true
			} else if _, ok := named[f.Blob]; !ok {
				named[f.Blob] = false
			}
		})
	}
	j.forget(ms[i].Number)
	for blob, kept := range named {
		if _, key, err := j.where(blob); err == nil && key == blob && !kept {
			if err := j.st.Delete(ctx, blob); err != nil {
				return fmt.Errorf("store: delete checkpoint %d of job %s: %w", e, j.id, err)
			}
		}
	}
	return nil
}

// Remove removes all of the job's data from storage, after fencing any running attempt. Savepoints in other locations
// are not affected.
func (j *Job) Remove(ctx context.Context) error {
	mark, number, err := j.Moved(ctx) // A mark fences as a claim does.
	if err != nil {
		return err
	}
	if mark == nil {
		if _, err := j.ClaimFresh(ctx, 0); err != nil {
			return err
		}
		number = j.currentClaim().next - 1
	}
	j.commits.Lock()
	defer j.commits.Unlock()
	last := j.log.Key(number)
	j.setClaim(nil)
	// The log first, lowest number first, so that at no time a manifest is left without its
	// files; the entry that fences last.
	for _, folder := range []string{"log/", ""} {
		var keys []string
		for info, err := range j.st.List(ctx, j.root+folder) {
			if err != nil {
				return fmt.Errorf("store: remove job %s: %w", j.id, err)
			}
			if info.Key != last {
				keys = append(keys, info.Key)
			}
		}
		slices.Sort(keys)
		for _, key := range keys {
			if err := j.st.Delete(ctx, key); err != nil {
				return fmt.Errorf("store: remove job %s: %w", j.id, err)
			}
		}
	}
	return j.st.Delete(ctx, last)
}

// Verified is the outcome of a verification.
type Verified struct {
	Files    int       `json:"files"`
	Bytes    int64     `json:"bytes"`
	Problems []Problem `json:"problems,omitempty"`
}

// Problem describes a file that is corrupt or missing.
type Problem struct {
	File checkpoint.File `json:"file"`
	Err  error           `json:"-"`
	Text string          `json:"error"`
}

// Verify reads every file that a manifest of the job references, and verifies its length and checksum. An error means
// that the verification could not be completed; corrupt or missing files are reported as Problems.
func (j *Job) Verify(ctx context.Context, m *checkpoint.Manifest) (Verified, error) {
	return verifyAll(ctx, m, j.opts.Uploads, func(f checkpoint.File) *Files { return j.Files([]checkpoint.File{f}) })
}

// Verify is [Job.Verify] for a savepoint in st.
func Verify(ctx context.Context, st Storage, m *checkpoint.Manifest) (Verified, error) {
	return verifyAll(ctx, m, 4, func(f checkpoint.File) *Files { return FilesIn(st, []checkpoint.File{f}) })
}

func verifyAll(ctx context.Context, m *checkpoint.Manifest, atOnce int, in func(checkpoint.File) *Files) (Verified, error) {
	var mu sync.Mutex
	var out Verified
	seen := map[string]bool{}
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(atOnce)
	m.Files(func(p *checkpoint.File) {
		f := *p
		if seen[f.Blob] {
			return
		}
		seen[f.Blob] = true
		g.Go(func() error {
			n, err := readThrough(gctx, in(f), f.Name)
			if err != nil && gctx.Err() != nil {
				return context.Cause(gctx)
			}
			mu.Lock()
			defer mu.Unlock()
			out.Files++
			out.Bytes += n
			if err != nil {
				out.Problems = append(out.Problems, Problem{f, err, err.Error()})
			}
			return nil
		})
	})
	err := g.Wait()
	return out, err
}

func readThrough(ctx context.Context, files *Files, name string) (int64, error) {
	r, err := files.Open(ctx, name)
	if err != nil {
		return 0, err
	}
	defer r.Close()
	return copyAll(io.Discard, r)
}

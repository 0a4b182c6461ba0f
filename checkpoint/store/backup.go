package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/checkpoint"
)

const (
	// pinKey has the time until which the jobs of a storage delete no files, because a backup is copying them.
	pinKey = "backup-pin"
	// restoredName exists in a job from its restore until its sinks have started.
	restoredName = "restored"
	// maxPostponed bounds the deletions that a job remembers during a pin. A sweep finds the other files.
	maxPostponed = 100_000
)

// Pin makes the jobs of a storage that are [JobOptions.Pinnable] keep the files of all later checkpoints, and of their latest ones, until
// a time.
func Pin(ctx context.Context, st Storage, until time.Time) error {
	text := until.UTC().Format(time.RFC3339)
	return st.Put(ctx, pinKey, strings.NewReader(text), int64(len(text)))
}

// Unpin undoes [Pin].
func Unpin(ctx context.Context, st Storage) error { return st.Delete(ctx, pinKey) }

// pinned ignores a pin that the job cannot read. The backup then fails if it misses a file.
func (j *Job) pinned(ctx context.Context) bool {
	if !j.opts.Pinnable {
		return false
	}
	text, _ := ReadAll(ctx, j.st, pinKey)
	until, err := time.Parse(time.RFC3339, string(text))
	return err == nil && j.opts.Now().Before(until)
}

// deleteFiles deletes some garbage together with what earlier calls have postponed, unless the storage is pinned.
func (j *Job) deleteFiles(ctx context.Context, garbage []Info, done *Collected) error {
	j.mu.Lock()
	garbage = append(j.mu.collect.postponed, garbage...)
	j.mu.collect.postponed = nil
	j.mu.Unlock()
	if len(garbage) > 0 && j.pinned(ctx) {
		slices.SortFunc(garbage, func(a, b Info) int { return strings.Compare(a.Key, b.Key) })
		garbage = slices.CompactFunc(garbage, func(a, b Info) bool { return a.Key == b.Key })
		j.mu.Lock()
		defer j.mu.Unlock()
		j.mu.collect.postponed = garbage[:min(len(garbage), maxPostponed)]
		return nil
	}
	for _, info := range garbage {
		if err := j.st.Delete(ctx, info.Key); err != nil {
			return fmt.Errorf("store: collect job %s: %w", j.id, err)
		}
		done.Blobs++
		done.Bytes += info.Size
	}
	return nil
}

// Capture is what a job needs in order to resume from its latest checkpoint.
type Capture struct {
	// Values has the identity and the end of the commit log, by key. It is empty if the job has not started.
	Values map[string][]byte
	// Files are those of the checkpoint, by key, except for those of savepoints.
	Files map[string]checkpoint.File
}

// Capture reads the latest checkpoint while the job runs. The checkpoint is no older than the call.
func (j *Job) Capture(ctx context.Context) (c Capture, err error) {
	err = j.opts.Retry.Do(ctx, 0, func(ctx context.Context) error {
		c = Capture{Values: map[string][]byte{}, Files: map[string]checkpoint.File{}}
		err := j.capture(ctx, c)
		if errors.Is(err, ErrNotFound) {
			return fmt.Errorf("%w: %w", errPruned, err)
		}
		return err
	})
	return c, err
}

func (j *Job) capture(ctx context.Context, c Capture) error {
	numbers, err := j.log.List(ctx)
	if err != nil || len(numbers) == 0 {
		return err
	}
	for _, n := range slices.Backward(numbers) {
		data, err := ReadAll(ctx, j.st, j.log.Key(n))
		if err != nil {
			return err
		}
		e, err := DecodeEntry(data)
		if err != nil {
			return fmt.Errorf("%s: %w", j.log.Key(n), err)
		} else if e.Moved != nil {
			return e.Moved
		}
		c.Values[j.log.Key(n)] = data
		if e.Kind == Committed {
			if err := j.captureManifest(ctx, Numbered{n, e}, c); err != nil {
				return err
			}
		}
		if e.Kind == Committed || e.Kind == Fresh {
			break
		}
	}
	c.Values[j.root+"identity"], err = ReadAll(ctx, j.st, j.root+"identity")
	return err
}

func (j *Job) captureManifest(ctx context.Context, e Numbered, c Capture) error {
	m, err := j.manifest(ctx, e)
	if err != nil {
		return err
	}
	m.Files(func(f *checkpoint.File) {
		if strings.HasPrefix(f.Blob, j.root) {
			c.Files[f.Blob] = *f
		}
	})
	if e.Base != "" {
		c.Values[e.Base], err = ReadAll(ctx, j.st, e.Base)
	}
	return err
}

// CopyFile writes a file of a [Capture], and verifies it.
func (j *Job) CopyFile(ctx context.Context, to io.Writer, f checkpoint.File) error {
	r, err := j.st.Get(ctx, f.Blob)
	if err != nil {
		return err
	}
	defer r.Close()
	_, err = copyAll(to, verify(f, r))
	return err
}

// MarkRestored records that a job, which is not running, has been restored from a backup.
//
// An idle job reserves the numbers of its next checkpoints, and its successor begins after them. A sink would then take the checkpoints
// that the original has committed since the backup for earlier ones. MarkRestored therefore cancels a reservation that no attempt has used.
func (j *Job) MarkRestored(ctx context.Context) error {
	v, _, err := j.viewDamaged(ctx)
	if _, moved := errors.AsType[*MovedError](err); moved { // The job is elsewhere.
		return nil
	} else if err != nil || len(v.Entries) == 0 {
		return err
	}
	if last := v.Entries[len(v.Entries)-1]; last.Kind == Committed {
		// A job that was being deleted may lack the base of its manifest. Any other job reports that when it starts.
		if err := j.cancelReservation(ctx, last); err != nil && !errors.Is(err, checkpoint.ErrCorrupt) {
			return err
		}
	}
	return j.st.Put(ctx, j.root+restoredName, bytes.NewReader(nil), 0)
}

func (j *Job) cancelReservation(ctx context.Context, e Numbered) error {
	m, err := j.manifest(ctx, e)
	if err != nil || m.Reserved == 0 {
		return err
	}
	m.Reserved = 0
	e.Base = ""
	e.Manifest = checkpoint.AppendManifest(nil, m)
	data := AppendEntry(nil, e.Entry)
	return j.st.Put(ctx, j.log.Key(e.Number), bytes.NewReader(data), int64(len(data)))
}

// IsRestored reports whether the job has the mark of [Job.MarkRestored].
func (j *Job) IsRestored(ctx context.Context) (bool, error) {
	_, err := ReadAll(ctx, j.st, j.root+restoredName)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// UnmarkRestored removes that mark.
func (j *Job) UnmarkRestored(ctx context.Context) error { return j.st.Delete(ctx, j.root+restoredName) }

package file

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/flow"
)

// In a bucket nothing is renamed. A part is an upload under its final name from the beginning on, and the commit completes it.
// A name has the least epoch that its file can belong to, since the file is begun before its epoch ends: the one behind the
// newest that the writer has prepared. So files of epochs up to a restored one have no higher number, and later ones have.
//
// The number of a name says which attempt has begun it, so that an attempt that does not know yet that it was replaced drops no
// uploads of the next one.

// perAttempt is how many of them an attempt has.
const perAttempt = 100_000

func firstNumber(fsys fileSystem, at flow.Attempt) int {
	if !appearing(fsys) {
		return 0
	}
	return int(at) * perAttempt
}

// ownUpload reports whether a name is that of a file of this sink, which this attempt or one before it has begun.
func (c *committer) ownUpload(name string) bool {
	id, _, ok := parseAnyFinal(name, c.prefix)
	if !ok || id != c.id {
		return false
	}
	name, _, _ = strings.Cut(name[len(c.prefix):], ".")
	n, err := strconv.ParseUint(name[strings.LastIndexByte(name, '-')+1:], 10, 64)
	return err == nil && n/perAttempt <= uint64(c.attempt)
}

// leftPart reports whether a file is a part of an upload that nobody will complete. Google Cloud Storage shows them, as
// checkpoint/store/cloud names them: .<name>.<mark>-<number>.inprogress.
func (c *committer) leftPart(name string) bool {
	if !appearing(c.fs) {
		return false
	}
	rest, ok := strings.CutSuffix(name, ".inprogress")
	rest, hidden := strings.CutPrefix(rest, ".")
	end := strings.LastIndexByte(rest, '.')
	return ok && hidden && end > 0 && c.ownUpload(rest[:end])
}

// enter has all requests end with ctx.
func (c *committer) enter(ctx context.Context) error {
	if c.url != "" && !appearing(c.fs) {
		fsys, err := reach(ctx, c.fs, c.url)
		if err != nil {
			return err
		}
		c.fs = fsys
	}
	c.fs = during(ctx, c.fs)
	return nil
}

// dropUploads drops what attempts up to this one have begun and nobody will complete. Who may not list uploads leaves them to
// a rule of the bucket.
func (c *committer) dropUploads(ctx context.Context, b *bucket) error {
	for u, err := range b.b.Unfinished(ctx, folderName(b.name(c.dir))) {
		if err == nil && c.ownUpload(path.Base(u.Name)) {
			err = b.b.Abort(ctx, &u)
		}
		if err != nil {
			if ctx.Err() == nil && c.ctx.Log != nil {
				c.ctx.Log.Warn("incomplete uploads remain in the bucket until a lifecycle rule removes them", "sink", c.ctx.Name, "folder", c.dir, "err", err)
			}
			return ctx.Err()
		}
	}
	return nil
}

// completing is how many objects are completed at a time.
const completing = 16

// publishing is the epoch whose objects have begun to appear, as the folder says by a note.
type publishing struct {
	known bool
	epoch flow.Epoch
}

// publishingName names the note. Its text is the epoch.
func publishingName(id string) string { return ".publishing-" + id }

// begins notes that the epoch's objects are about to appear, and reports whether that was noted before.
func (c *committer) begins(epoch flow.Epoch) (before bool, err error) {
	path := c.path(publishingName(c.id))
	if !c.began.known {
		text, err := readNote(c.fs, path)
		if err != nil {
			return false, err
		}
		noted, _ := strconv.ParseUint(string(text), 10, 64) // 0 is no epoch
		c.began = publishing{true, flow.Epoch(noted)}
	}
	if c.began.epoch == epoch {
		return true, nil
	}
	if err := writeNote(c.fs, path, strconv.AppendUint(nil, uint64(epoch), 10)); err != nil {
		return false, err
	}
	c.began.epoch = epoch
	return false, nil
}

// shortestRule is the least age at which rules of buckets remove uploads that nobody completes: they count in days.
const shortestRule = 23 * time.Hour

// young reports whether no rule can have removed an upload yet.
func young(u *object.Upload) bool { return time.Since(time.Unix(u.Begun, 0)) < shortestRule }

// completeAll makes an epoch's objects appear. It can be cut off anywhere and repeated. So a part may be found to have neither an
// object nor an upload. It was completed before, and a reader has taken it away, if the epoch is marked, which is done last; or if
// the epoch's objects had begun to appear, and the upload was too young for a rule of the bucket to remove it. Else it is lost.
func (c *committer) completeAll(ctx context.Context, b *bucket, epoch flow.Epoch, parts []readyPart) error {
	again, err := c.begins(epoch)
	if err != nil {
		return c.failed(epoch, fmt.Errorf("recording the start of the commit: %w", err))
	}
	lost := make([]error, len(parts))
	group, gctx := errgroup.WithContext(ctx)
	group.SetLimit(completing)
	for i, p := range parts {
		group.Go(func() error {
			if p.Upload == nil || p.Upload.Name != b.name(c.path(p.Final)) {
				return fmt.Errorf("%w: the pre-commit data for %s is not an upload of that object; the job previously wrote to another directory", ErrConflict, c.path(p.Final))
			}
			err := b.b.Complete(gctx, p.Upload)
			gone := errors.Is(err, object.ErrNoUpload)
			switch {
			case errors.Is(err, store.ErrExists):
				err = fmt.Errorf("%w %s; move it away, write to another directory, or use another Prefix: %w", ErrConflict, c.path(p.Final), err)
				if gone { // It may have been there, and somebody has written it again.
					lost[i], err = err, nil
				}
				return err
			case gone && again && young(p.Upload):
				return nil
			case gone:
				lost[i] = fmt.Errorf("%w: neither %s nor its upload exists; a lifecycle rule of the bucket may have removed the upload: resume from an earlier checkpoint", ErrLost, c.path(p.Final))
				return nil
			}
			return b.told(c.path(p.Final), err)
		})
	}
	if err := group.Wait(); err != nil {
		return c.failed(epoch, err)
	}
	for i, err := range lost {
		if err != nil {
			err = c.taken(epoch, err)
		}
		if err != nil {
			return c.failed(epoch, err)
		}
		c.tally.add(parts[i])
	}
	if err := c.setMark(epoch); err != nil {
		return c.failed(epoch, fmt.Errorf("creating the commit marker: %w", err))
	}
	return nil
}

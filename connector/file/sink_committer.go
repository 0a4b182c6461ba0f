package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

// ErrLost is wrapped by a commit error when a file exists under neither its temporary name nor its final name.
var ErrLost = errors.New("prepared file is lost")

// ErrDamaged is wrapped by a commit error when a file does not contain the bytes that were written. No file of that
// checkpoint is published.
var ErrDamaged = errors.New("prepared file is corrupt")

// ErrConflict is wrapped by a commit error when another file already has the final name, and by the error at job start
// when such a conflict would occur later.
var ErrConflict = errors.New("another file already has the name")

// committer is the job's side of a sink: it renames what the writers prepared.
//
// Committing has two passes. The first looks at every part of the epoch and renames
// none: whatever is wrong with one is told before a reader sees any of them. The
// second renames; it can be cut off anywhere and repeated, since a part is either
// under its temporary name or under its final one, and which of them is no more
// than what the first pass asks again. Between the two the epoch gets a mark: a part
// that has neither name after that was published, and a reader has taken it away.
type committer struct {
	sql     bool // messages name table options
	ctx     *operator.CommitterContext
	fs      fileSystem
	url     string // of a bucket, which enter opens
	format  string
	dir     string
	prefix  string
	id      string
	attempt flow.Attempt
	mark    flow.Epoch          // the newest one that is known to be marked; 0 for none
	began   publishing          // in a bucket
	open    map[string]openPart // by temporary name: see KeepOpen

	exists Existing
	old    *replacement // nil: nothing is to be replaced
	asked  bool         // old is what the folder says
	held   []heldEpoch  // until the job has come to its end

	machine string
	running io.Closer // the lock that says that this run lives
	tally   tally
}

// heldEpoch is one whose files are not shown yet.
type heldEpoch struct {
	epoch flow.Epoch
	data  [][]byte
}

var (
	_ operator.Recoverer = (*committer)(nil)
	_ operator.Auditor   = (*committer)(nil)
	_ operator.Ender     = (*committer)(nil)
	_ operator.Clearer   = (*committer)(nil)
)

// Commit gives the parts their final names, or notes them until the job has come to its end. It may
// be repeated.
func (c *committer) Commit(ctx context.Context, epoch flow.Epoch, data [][]byte) error {
	if err := c.enter(ctx); err != nil {
		return err
	}
	if c.old != nil && c.ctx.Forgets && c.ctx.Bounded {
		c.held = append(c.held, heldEpoch{epoch, data})
		return nil
	}
	return c.commit(ctx, epoch, data)
}

// End shows what was held back, and removes what it takes the place of.
func (c *committer) End(ctx context.Context, finished bool) error {
	if err := c.enter(ctx); err != nil {
		return err
	}
	for ; len(c.held) > 0; c.held = c.held[1:] {
		if err := c.commit(ctx, c.held[0].epoch, c.held[0].data); err != nil {
			return err
		}
	}
	if err := c.release(ctx); err != nil {
		return err
	}
	if finished { // also where there is no new file
		if err := c.replace(ctx, nil); err != nil {
			return external(true, fmt.Errorf("file: replacing earlier results in %s: %w", c.dir, err))
		}
	}
	c.advise()
	return nil
}

func (c *committer) commit(ctx context.Context, epoch flow.Epoch, data [][]byte) error {
	var parts []readyPart
	for _, d := range data {
		p, err := c.decode(d)
		if err != nil {
			return fmt.Errorf("file: the pre-commit data of checkpoint %d: %w", epoch, err)
		}
		for _, part := range p.Parts {
			delete(c.open, part.Temp)
		}
		for _, part := range p.Open {
			c.open[part.Temp] = openPart{part, epoch}
		}
		parts = append(parts, p.Parts...)
	}
	if len(parts) == 0 {
		return nil
	}
	if err := c.publishAll(ctx, epoch, parts); err != nil {
		return err
	}
	if err := c.replace(ctx, parts); err != nil {
		return external(true, fmt.Errorf("file: committing checkpoint %d: replacing earlier results in %s: %w", epoch, c.dir, err))
	}
	return nil
}

// publishAll takes parts of an epoch through both passes.
func (c *committer) publishAll(ctx context.Context, epoch flow.Epoch, parts []readyPart) error {
	if b, ok := c.fs.(*bucket); ok {
		return c.completeAll(ctx, b, epoch, parts)
	}
	var todo []readyPart
	synced, folders := map[string]bool{}, map[string]bool{}
	for _, part := range parts {
		if err := ctx.Err(); err != nil {
			return err
		}
		waits, err := c.look(part)
		if errors.Is(err, ErrLost) {
			if err = c.taken(epoch, err); err == nil {
				continue
			}
		}
		if err != nil {
			return c.failed(epoch, err)
		}
		if waits {
			todo = append(todo, part)
		}
		folders[filepath.Dir(c.path(part.Final))] = true
	}
	if len(folders) > 0 {
		if err := c.setMark(epoch); err != nil {
			return c.failed(epoch, fmt.Errorf("creating the commit marker: %w", err))
		}
	}
	for _, part := range todo {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := c.publish(part); err != nil {
			return c.failed(epoch, err)
		}
		c.tally.add(part)
	}
	// Also the folders of parts that were renamed before: by a commit that died before
	// it came to this.
	for folder := range folders {
		if err := syncUp(c.fs, folder, c.dir, synced); err != nil {
			return external(true, fmt.Errorf("file: committing checkpoint %d: syncing the directory %s: %w", epoch, folder, err))
		}
	}
	return nil
}

func (c *committer) failed(epoch flow.Epoch, err error) error {
	// The same files are looked at again after a restart: what is wrong with them
	// stays wrong until a person sees to it.
	retry := !errors.Is(err, ErrLost) && !errors.Is(err, ErrConflict) && !errors.Is(err, ErrDamaged)
	return external(retry, fmt.Errorf("file: %w", flow.During(fmt.Sprintf("committing checkpoint %d", epoch), err)))
}

func (c *committer) decode(data []byte) (prepared, error) {
	var p prepared
	if len(data) == 0 {
		return p, nil
	}
	if err := unpack.Unmarshal(data, &p); err != nil {
		return p, fmt.Errorf("the data for %s cannot be decoded: %w", c.dir, err)
	}
	return p, nil
}

// Records counts the records of the prepared files.
func (c *committer) Records(data [][]byte) (int64, error) {
	var n int64
	for _, d := range data {
		p, err := c.decode(d)
		if err != nil {
			return 0, fmt.Errorf("file: counting the pre-committed records: %w", err)
		}
		for _, parts := range [][]readyPart{p.Parts, p.Open} {
			for _, part := range parts {
				n += part.Records - part.Before
			}
		}
	}
	return n, nil
}

func (c *committer) path(name string) string { return join(c.dir, name) }

// look reports whether a part has to be renamed. It is an error if it can't be, or
// if its bytes are not those that were written.
func (c *committer) look(p readyPart) (waits bool, err error) {
	if !filepath.IsLocal(filepath.FromSlash(p.Temp)) || !filepath.IsLocal(filepath.FromSlash(p.Final)) {
		return false, fmt.Errorf("%w: %q or %q is not a name within the directory %s", ErrConflict, p.Temp, p.Final, c.dir)
	}
	temp, final := c.path(p.Temp), c.path(p.Final)
	there, err := c.size(final)
	if err != nil {
		return false, err
	}
	if there >= 0 {
		// Renamed before; or a file system brought the old name back after a power
		// cut, and both are the same file; or it is somebody else's.
		sum, err := c.sum(final, there, p.Size)
		if err != nil {
			return false, err
		}
		if there != p.Size || sum != p.Sum {
			return false, fmt.Errorf("%w %s: it has %d bytes with the checksum %016x, but the file to be committed has %d bytes with %016x; move it away, write to another directory, or use another Prefix",
				ErrConflict, final, there, sum, p.Size, p.Sum)
		}
		waiting, err := c.size(temp)
		return waiting >= 0, err
	}
	waiting, err := c.size(temp)
	if err != nil {
		return false, err
	}
	if waiting < 0 {
		return false, fmt.Errorf("%w: neither %s nor %s exists; if the directory was moved or cleaned, restore it, or resume from an earlier checkpoint", ErrLost, temp, final)
	}
	sum, err := c.sum(temp, waiting, p.Size)
	if err != nil {
		return false, err
	}
	if waiting != p.Size || sum != p.Sum {
		return false, fmt.Errorf("%w: %s has %d bytes with the checksum %016x, but %d bytes with %016x were written and synced; no file of this checkpoint was published. Check the disk, and resume from the previous checkpoint, which writes the files again",
			ErrDamaged, temp, waiting, sum, p.Size, p.Sum)
	}
	return true, nil
}

// publish renames a part that look has looked at.
func (c *committer) publish(p readyPart) error {
	temp, final := c.path(p.Temp), c.path(p.Final)
	there, err := c.size(final)
	if err != nil {
		return err
	}
	if there >= 0 {
		err = c.fs.Remove(temp)
	} else {
		err = c.fs.Rename(temp, final)
	}
	if errors.Is(err, fs.ErrNotExist) {
		// An attempt that does not know yet that it was replaced commits the same
		// epoch at the same time. Look says whether it has done this part.
		_, err = c.look(p)
	}
	return err
}

// size is a file's, -1 if there is none.
func (c *committer) size(path string) (int64, error) {
	info, err := c.fs.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return -1, nil
	case err != nil:
		return 0, fmt.Errorf("looking for %s: %w", path, err)
	}
	return info.Size(), nil
}

// sum is a file's checksum, 0 without reading it where its size is wrong.
func (c *committer) sum(path string, size, want int64) (uint64, error) {
	if size != want {
		return 0, nil
	}
	f, err := c.fs.Open(path)
	if err != nil {
		return 0, fmt.Errorf("opening %s: %w", path, err)
	}
	h := xxh3.New()
	_, err = io.Copy(h, f)
	if err = errors.Join(err, f.Close()); err != nil {
		return 0, fmt.Errorf("reading %s: %w", path, err)
	}
	return h.Sum64(), nil
}

// Close lets others see that this run is over.
func (c *committer) Close() error {
	err := leave(c.fs)
	if c.running != nil {
		err = errors.Join(err, c.running.Close())
		c.running = nil
	}
	return err
}

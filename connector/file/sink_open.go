package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/flow"
)

// openPart is a part that was not finished when its epoch ended; see KeepOpen.
//
// What it had by then is safe, is a complete file, and belongs to the epoch. As long as its writer goes on, there is nothing
// to commit. When the writer is gone, the committer that follows makes a file of what the epoch had; what
// came after it is written again.
type openPart struct {
	readyPart
	epoch flow.Epoch
}

// release publishes what open parts had in the newest epoch. Their writers are gone, or write
// nothing that will be committed.
func (c *committer) release(ctx context.Context) error {
	parts := map[flow.Epoch][]readyPart{}
	for _, temp := range slices.Sorted(maps.Keys(c.open)) {
		o := c.open[temp]
		part, err := c.cut(o.readyPart)
		if err != nil {
			return c.failed(o.epoch, err)
		}
		parts[o.epoch] = append(parts[o.epoch], part)
	}
	for _, epoch := range slices.Sorted(maps.Keys(parts)) {
		if err := c.publishAll(ctx, epoch, parts[epoch]); err != nil {
			return err
		}
	}
	if len(parts) == 0 {
		return nil
	}
	clear(c.open)
	if err := c.replace(ctx, nil); err != nil {
		return external(true, fmt.Errorf("file: replacing earlier results in %s: %w", c.dir, err))
	}
	return nil
}

// cutName names the copy of what an open part had.
func cutName(temp string) string {
	return strings.TrimSuffix(temp, ".inprogress") + ".cut.inprogress"
}

// cut copies what an open part had to a file of its own: a writer that does not know yet that it was replaced
// may write on. Only when the copy is safe the part is removed, and only then the copy may
// be published: so a part that has neither name was.
func (c *committer) cut(p readyPart) (readyPart, error) {
	own := p
	own.Temp = cutName(p.Temp)
	if !filepath.IsLocal(filepath.FromSlash(p.Temp)) {
		return own, nil // which look refuses
	}
	from, to := c.path(p.Temp), c.path(own.Temp)
	in, err := c.fs.Open(from)
	if errors.Is(err, fs.ErrNotExist) {
		return own, nil // it was cut before
	}
	if err != nil {
		return own, fmt.Errorf("opening %s: %w", from, err)
	}
	sum, n, err := c.copy(to, io.LimitReader(in, p.Size))
	if err = errors.Join(err, in.Close()); err != nil {
		return own, fmt.Errorf("copying %s to %s: %w", from, to, err)
	}
	if n != p.Size || sum != p.Sum {
		return own, fmt.Errorf("%w: %s has %d bytes with the checksum %016x, but %d bytes with %016x were written and synced; check the disk, and resume from the previous checkpoint, which writes them again",
			ErrDamaged, from, n, sum, p.Size, p.Sum)
	}
	if err := syncUp(c.fs, filepath.Dir(to), c.dir, map[string]bool{}); err != nil {
		return own, fmt.Errorf("syncing the directory of %s: %w", to, err)
	}
	return own, c.remove(from)
}

// copy writes a new file in place of one that was begun before.
func (c *committer) copy(to string, from io.Reader) (sum uint64, n int64, err error) {
	if err := c.remove(to); err != nil {
		return 0, 0, err
	}
	f, err := c.fs.Create(to)
	if err != nil {
		return 0, 0, err
	}
	h := xxh3.New()
	// First the sum: a file may use what it is given as it likes.
	if n, err = io.Copy(io.MultiWriter(h, f), from); err == nil {
		err = f.Sync()
	}
	return h.Sum64(), n, errors.Join(err, f.Close())
}

// tally counts what a run has published.
type tally struct {
	files   int
	bytes   int64
	folders map[string]struct{}
}

// Many small files are advised against from so many in a folder on, if they have fewer bytes on average.
const (
	manyFiles  = 50
	smallFile  = 1 << 20
	maxFolders = 4096 // that are told apart
)

func (t *tally) add(p readyPart) {
	t.files++
	t.bytes += p.Size
	if t.folders == nil {
		t.folders = map[string]struct{}{}
	}
	if len(t.folders) < maxFolders {
		t.folders[filepath.Dir(p.Final)] = struct{}{}
	}
}

// advise says how to have fewer files, where there are many small ones.
func (c *committer) advise() {
	t := c.tally
	c.tally = tally{}
	if t.files/cmp.Or(len(t.folders), 1) < manyFiles || t.bytes/int64(t.files) >= smallFile {
		return
	}
	way := "a longer checkpoint interval (--checkpoint-interval 1m) or file.KeepOpen produces"
	if c.format == "parquet" {
		way = "a longer checkpoint interval (--checkpoint-interval 1m) produces"
	}
	c.tell("%s received %d files of %d bytes on average; %s fewer and larger files", c.dir, t.files, t.bytes/int64(t.files), way)
}

package file

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"github.com/weirflow/weir/flow"
)

// markName names a sink's mark: an empty file in its folder, which says up to which epoch parts
// get, or have got, their final names. Clear removes it when the job is over and has noted that all is published.
func markName(id string, epoch flow.Epoch) string { return fmt.Sprintf(".published-%s-%d", id, epoch) }

// parseMark reads what markName made.
func parseMark(name, id string) (flow.Epoch, bool) {
	rest, ok := strings.CutPrefix(name, ".published-"+id+"-")
	epoch, err := strconv.ParseUint(rest, 10, 64)
	return flow.Epoch(epoch), ok && err == nil
}

// setMark marks an epoch whose parts are all there. It renames the mark before, which is one
// operation; the folder is synced with the parts' names.
func (c *committer) setMark(epoch flow.Epoch) error {
	if epoch <= c.mark {
		return nil
	}
	name := c.path(markName(c.id, epoch))
	err := fs.ErrNotExist
	if c.mark > 0 {
		err = c.fs.Rename(c.path(markName(c.id, c.mark)), name)
	}
	if errors.Is(err, fs.ErrNotExist) { // or another attempt has renamed it
		var f outFile
		if f, err = c.fs.Create(name); err == nil {
			err = f.Close()
		}
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	c.mark = epoch
	return nil
}

// taken returns nil instead of lost, the error for a part that is not there, if the part's epoch is
// marked: then a reader has taken it away.
func (c *committer) taken(epoch flow.Epoch, lost error) error {
	if epoch <= c.mark {
		return nil
	}
	names, err := c.fs.List(c.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, name := range names {
		if e, ok := parseMark(name, c.id); ok {
			c.mark = max(c.mark, e)
		}
	}
	if epoch <= c.mark {
		return nil
	}
	return lost
}

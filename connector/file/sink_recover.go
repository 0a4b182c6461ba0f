package file

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/afterrestore"
)

// Recover removes the parts that attempts before this one left under temporary
// names. What they had prepared for the restored epoch has its final names by now,
// and no writer of this attempt has begun, so what is left is in no epoch. So does what runs have left that
// died and will not go on.
//
// It refuses to start where files are in the way: those of epochs that come after
// the restored one. There are none after a failure, since an epoch's files are named
// after the epoch is committed; a person has gone back to an older checkpoint.
func (c *committer) Recover(ctx context.Context, restored flow.Epoch) error {
	if err := c.enter(ctx); err != nil {
		return err
	}
	if err := c.checkNotAhead(ctx, restored); err != nil {
		return err
	}
	if err := c.release(ctx); err != nil {
		return err
	}
	r := recovery{c: c, restored: restored, mark: restored}
	c.mark = 0
	c.began = publishing{known: true}
	if err := r.run(ctx, true); err != nil {
		return external(true, fmt.Errorf("file: removing the leftovers of earlier attempts in %s: %w", c.dir, err))
	}
	if restored > 0 && r.later > 0 {
		return external(false, fmt.Errorf("file: %w of a file to be written: %d files in %s, such as %s, are newer than checkpoint %d, from which the job resumes; they will be written again, so move them away, write to another directory, or use another Prefix",
			ErrConflict, r.later, c.dir, r.example, restored))
	}
	if c.ctx.Anew {
		if err := c.greet(&r.found); err != nil {
			if _, ok := errors.AsType[*flow.Failure](err); ok {
				return err
			}
			return external(true, fmt.Errorf("file: listing earlier results in %s: %w", c.dir, err))
		}
	}
	c.begin()
	return nil
}

// checkNotAhead reads the mark after the restore of a backup, because a reader may have taken the later files away.
func (c *committer) checkNotAhead(ctx context.Context, restored flow.Epoch) error {
	if !afterrestore.Pending(ctx) {
		return nil
	}
	var latest flow.Epoch
	w := walk{ctx: ctx, fs: c.fs, file: func(_, name string) (bool, error) {
		epoch, known := parseMark(name, c.id)
		if !known {
			epoch, known = parseFinal(name, c.prefix, c.id)
		}
		if known {
			latest = max(latest, epoch)
		}
		return known, nil
	}}
	if err := w.folder(c.dir); err != nil {
		return external(true, fmt.Errorf("file: listing %s: %w", c.dir, err))
	}
	return afterrestore.Check(ctx, "file: the directory "+c.dir, latest, restored)
}

// Clear removes the parts that this attempt and those before it left under temporary names: the
// job is over. The mark goes, too, unless its epoch will be committed again: a reader may take the
// files away until then.
func (c *committer) Clear(ctx context.Context, again bool) error {
	if afterrestore.Pending(ctx) { // The mark must stop the next start too.
		return nil
	}
	if err := c.enter(ctx); err != nil {
		return err
	}
	if err := c.release(ctx); err != nil {
		return err
	}
	r := recovery{c: c, restored: math.MaxUint64, keep: again}
	err := r.run(ctx, false)
	if err == nil && c.ctx.Forgets {
		err = errors.Join(c.remove(c.path(replaceName(c.id))), c.remove(c.path(runName(c.id, c.machine))))
	}
	if err != nil {
		return external(true, fmt.Errorf("file: removing uncommitted files in %s: %w", c.dir, err))
	}
	return nil
}

type recovery struct {
	c        *committer
	restored flow.Epoch
	mark     flow.Epoch // what is marked from now on; 0 removes the mark
	keep     bool       // leaves the mark as it is
	later    int        // files of epochs after the restored one
	example  string
	found    earlier // where the job begins
	dead     map[string]*deadRun
}

// run goes through the folder. others says that what dead runs have left goes as well.
func (r *recovery) run(ctx context.Context, others bool) error {
	if others {
		names, err := r.c.fs.List(r.c.dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		r.dead = r.c.deadRuns(names)
	}
	w := walk{ctx: ctx, fs: r.c.fs, file: r.file}
	err := w.folder(r.c.dir)
	if b, ok := r.c.fs.(*bucket); ok && err == nil {
		err = r.c.dropUploads(ctx, b)
	}
	for id, d := range r.dead {
		if err == nil && !d.left {
			err = errors.Join(r.c.remove(r.c.path(replaceName(id))), r.c.remove(r.c.path(d.mark)))
		}
		err = errors.Join(err, d.lock.Close())
	}
	return err
}

func (r *recovery) file(dir, name string) (known bool, err error) {
	path := join(dir, name)
	if r.c.leftPart(name) {
		return true, r.c.remove(path)
	}
	if _, id, attempt, ok := parseTemp(name); ok {
		d := r.dead[id]
		if id == r.c.id && attempt <= r.c.attempt || d != nil && !d.stays(r.c.fs, path) {
			return true, r.c.remove(path)
		}
		return true, nil
	}
	if epoch, ok := parseMark(name, r.c.id); ok {
		if !r.keep {
			if err = r.remark(dir, epoch); errors.Is(err, fs.ErrNotExist) {
				err = nil
			}
		}
		return true, err
	}
	if name == publishingName(r.c.id) {
		if !r.keep {
			err = r.c.remove(path)
		}
		return true, err
	}
	rest, ok := strings.CutPrefix(name, ".published-")
	if !ok {
		rest, ok = strings.CutPrefix(name, ".publishing-")
	}
	if ok && len(rest) >= idLength {
		if d := r.dead[rest[:idLength]]; d != nil && !d.stays(r.c.fs, path) {
			err = r.c.remove(path)
		}
		return true, err
	}
	id, epoch, ok := parseAnyFinal(name, r.c.prefix)
	if !ok {
		if formatNamed(name) != "" && name[0] != '.' && name[0] != '_' {
			r.found.foreign = path
		}
		return false, nil
	}
	if id == r.c.id && epoch > r.restored {
		r.later++
		r.example = path
	}
	if r.c.ctx.Anew {
		r.found.add(id, epoch, path)
	}
	return true, nil
}

// remark has a mark tell of the restored epoch: those after it will be written again, and it may be
// committed once more.
func (r *recovery) remark(dir string, epoch flow.Epoch) error {
	old := join(dir, markName(r.c.id, epoch))
	if r.mark == 0 {
		return r.c.fs.Remove(old)
	}
	r.c.mark = r.mark
	if epoch == r.mark {
		return nil
	}
	return r.c.fs.Rename(old, join(dir, markName(r.c.id, r.mark)))
}

// parseFinal reads what finalName made, whatever its suffix.
func parseFinal(name, prefix, id string) (flow.Epoch, bool) {
	rest, ok := strings.CutPrefix(name, prefix+"-"+id+"-")
	if !ok {
		return 0, false
	}
	rest, suffix, _ := strings.Cut(rest, ".")
	var subtask, number int
	var epoch flow.Epoch
	if _, err := fmt.Sscanf(rest, "%d-%d-%d", &subtask, &epoch, &number); err != nil {
		return 0, false
	}
	return epoch, finalName(prefix, id, subtask, epoch, number)+"."+suffix == name
}

// idLength is that of what sinkID makes.
const idLength = 8

// parseAnyFinal reads what finalName made for any sink.
func parseAnyFinal(name, prefix string) (id string, epoch flow.Epoch, ok bool) {
	rest, ok := strings.CutPrefix(name, prefix+"-")
	if !ok || len(rest) <= idLength || rest[idLength] != '-' || strings.Trim(rest[:idLength], "0123456789abcdef") != "" {
		return "", 0, false
	}
	epoch, ok = parseFinal(name, prefix, rest[:idLength])
	return rest[:idLength], epoch, ok
}

// parseTemp reads what tempName and cutName made.
func parseTemp(name string) (subtask int, id string, attempt flow.Attempt, ok bool) {
	rest, ok := strings.CutSuffix(name, ".inprogress")
	if !ok {
		return 0, "", 0, false
	}
	rest, cut := strings.CutSuffix(rest, ".cut")
	rest, ok = strings.CutPrefix(rest, ".part-")
	if !ok {
		return 0, "", 0, false
	}
	numbers, rest, _ := strings.Cut(rest, ".")
	id, tail, _ := strings.Cut(rest, "-")
	var number int
	if _, err := fmt.Sscanf(numbers+" "+tail, "%d-%d %d", &subtask, &number, &attempt); err != nil {
		return 0, "", 0, false
	}
	made := tempName(subtask, number, id, attempt)
	if cut {
		made = cutName(made)
	}
	return subtask, id, attempt, made == name
}

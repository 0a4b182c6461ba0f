package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
)

// Existing determines what a sink does with results that already exist in its directory when a job starts.
type Existing uint8

const (
	// Append keeps the existing results and adds files.
	Append Existing = iota
	// Replace deletes the existing results as soon as there are new ones.
	Replace
	// Refuse fails the job before it reads any input.
	Refuse
)

// ErrExists is wrapped by the error of a job that starts with [Refuse] when the directory contains results of earlier
// runs.
var ErrExists = errors.New("there are results of earlier runs")

// IfExists sets what happens to files that sinks with the same [Prefix] wrote to the directory, or to its partitions,
// before the job started. This includes the files of this job and of any other job, even one that is still running. The
// default is [Append]; the run summary reports the files that existed. Other files are never touched.
//
// With [Replace] the old files remain until the new run has results to replace them. For a job that can resume after a
// failure because it has persistent state, and for a job with unbounded input, that is the first checkpoint that has
// files. Other jobs publish all their results at once when they finish, so a failed run leaves the directory unchanged.
// A job in batch mode always works this way.
//
// Resuming from a checkpoint or a savepoint does not count as a start: all existing files are kept.
func IfExists(e Existing) SinkOption { return func(s *sinkSettings) { s.exists = e } }

// earlier is what a sink's folder holds of runs before this one.
type earlier struct {
	runs    map[string]*earlierRun // by id
	foreign string                 // a data file that no sink has written, or ""
}

// earlierRun is what one sink has written.
type earlierRun struct {
	files  int
	epoch  flow.Epoch // the newest
	newest string     // a file of it
}

func (e *earlier) add(id string, epoch flow.Epoch, path string) {
	if e.runs == nil {
		e.runs = map[string]*earlierRun{}
	}
	r := e.runs[id]
	if r == nil {
		r = &earlierRun{}
		e.runs[id] = r
	}
	r.files++
	if epoch >= r.epoch {
		r.epoch = epoch
		r.newest = path
	}
}

// count is the number of files, of one run or, with "", of all.
func (e *earlier) count(id string) (n int) {
	for of, r := range e.runs {
		if id == "" || of == id {
			n += r.files
		}
	}
	return n
}

// shownRuns is how many runs are named.
const shownRuns = 3

// describe names the runs, those with the newest files first.
func (e *earlier) describe(fsys fileSystem, own string) string {
	type run struct {
		id, when string
		files    int
	}
	var all []run
	for id, r := range e.runs {
		when := "?"
		if info, err := fsys.Stat(r.newest); err == nil {
			when = info.ModTime().Format("2006-01-02 15:04:05")
		}
		if id == own {
			id += " (this job, before it was restarted from scratch)"
		}
		all = append(all, run{id, when, r.files})
	}
	slices.SortFunc(all, func(a, b run) int { return strings.Compare(b.when+b.id, a.when+a.id) })
	var b strings.Builder
	for i, r := range all {
		if i == shownRuns {
			fmt.Fprintf(&b, ", and %d more", len(all)-i)
			break
		}
		if i > 0 {
			b.WriteString(", ")
		}
		fmt.Fprintf(&b, "%s of %s, until %s", files(r.files), r.id, r.when)
	}
	return b.String()
}

func files(n int) string {
	if n == 1 {
		return "1 file"
	}
	return fmt.Sprintf("%d files", n)
}

func (c *committer) tell(format string, args ...any) {
	if c.ctx.Tell != nil {
		c.ctx.Tell(fmt.Sprintf(format, args...))
	}
}

// greet decides about what a job finds that begins.
func (c *committer) greet(found *earlier) error {
	c.old = nil
	c.asked = true
	if err := c.remove(c.path(replaceName(c.id))); err != nil {
		return err // of a run that has not come to it
	}
	if found.foreign != "" && c.sql && c.exists != Append {
		return &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("file: %s was written by another program, and would be read "+
			"with the new files; remove it, write to another directory, or set if_exists = 'append'", found.foreign)}
	}
	if found.count("") == 0 {
		return nil
	}
	own := found.count(c.id)
	switch {
	case c.exists == Replace:
		return c.plan(found)
	case c.exists == Refuse && (found.count("") > own || !c.ctx.Replace):
		if c.sql {
			return &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("file: %w in %s: %s; write to another directory, "+
				"or set if_exists = 'replace' or 'append'", ErrExists, c.dir, found.describe(c.fs, c.id))}
		}
		return &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("file: %w in %s, which IfExists(Refuse) does not allow: %s; move them away, write to another directory, or use IfExists(Replace)",
			ErrExists, c.dir, found.describe(c.fs, c.id))}
	}
	advice := "use file.IfExists to replace them or to fail instead"
	if own > 0 {
		advice = "use --replace-results with --fresh to delete this job's results, or file.IfExists to replace all of them or to fail instead"
	}
	if c.ctx.Replace && own > 0 {
		mine := &earlier{runs: map[string]*earlierRun{c.id: found.runs[c.id]}}
		if err := c.plan(mine); err != nil {
			return err
		}
		delete(found.runs, c.id)
		advice = "use file.IfExists to replace them or to fail instead"
	}
	if found.count("") > 0 {
		c.tell("%s had results of earlier runs, which remain alongside the new ones: %s; delete their files or, in a Go job, %s", c.dir, found.describe(c.fs, c.id), advice)
	}
	return nil
}

// replacement is what is to be removed: files of these sinks, up to these epochs. It is kept in the
// folder from before the first new file until all old ones are gone, since the process may die in between.
type replacement struct {
	Runs map[string]flow.Epoch `msgpack:"runs"`
}

func replaceName(id string) string { return ".replaces-" + id }

// plan notes that files are to be replaced.
func (c *committer) plan(found *earlier) error {
	r := &replacement{Runs: make(map[string]flow.Epoch, len(found.runs))}
	for id, run := range found.runs {
		r.Runs[id] = run.epoch
	}
	data, err := msgpack.Marshal(r)
	if err != nil {
		return fmt.Errorf("encoding the list of files to replace: %w", err)
	}
	if err := writeNote(c.fs, c.path(replaceName(c.id)), data); err != nil {
		return err
	}
	c.old = r
	return syncUp(c.fs, c.dir, c.dir, map[string]bool{})
}

// planned reads what an earlier attempt has noted.
func (c *committer) planned() error {
	if c.asked {
		return nil
	}
	data, err := readNote(c.fs, c.path(replaceName(c.id)))
	if err != nil {
		return err
	}
	if data == nil {
		c.asked = true
		return nil
	}
	r := &replacement{}
	if err := unpack.Unmarshal(data, r); err != nil {
		return fmt.Errorf("%s cannot be read: %w", c.path(replaceName(c.id)), err)
	}
	c.old = r
	c.asked = true
	return nil
}

// writeNote makes a small file in place of the one that may be there.
func writeNote(fsys fileSystem, path string, data []byte) error {
	f, err := fsys.Create(path)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// readNote is what writeNote has written, nil if there is none.
func readNote(fsys fileSystem, path string) ([]byte, error) {
	f, err := fsys.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(f)
	return data, errors.Join(err, f.Close())
}

// replace removes what new files have taken the place of. It may be repeated. shown are the parts of the epoch that was committed last:
// in a bucket their names may have an earlier epoch, and so look like old ones.
func (c *committer) replace(ctx context.Context, shown []readyPart) error {
	err := c.planned()
	if err != nil || c.old == nil {
		return err
	}
	keep := make(map[string]bool, len(shown))
	for _, p := range shown {
		keep[c.path(p.Final)] = true
	}
	removed := 0
	w := walk{ctx: ctx, fs: c.fs, file: func(dir, name string) (bool, error) {
		id, epoch, ok := parseAnyFinal(name, c.prefix)
		path := join(dir, name)
		if newest, old := c.old.Runs[id]; !ok || !old || epoch > newest || keep[path] {
			return ok, nil
		}
		removed++
		return true, c.remove(path)
	}}
	if err := w.folder(c.dir); err != nil {
		return err
	}
	// All folders: an attempt that has died may have removed files that a power cut would bring back.
	synced := map[string]bool{}
	for _, dir := range w.seen {
		if err := syncUp(c.fs, dir, c.dir, synced); err != nil {
			return err
		}
	}
	if err := c.remove(c.path(replaceName(c.id))); err != nil {
		return err
	}
	c.tell("replaced %s of earlier runs in %s", files(removed), c.dir)
	c.old = nil
	return nil
}

// remove removes a file that may be gone.
func (c *committer) remove(path string) error {
	if err := c.fs.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

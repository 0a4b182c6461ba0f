package file

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// followReader reads files that grow, side by side.
//
// A cursor sees a file only as far as its last complete line: to it the file ends there, until there is more.
type followReader[T any] struct {
	env   environment
	open  opener[T]
	files []*growing[T]
	last  *growing[T] // of the last Read
	chunk []byte      // in which line ends are looked for
	tails tails
}

// growing is a file that is followed. Its data has the Size and ModTime of the last look. Once it is opened it
// stays open as long as it is followed: its number is no other file's then.
type growing[T any] struct {
	held[T]
	newline []byte // what ends its lines; nil until its first bytes were looked at

	// cur reads to limit, behind a line's end. Between it and scanned there is none.
	limit, scanned int64
	looked         flow.Time // when it was last asked for more
	gone           flow.Time // since when it has no name, or was last written to after that; MinTime while it has one
	last           bool      // the rest is read, and then the file has ended
}

// lingers is how long a file that has no name any more has to be silent until it has ended:
// who writes to it may take a while to begin another one.
const lingers = time.Minute

// unread reports whether there are complete lines.
func (g *growing[T]) unread() bool { return g.data.At.Offset < g.limit }

// Add takes one more file.
func (r *followReader[T]) Add(s operator.Split) error {
	d, err := decodeSplit(s)
	if err != nil {
		return err
	}
	if d.File == nil {
		return &flow.Failure{Domain: flow.DomainUser, Cause: flow.CodeStateUnusable.Wrap(fmt.Errorf("file: the checkpoint belongs to a "+
			"job that read %s as a complete file, without Follow", d.Path),
			flow.StartFresh.Remedy().Prefix("give the source another id (sdk.ID), or "))}
	}
	r.files = append(r.files, &growing[T]{held: held[T]{id: s.ID, data: d}, looked: flow.MinTime, gone: flow.MinTime})
	r.tails.publish(s.ID, &d)
	return nil
}

// Read reads lines of the next file that has some.
func (r *followReader[T]) Read(into *operator.Records[T], max int) (operator.Status, error) {
	now, next := r.env.ctx.Now(), flow.MaxTime
	// The one after the last one first.
	from := slices.Index(r.files, r.last) + 1
	for i := range r.files {
		g := r.files[(from+i)%len(r.files)]
		if g.paused {
			continue
		}
		if due := g.looked.Add(r.env.set.follow); !g.unread() && !g.last && (g.looked == flow.MinTime || due <= now) {
			if err := r.look(g, now); err != nil {
				return operator.More, err
			}
			r.tails.publish(g.id, &g.data)
		}
		if !g.unread() && !g.last {
			next = min(next, g.looked.Add(r.env.set.follow))
			continue
		}
		r.last = g
		into.Split = g.id
		done, err := r.step(g, into, max)
		r.tails.publish(g.id, &g.data)
		if done && err == nil {
			into.Done = true
			err = r.drop(g)
		}
		return operator.More, err
	}
	if next == flow.MaxTime {
		return operator.WaitForWake, nil
	}
	return operator.WaitUntil(next), nil
}

// step reads once. A file is done when it has ended, or cannot be read on.
func (r *followReader[T]) step(g *growing[T], into *operator.Records[T], max int) (done bool, err error) {
	if !g.unread() {
		return g.last, nil
	}
	before := g.in.read
	g.in.end = g.limit
	d := g.data
	d.Start, d.End, d.Size = 0, g.limit, g.limit
	if g.cur == nil {
		if _, err := g.in.Seek(0, io.SeekStart); err != nil {
			return false, external(true, fmt.Errorf("seeking to the beginning of %s: %w", g.data.Path, err))
		}
		g.cur, err = r.open(g.in, d, &r.env)
	} else {
		g.cur.(interface{ grown(size int64) }).grown(g.limit)
	}
	if err == nil {
		done, err = g.readCursor(&r.env, into, max)
	}
	into.Bytes = g.in.read - before
	if errors.Is(err, errCorrupt) {
		return false, broken(r.Where(), err)
	}
	if err != nil || !done {
		return false, err
	}
	if g.unread() { // it ended before it should
		return false, r.truncated(g)
	}
	g.cur.(interface{ park() }).park()
	return g.last, nil
}

// look finds out how far a file can be read.
func (r *followReader[T]) look(g *growing[T], now flow.Time) error {
	if g.in == nil {
		there, err := r.find(g)
		if err != nil {
			return err
		}
		if !there {
			g.last = true
			return r.lost(g)
		}
	}
	g.looked = now
	info, err := g.in.Stat()
	if err != nil {
		return external(true, fmt.Errorf("reading the metadata of %s: %w", g.data.Path, err))
	}
	size, written := info.Size(), info.ModTime().UnixNano()
	if grew := size != g.data.Size || written != g.data.ModTime; grew || g.scanned == 0 {
		same, err := g.data.File.begins(g.in, size)
		if err != nil {
			return external(true, fmt.Errorf("%s: %w", g.data.Path, err))
		}
		if !same || size < g.data.At.Offset {
			return r.truncated(g)
		}
		g.data.Size, g.data.ModTime = size, written
		if grew && g.gone != flow.MinTime {
			g.gone = now
		}
		if err := r.scan(g); err != nil {
			return err
		}
	}
	if g.unread() {
		return nil
	}
	named, err := r.named(g)
	switch {
	case err != nil:
		return err
	case named:
		g.gone = flow.MinTime
	case g.gone == flow.MinTime:
		g.gone = now
	case now >= g.gone.Add(lingers):
		// a last line without its end, too
		g.last = true
		g.limit = g.data.Size
	}
	return nil
}

// truncated begins a file anew.
func (r *followReader[T]) truncated(g *growing[T]) error {
	info, err := g.in.Stat()
	if err != nil {
		return external(true, fmt.Errorf("reading the metadata of %s: %w", g.data.Path, err))
	}
	size := info.Size()
	r.env.ctx.Log.Warn("a tailed file was truncated and is read again from its beginning; unread data written before the truncation is lost",
		"source", r.env.ctx.Name, "file", g.data.Path, "read to byte", g.data.At.Offset, "had bytes", g.data.Size)
	if g.cur != nil {
		if err := g.cur.close(); err != nil {
			return external(true, fmt.Errorf("closing %s: %w", g.data.Path, err))
		}
		g.cur = nil
	}
	id, err := identify(g.in, g.data.File.Node, size)
	if err != nil {
		return external(true, fmt.Errorf("%s: %w", g.data.Path, err))
	}
	g.data.File = &id
	g.data.At = position{}
	g.data.Size = size
	g.limit = 0
	g.scanned = 0
	g.newline = nil
	return r.scan(g)
}

// scan looks for the end of the last complete line, from the file's end back to where it has looked before.
func (r *followReader[T]) scan(g *growing[T]) error {
	if r.chunk == nil {
		r.chunk = make([]byte, 64<<10)
	}
	newline := g.newline
	if newline == nil {
		const mark = 4
		head, err := beginning(g.in, mark)
		if err != nil {
			return err
		}
		c, err := charsetIn(head, r.env.set.encoding)
		if err != nil {
			return err
		}
		newline = c.newline
		if len(head) == mark {
			g.newline = newline
		}
	}
	width := int64(len(newline))
	floor := max(g.scanned, g.data.At.Offset) / width * width
	for to := g.data.Size / width * width; to > floor; {
		from := max(floor, to-int64(len(r.chunk)))
		b := r.chunk[:to-from]
		if n, err := g.in.inFile.ReadAt(b, from); err != nil && (!errors.Is(err, io.EOF) || n < len(b)) {
			if errors.Is(err, io.EOF) {
				return nil // it was truncated just now: the next look tells
			}
			return external(true, fmt.Errorf("reading %s at byte %d: %w", g.data.Path, from, err))
		}
		if i := lastLine(b, newline); i >= 0 {
			g.limit = from + int64(i)
			break
		}
		to = from
	}
	g.scanned = g.data.Size
	return nil
}

// lastLine is the end of the last complete line in b, where a character begins; -1 if there is none.
func lastLine(b, newline []byte) int {
	for {
		switch i := bytes.LastIndex(b, newline); {
		case i < 0:
			return -1
		case i%len(newline) == 0:
			return i + len(newline)
		default: // these are parts of two characters
			b = b[:i+len(newline)-1]
		}
	}
}

// named reports whether the file still has a name in its folder, and notes which.
func (r *followReader[T]) named(g *growing[T]) (bool, error) {
	fsys := r.env.set.fs
	is := func(path string) bool {
		info, err := fsys.Stat(path)
		if err != nil {
			return false
		}
		node, _ := nodeOf(info)
		return node == g.data.File.Node
	}
	if is(g.data.Path) {
		return true, nil
	}
	dir := filepath.Dir(g.data.Path)
	names, err := fsys.List(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, external(true, fmt.Errorf("looking for the new name of %s: %w", g.data.Path, err))
	}
	for _, name := range names {
		if path := filepath.Join(dir, name); is(path) {
			r.env.ctx.Log.Info("a tailed file was renamed", "source", r.env.ctx.Name, "was", g.data.Path, "is", path)
			g.data.Path = path
			return true, nil
		}
	}
	return false, nil
}

// find opens the file, under whatever name it has.
func (r *followReader[T]) find(g *growing[T]) (bool, error) {
	for range 3 { // it may be renamed in between
		named, err := r.named(g)
		if !named || err != nil {
			return false, err
		}
		f, err := r.env.set.fs.Open(g.data.Path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return false, external(true, fmt.Errorf("opening %s to tail it: %w", g.data.Path, err))
		}
		info, err := f.Stat()
		if err == nil {
			if node, _ := nodeOf(info); node == g.data.File.Node {
				g.in = &input{inFile: f, path: g.data.Path, follows: true}
				g.data.follows = true
				return true, nil
			}
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return false, external(true, fmt.Errorf("reading the metadata of %s: %w", g.data.Path, err))
		}
	}
	return false, nil
}

// lost decides about a file that was removed while nobody read it.
func (r *followReader[T]) lost(g *growing[T]) error {
	d := &g.data
	if left := d.Size - d.At.Offset; (left > 0 || !d.At.Started) && !r.env.set.ignoreChanged {
		return external(false, fmt.Errorf("file: %w: the tailed file %s is no longer in its directory under any name, and was read only up to byte %d; restore it, or set IgnoreChanged to continue without the rest",
			ErrVanished, d.Path, d.At.Offset))
	}
	r.env.ctx.Log.Warn("a tailed file was deleted since the job last ran; data written to it in the meantime is not read",
		"source", r.env.ctx.Name, "file", d.Path, "read to byte", d.At.Offset)
	return nil
}

// drop ends a file.
func (r *followReader[T]) drop(g *growing[T]) error {
	r.files = slices.DeleteFunc(r.files, func(f *growing[T]) bool { return f == g })
	r.tails.remove(g.id)
	return g.close()
}

// Where is the place of the last record.
func (r *followReader[T]) Where() string {
	if r.last == nil {
		return noFile
	}
	return r.last.where()
}

// Place is where record i of the last Read is.
func (r *followReader[T]) Place(i int) string {
	if r.last == nil {
		return ""
	}
	return r.last.data.place("line", r.last.from, r.last.got, i)
}

// Snapshot is the files, with their positions.
func (r *followReader[T]) Snapshot() ([]operator.Split, error) {
	splits := make([]operator.Split, 0, len(r.files))
	for _, g := range r.files {
		s, err := g.data.split(g.id)
		if err != nil {
			return nil, err
		}
		splits = append(splits, s)
	}
	return splits, nil
}

// Pause stops and resumes a file.
func (r *followReader[T]) Pause(split string, paused bool) {
	for _, g := range r.files {
		if g.id == split {
			g.paused = paused
			if !paused {
				r.env.ctx.Wake()
			}
		}
	}
}

// Empty reports for how long nobody has looked whether a file that had no more lines has some.
func (r *followReader[T]) Empty(split string) (time.Duration, bool) {
	for _, g := range r.files {
		if g.id == split {
			return r.env.ctx.Now().Std().Sub(g.looked.Std()), g.looked != flow.MinTime && !g.unread()
		}
	}
	return 0, false
}

// Close closes the files.
func (r *followReader[T]) Close() error {
	var err error
	for _, g := range r.files {
		err = errors.Join(err, g.close())
	}
	r.files = nil
	return err
}

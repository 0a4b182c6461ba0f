package file

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/vmihailenco/msgpack/v5"
	"github.com/zeebo/xxh3"
	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

// enumerator lists the source's path and cuts what it finds into splits.
//
// What it remembers of a file is its path, size and time. That is needed for as
// long as the file is in place; a file that is missing from a listing is
// forgotten, so the memory is bounded by what the folder holds, and by MaxFiles.
type enumerator struct {
	path string
	set  settings
	plan planner
	now  func() time.Time

	listed bool // a bounded source has been listed
	begun  bool // a watched one has been, since the job was started
	seen   map[string]stamp
	// rest was found, and is not yet cut into splits: of many files some are handed out at a time.
	rest   []found
	open   int    // splits that were handed out and not read to their end
	packed []byte // the snapshot, until something changes

	found Finder // nil where the path is listed, or until it is asked
	saved []byte // its snapshot, from before a restart
	// fresh are the files of the last listing that were not old enough to be taken.
	fresh map[string]stamp
}

// planner cuts a file into splits: ranges whose meaning is the format's.
type planner func(fsys fileSystem, f found, set *settings) ([]extent, error)

// extent is a part of a file, and the work in it.
type extent struct{ start, end, work int64 }

// stamp tells two versions of a file apart.
type stamp struct {
	size, modTime int64
	sample        uint64 // see sampleOf; 0: it was not looked at yet
}

// samples is how many files are looked at in one listing, for their samples: on a slow disk each takes a while.
const samples = 1000

// Discover lists the path.
func (e *enumerator) Discover(ctx context.Context) (operator.Discovery, error) {
	if err := e.enter(ctx); err != nil {
		return operator.Discovery{}, err
	}
	if e.set.finder != nil {
		return e.find(ctx)
	}
	if e.listed && e.set.watch == 0 {
		return e.more(ctx)
	}
	e.packed = nil
	l := lister{ctx: ctx, fs: e.set.fs, recursive: e.set.recursive, partitions: e.set.partitions, limit: e.set.maxFiles, path: e.path}
	files, err := l.list()
	if e.set.watch > 0 && appearing(e.set.fs) && errors.Is(err, fs.ErrNotExist) {
		err = nil // A folder of a bucket is there once something is in it.
	}
	if err != nil {
		retry := !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrInvalid)
		return operator.Discovery{}, external(retry, fmt.Errorf("file: %w", err))
	}
	if e.set.watch > 0 {
		return e.watch(ctx, files)
	}
	if len(files) == 0 && hasGlob(e.path) {
		return operator.Discovery{}, external(false, fmt.Errorf("file: no file matches %q; names that begin with '.' or '_' or end in .tmp or .inprogress are skipped", e.path))
	}
	if len(files) == 0 && !e.set.recursive {
		if name := partition(e.set.fs, e.path); name != "" {
			return operator.Discovery{}, external(false, fmt.Errorf("file: %s contains no files, only partition directories such as %s; set Recursive to read them", e.path, name))
		}
	}
	e.rest = slices.DeleteFunc(files, func(f found) bool {
		_, known := e.seen[f.path] // the job has watched the folder before
		return known
	})
	e.listed = true
	return e.more(ctx)
}

// together is how many files are cut into splits at a time. Of what was found and not read each epoch keeps the splits, so that
// there should be few of them, and enough for all subtasks.
const together = 4096

// more hands out splits of what was found, when few of those are left that were.
func (e *enumerator) more(ctx context.Context) (operator.Discovery, error) {
	if len(e.rest) > 0 && e.open > together/2 {
		return operator.Discovery{}, nil
	}
	d := operator.Discovery{}
	for !d.Done && len(d.Splits) == 0 { // Empty files have none, and it is asked again only when some were read.
		n := min(len(e.rest), together)
		if err := e.cutAll(ctx, &d, e.rest[:n]); err != nil {
			return operator.Discovery{}, err
		}
		if n > 0 {
			e.rest = e.rest[n:]
			e.packed = nil
		}
		d.Done = len(e.rest) == 0
	}
	e.open += len(d.Splits)
	return d, nil
}

// enter has all requests to a bucket end with ctx.
func (e *enumerator) enter(ctx context.Context) error {
	if s, ok := e.set.fs.(*stores); ok {
		s.ctx = ctx
	} else if e.set.layout != nil {
		e.set.fs = &stores{fileSystem: e.set.fs, ctx: ctx, layout: e.set.layout}
	}
	if e.set.url != "" && !appearing(e.set.fs) {
		fsys, err := reach(ctx, e.set.fs, e.set.url)
		if err != nil {
			return err
		}
		e.set.fs = fsys
	}
	e.set.fs = during(ctx, e.set.fs)
	return nil
}

// partition finds a folder such as "year=2026" in dir, "" if there is none.
func partition(fsys fileSystem, dir string) string {
	names, err := fsys.List(dir)
	if err != nil {
		return "" // it is a file, or was listed just now
	}
	slices.Sort(names)
	for _, name := range names {
		if !strings.Contains(name, "=") {
			continue
		}
		if info, err := fsys.Stat(join(dir, name)); err == nil && info.IsDir() {
			return name
		}
	}
	return ""
}

// watch takes the files that are new and complete.
func (e *enumerator) watch(ctx context.Context, files []found) (operator.Discovery, error) {
	d := operator.Discovery{After: e.set.watch}
	old := e.now().Add(-e.set.watch).UnixNano()
	here := make(map[string]stamp, len(files))
	fresh := map[string]stamp{}
	var take []found
	left := samples
	for _, f := range files {
		s := stamp{size: f.size, modTime: f.modTime}
		was, known := e.seen[f.path]
		switch {
		case known:
			if left > 0 && was.sample == 0 && was == s {
				left--
				was.sample = e.sample(f)
			}
			if (was.size != s.size || was.modTime != s.modTime) && !e.set.ignoreChanged {
				if !e.same(f, was) {
					return d, external(false, fmt.Errorf("file: %w: %s had %d bytes when it was discovered and now has %d, with a later modification time; a watched file is read only once: write new data under a new name, set IgnoreChanged to skip it, or use Follow instead of Watch for growing files",
						ErrChanged, f.path, was.size, f.size))
				}
				was.modTime = s.modTime
			}
			here[f.path] = was
		case e.set.skipWorkingCopies && workingCopy.MatchString(f.path):
		case f.size == 0:
			// It holds nothing yet; what is written later makes it a file to take.
		case s.modTime <= old || f.version != "" || settled(e.fresh, f.path, s): // objects are complete
			take = append(take, f)
			here[f.path] = s
		default:
			fresh[f.path] = s
		}
	}
	slices.SortStableFunc(take, func(a, b found) int { return cmp.Compare(a.modTime, b.modTime) })
	if err := e.cutAll(ctx, &d, take); err != nil {
		return operator.Discovery{}, err
	}
	// Files that were just written when the job started are taken the next time if they are complete.
	d.Partial = !e.begun && len(fresh) > 0
	e.seen = here
	e.fresh = fresh
	e.begun = true
	return d, nil
}

// sample looks at a file, for [stamp]. It is 0 if that cannot be done, which reading the file will tell.
func (e *enumerator) sample(f found) uint64 {
	if f.version != "" {
		return max(xxh3.HashString(f.version), 1)
	}
	file, err := e.set.fs.Open(f.path)
	if err != nil {
		return 0
	}
	defer file.Close()
	sum, err := sampleOf(file, f.size)
	if err != nil {
		return 0
	}
	return sum
}

// same reports whether a file with another time is the one that was there, copied to its place again.
func (e *enumerator) same(f found, was stamp) bool {
	switch {
	case f.size != was.size:
		return false
	case was.sample == 0:
		return coarse(f.modTime, was.modTime)
	}
	return e.sample(f) == was.sample
}

func settled(fresh map[string]stamp, path string, s stamp) bool {
	was, ok := fresh[path]
	return ok && was == s
}

// planning is how many objects are looked at side by side.
const planning = 16

// cutAll adds the splits of files to d.
func (e *enumerator) cutAll(ctx context.Context, d *operator.Discovery, files []found) error {
	group, gctx := errgroup.WithContext(ctx)
	group.SetLimit(planning)
	parts := make([][]extent, len(files))
	for i, f := range files {
		if f.size == 0 {
			continue
		}
		plan := func() (err error) {
			if err = gctx.Err(); err == nil {
				parts[i], err = e.plan(e.set.fs, f, &e.set)
			}
			return err
		}
		if appearing(e.set.fs) || e.set.layout != nil {
			group.Go(plan)
		} else if err := plan(); err != nil {
			return err
		}
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for i, f := range files {
		if err := e.cut(d, f, parts[i]); err != nil {
			return err
		}
	}
	return nil
}

// cut adds the splits of f to d.
func (e *enumerator) cut(d *operator.Discovery, f found, parts []extent) error {
	sum := uint64(0)
	if len(parts) > 1 && f.version == "" && !f.named { // of others the reader takes it, when nothing of the file was read yet
		sum = e.sample(f)
	}
	for _, p := range parts {
		data := splitData{Path: f.path, Start: p.start, End: p.end, Size: f.size, ModTime: f.modTime, Work: p.work, Sample: sum, Version: f.version,
			Named: f.named, Values: f.values, Note: f.note}
		id := f.path + ":" + strconv.FormatInt(p.start, 10) + "-" + strconv.FormatInt(p.end, 10)
		if e.set.watch > 0 {
			// A file that takes a removed one's name is another.
			id += "@" + strconv.FormatInt(f.modTime, 36)
		}
		if e.set.repeated {
			id += "#" + strconv.FormatUint(xxh3.Hash(f.note), 36)
		}
		s, err := data.split(id)
		if err != nil {
			return err
		}
		d.Splits = append(d.Splits, s)
	}
	return nil
}

// planBytes cuts files of lines. The last split takes the rest, so that no split
// is much smaller than the others.
func planBytes(fsys fileSystem, f found, set *settings) ([]extent, error) {
	n := f.size / set.splitSize
	if n > 1 {
		c, err := codecOf(fsys, f, set)
		if err != nil {
			return nil, err
		}
		if c != plain {
			n = 1
		}
	}
	return even(f.size, max(n, 1)), nil
}

// planWhole does not cut.
func planWhole(_ fileSystem, f found, _ *settings) ([]extent, error) { return even(f.size, 1), nil }

func even(size, n int64) []extent {
	parts := make([]extent, 0, n)
	each := size / n
	for i := range n {
		p := extent{start: i * each, end: (i + 1) * each}
		if i == n-1 {
			p.end = size
		}
		p.work = p.end - p.start
		parts = append(parts, p)
	}
	return parts
}

// codecOf tells how a file is compressed. It refuses one that holds no lines, before parts of it are read.
func codecOf(fsys fileSystem, file found, set *settings) (codec, error) {
	path := file.path
	f, err := openFound(fsys, file)
	if err != nil {
		return plain, external(true, fmt.Errorf("file: opening %s to detect its compression: %w", path, err))
	}
	head := make([]byte, glance)
	n, err := f.ReadAt(head, 0)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return plain, external(true, fmt.Errorf("file: reading the beginning of %s: %w", path, err))
	}
	if what, advice := set.formatOf(head[:n]); what != "" {
		return plain, refused(path, "is %s: %s", what, advice)
	}
	return codecIn(head[:n]), nil
}

// Finished counts: what was found is remembered, not what was read.
func (e *enumerator) Finished(ids []string) { e.open = max(0, e.open-len(ids)) }

// listing is the enumerator's snapshot: msgpack, packed with zstd.
type listing struct {
	Listed bool         `msgpack:"listed"`
	Path   string       `msgpack:"path"`
	Files  []listedFile `msgpack:"files"` // sorted by path
	// Samples are the files' samples, of 8 bytes each, little endian; none is there if no file has one.
	Samples []byte `msgpack:"samples,omitempty"`
	// Rest are files that were found and are in no split yet, in the order of reading; Versions are theirs, in buckets.
	Rest     []listedFile `msgpack:"rest,omitempty"`
	Versions []string     `msgpack:"versions,omitempty"`
	// Finder is the snapshot of the source's, and Values are those of the files in Rest that it has found.
	Finder []byte               `msgpack:"finder,omitempty"`
	Values []map[string]*string `msgpack:"values,omitempty"`
	// Notes are the finder's on these, if it has made some.
	Notes [][]byte `msgpack:"notes,omitempty"`
}

type listedFile struct {
	_msgpack struct{} `msgpack:",as_array"` //nolint:unused // read by msgpack: fields in order, no names
	Path     string
	Size     int64
	ModTime  int64
}

// Snapshot says what was discovered.
func (e *enumerator) Snapshot() ([]byte, error) {
	if e.packed != nil {
		return e.packed, nil
	}
	l := listing{Listed: e.listed, Path: e.path, Files: make([]listedFile, 0, len(e.seen))}
	for path, s := range e.seen {
		l.Files = append(l.Files, listedFile{Path: path, Size: s.size, ModTime: s.modTime})
	}
	slices.SortFunc(l.Files, func(a, b listedFile) int { return strings.Compare(a.Path, b.Path) })
	for i, f := range l.Files {
		if sum := e.seen[f.Path].sample; sum != 0 {
			if l.Samples == nil {
				l.Samples = make([]byte, 8*len(l.Files))
			}
			binary.LittleEndian.PutUint64(l.Samples[8*i:], sum)
		}
	}
	noted := slices.ContainsFunc(e.rest, func(f found) bool { return f.note != nil })
	for _, f := range e.rest {
		l.Rest = append(l.Rest, listedFile{Path: f.path, Size: f.size, ModTime: f.modTime})
		if f.version != "" {
			l.Versions = append(l.Versions, f.version)
		}
		if f.named {
			l.Values = append(l.Values, f.values)
		}
		if noted {
			l.Notes = append(l.Notes, f.note)
		}
	}
	l.Finder = e.saved
	if e.found != nil {
		var err error
		if l.Finder, err = e.found.Snapshot(); err != nil {
			return nil, err
		}
	}
	b, err := msgpack.Marshal(&l)
	if err != nil {
		return nil, fmt.Errorf("file: encoding the listing of %q: %w", e.path, err)
	}
	z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, fmt.Errorf("file: compressing the listing of %q: %w", e.path, err)
	}
	e.packed = z.EncodeAll(b, nil)
	return e.packed, z.Close()
}

// maxListing bounds what Restore unpacks: a million files with paths of 200 bytes
// are well below it.
const maxListing = 1 << 30

// Restore takes up what Snapshot said.
func (e *enumerator) Restore(data []byte) error {
	z, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxListing))
	if err != nil {
		return fmt.Errorf("file: decompressing the listing of %q: %w", e.path, err)
	}
	defer z.Close()
	b, err := z.DecodeAll(data, nil)
	if err != nil {
		return fmt.Errorf("file: the saved listing of %q cannot be decompressed: %w", e.path, err)
	}
	var l listing
	if err := unpack.Unmarshal(b, &l); err != nil {
		return fmt.Errorf("file: the saved listing of %q cannot be read: %w", e.path, err)
	}
	if l.Listed && e.set.watch == 0 && l.Path != "" && filepath.Clean(l.Path) != filepath.Clean(e.path) {
		return &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("file: the checkpoint belongs to a job that had not finished reading %q, "+
			"but this job reads %q: resume with the old path, or give the job another name (--job)", l.Path, e.path)}
	}
	for i, f := range l.Rest {
		r := found{path: f.Path, size: f.Size, modTime: f.ModTime}
		if len(l.Versions) == len(l.Rest) {
			r.version = l.Versions[i]
		}
		if len(l.Values) == len(l.Rest) {
			r.named = true
			r.values = l.Values[i]
		}
		if len(l.Notes) == len(l.Rest) {
			r.note = l.Notes[i]
		}
		e.rest = append(e.rest, r)
	}
	e.saved = l.Finder
	e.listed = l.Listed
	e.seen = make(map[string]stamp, len(l.Files))
	for i, f := range l.Files {
		s := stamp{size: f.Size, modTime: f.ModTime}
		if len(l.Samples) >= 8*(i+1) {
			s.sample = binary.LittleEndian.Uint64(l.Samples[8*i:])
		}
		e.seen[f.Path] = s
	}
	return nil
}

// Close ends a bucket's client. Files are open only during Discover.
func (e *enumerator) Close() error {
	err := leave(e.set.fs)
	if e.found != nil {
		err = errors.Join(err, e.found.Close())
	}
	return err
}

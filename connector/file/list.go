package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/weirflow/weir/connector/confine"
)

// found is a file of a listing.
type found struct {
	path    string
	place   string // by which files are sorted
	size    int64
	modTime int64 // Unix nanoseconds
	node    uint64
	device  uint64
	version string // of an object of a bucket

	named  bool // by a Finder
	values map[string]*string
	note   []byte
}

// unfinished reports whether a name says that its file is not complete.
func unfinished(name string) bool {
	return strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_") ||
		strings.HasSuffix(name, ".tmp") || strings.HasSuffix(name, ".inprogress")
}

// unfinishedFolder is unfinished for folders. One such as "_year=2025" is a partition, as Spark reads it
// (HadoopFSUtils.shouldFilterOutPathName).
func unfinishedFolder(name string) bool {
	return unfinished(name) && !(strings.HasPrefix(name, "_") && strings.Contains(name, "="))
}

func hasGlob(path string) bool { return strings.ContainsAny(path, `*?[`) }

// list returns the files that path names, sorted by path, but those of a sink as it wrote them. Files that
// vanish during the listing are left out.
func list(ctx context.Context, fsys fileSystem, path string, recursive bool, limit int) ([]found, error) {
	l := lister{ctx: ctx, fs: fsys, recursive: recursive, limit: limit, path: path}
	return l.list()
}

func (l *lister) list() ([]found, error) {
	fsys, path := l.fs, l.path
	if b, ok := fsys.(*bucket); ok {
		if err := (&bucketLister{l, b}).find(); err != nil {
			return nil, err
		}
		return l.sorted(), nil
	}
	var err error
	switch info, serr := fsys.Stat(path); {
	case serr == nil && info.IsDir():
		err = l.dir(path)
	case serr == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0:
		err = fmt.Errorf("%q is a pipe, which can be read only once: write its data to a file: %w", path, fs.ErrInvalid)
	case serr == nil:
		err = l.add(path, info)
	case errors.Is(serr, fs.ErrNotExist) && hasGlob(path):
		err = l.glob(path)
	default:
		err = fmt.Errorf("listing %q: %w", path, serr)
	}
	if err != nil {
		return nil, err
	}
	return l.sorted(), nil
}

func (l *lister) sorted() []found {
	for i := range l.files {
		l.files[i].place = placeOf(l.files[i].path)
	}
	slices.SortFunc(l.files, func(a, b found) int { return strings.Compare(a.place, b.place) })
	return slices.CompactFunc(l.files, func(a, b found) bool { return a.path == b.path }) // ** can match a file in several ways.
}

// placeOf is the path. In the names that finalName makes, epochs come first and have many digits: what was written later
// comes later, so that a job which has its times in order finds them so.
func placeOf(path string) string {
	dir, name := filepath.Split(path)
	end := strings.LastIndexByte(name, '-') + 1
	for end < len(name) && '0' <= name[end] && name[end] <= '9' {
		end++
	}
	parts := strings.Split(name[:end], "-")
	n := len(parts) - 4 // of the id
	if n < 1 || len(parts[n]) != idLength || strings.Trim(parts[n], "0123456789abcdef") != "" {
		return path
	}
	for i := n + 1; i < len(parts); i++ {
		if parts[i] == "" || len(parts[i]) > 19 || strings.Trim(parts[i], "0123456789") != "" {
			return path
		}
		parts[i] = strings.Repeat("0", 19-len(parts[i])) + parts[i]
	}
	subtask, epoch, number := parts[n+1], parts[n+2], parts[n+3]
	parts[n+1], parts[n+2], parts[n+3] = epoch, number, subtask
	return dir + strings.Join(parts, "-") + name[end:]
}

type lister struct {
	ctx        context.Context
	fs         fileSystem
	recursive  bool
	partitions bool // see settings
	limit      int
	path       string
	above      trail
	files      []found
	// skipped is the name of a subdirectory that was not listed: of a partition, if there is one.
	skipped string
}

func (l *lister) skip(dir string) {
	if !unfinishedFolder(dir) && !strings.Contains(l.skipped, "=") {
		l.skipped = cmp.Or(dir, l.skipped)
	}
}

func (l *lister) add(path string, info fs.FileInfo) error {
	node, device := nodeOf(info)
	return l.take(found{path: path, size: info.Size(), modTime: info.ModTime().UnixNano(), node: node, device: device})
}

func (l *lister) take(f found) error {
	if len(l.files) == l.limit {
		return fmt.Errorf("%q has more than %d files, the limit of MaxFiles (in SQL, max_files): "+
			"move away the files that have been read, or raise the limit", l.path, l.limit)
	}
	l.files = append(l.files, f)
	return nil
}

// dir adds the files of a folder.
func (l *lister) dir(dir string) error {
	if !l.above.enter(l.fs, dir) {
		return nil
	}
	defer l.above.leave()
	names, err := l.fs.List(dir)
	if err != nil {
		return fmt.Errorf("listing %q: %w", dir, err)
	}
	for _, name := range names {
		if err := l.entry(filepath.Join(dir, name), l.recursive || l.partitions && strings.Contains(name, "=")); err != nil {
			return err
		}
	}
	return nil
}

// entry adds a file, or the files of a folder if deep.
func (l *lister) entry(path string, deep bool) error {
	if err := l.ctx.Err(); err != nil {
		return err
	}
	name := filepath.Base(path)
	if unfinishedFolder(name) {
		return nil
	}
	info, err := l.fs.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return nil
	case err != nil:
		return fmt.Errorf("listing %q: %w", path, err)
	case info.IsDir() && deep:
		return l.dir(path)
	case info.IsDir():
		l.skip(name)
	case info.Mode().IsRegular() && !unfinished(name):
		return l.add(path, info)
	}
	return nil
}

// glob adds what matches a pattern; each element of it matches within one directory, except **.
func (l *lister) glob(pattern string) error {
	root := "."
	rest := filepath.ToSlash(pattern)
	if filepath.IsAbs(pattern) {
		root, rest = "/", strings.TrimLeft(rest, "/")
	}
	return l.match(root, strings.Split(rest, "/"))
}

func (l *lister) match(dir string, elems []string) error {
	elem, rest := elems[0], elems[1:]
	if elem == "" && len(rest) > 0 {
		return l.match(dir, rest)
	}
	if elem == anyDepth {
		return l.matchBelow(dir, afterAnyDepth(rest))
	}
	if _, err := filepath.Match(elem, ""); err != nil {
		return fmt.Errorf("the pattern %q is invalid at %q: %w", l.path, elem, err)
	}
	names := []string{elem}
	if hasGlob(elem) {
		var err error
		if names, err = l.fs.List(dir); err != nil {
			// A name matched that is not a folder, or is gone by now.
			if info, serr := l.fs.Stat(dir); !errors.Is(err, confine.ErrDenied) && (serr != nil || !info.IsDir()) {
				return nil
			}
			return fmt.Errorf("listing %q: %w", dir, err)
		}
	}
	for _, name := range names {
		if ok, err := filepath.Match(elem, name); err != nil || !ok && name != elem {
			continue
		}
		if unfinishedFolder(name) && !unfinished(elem) {
			continue // a folder that others are still filling, say: it has to be named
		}
		path := filepath.Join(dir, name)
		var err error
		switch {
		case len(rest) > 0:
			err = l.match(path, rest)
		default:
			// A folder that matches the last element stands for its files.
			if info, serr := l.fs.Stat(path); serr == nil && info.IsDir() && !unfinishedFolder(name) {
				err = l.dir(path)
			} else {
				err = l.entry(path, false)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// anyDepth is the element of a pattern that matches any number of directories, including none.
const anyDepth = "**"

// afterAnyDepth returns what has to match after **, which at the end of a pattern matches all files.
func afterAnyDepth(rest []string) []string {
	for len(rest) > 0 && (rest[0] == "" || rest[0] == anyDepth) {
		rest = rest[1:]
	}
	if len(rest) == 0 {
		return []string{"*"}
	}
	return rest
}

// matchBelow matches a pattern in a directory and in all directories below it.
func (l *lister) matchBelow(dir string, elems []string) error {
	if info, err := l.fs.Stat(dir); errors.Is(err, confine.ErrDenied) {
		return err
	} else if err != nil || !info.IsDir() || !l.above.enter(l.fs, dir) {
		return l.ctx.Err()
	}
	defer l.above.leave()
	names, err := l.fs.List(dir)
	if err != nil {
		return fmt.Errorf("listing %q: %w", dir, err)
	}
	err = l.match(dir, elems)
	for _, name := range names {
		if err == nil && !unfinishedFolder(name) {
			err = l.matchBelow(filepath.Join(dir, name), elems)
		}
	}
	return err
}

package file

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/weirflow/weir/checkpoint/store/object"
)

// bucketLister finds objects as lister finds files. It asks for whole folders, and not for each name.
type bucketLister struct {
	*lister
	b *bucket
}

// find adds what the path names: an object, a folder, or a pattern.
func (l *bucketLister) find() error {
	name := l.b.name(l.path)
	info, err := l.b.Stat(l.path)
	switch {
	case err == nil && info.IsDir():
		return l.folder(folderName(name))
	case err == nil:
		return l.object(info.(objectInfo).Info)
	case errors.Is(err, fs.ErrNotExist) && hasGlob(name):
		return l.match("", strings.Split(name, "/"))
	}
	return fmt.Errorf("listing %q: %w", l.path, err)
}

func (l *bucketLister) object(o object.Info) error {
	return l.take(found{path: l.b.path(o.Name), size: o.Size, modTime: o.Modified.UnixNano(), version: o.Version})
}

// folder adds the objects whose names begin with prefix, which ends in a slash.
func (l *bucketLister) folder(prefix string) error {
	for o, err := range l.b.b.List(l.ctx, prefix, "", !l.recursive) {
		if err != nil {
			return fmt.Errorf("listing %q: %w", l.b.path(prefix), l.b.told(l.path, err))
		}
		if name := o.Name[len(prefix):]; o.Folder && l.partitions && strings.Contains(name, "=") && !hidden(name+"x") {
			if err := l.folder(o.Name); err != nil {
				return err
			}
		} else if o.Folder {
			l.skip(strings.TrimSuffix(o.Name[len(prefix):], "/"))
		}
		if o.Folder || hidden(o.Name[len(prefix):]) {
			continue
		}
		if err := l.object(o); err != nil {
			return err
		}
	}
	return nil
}

// hidden reports whether a name below a folder is passed over. Names that end in a slash are what tools make for empty folders.
func hidden(name string) bool {
	for {
		folder, rest, ok := strings.Cut(name, "/")
		if !ok {
			return name == "" || unfinished(name)
		}
		if unfinishedFolder(folder) {
			return true
		}
		name = rest
	}
}

// match adds what matches a pattern below a folder; each element of it matches within one.
func (l *bucketLister) match(dir string, elems []string) error {
	elem, rest := elems[0], elems[1:]
	if elem == "" && len(rest) > 0 {
		return l.match(dir, rest)
	}
	if elem == anyDepth {
		return l.matchBelow(dir, afterAnyDepth(rest))
	}
	if _, err := path.Match(elem, ""); err != nil {
		return fmt.Errorf("the pattern %q is invalid at %q: %w", l.path, elem, err)
	}
	if !hasGlob(elem) && len(rest) > 0 {
		return l.match(dir+elem+"/", rest)
	}
	begin := elem
	if i := strings.IndexAny(elem, `*?[\`); i >= 0 {
		begin = elem[:i]
	}
	for o, err := range l.b.b.List(l.ctx, dir+begin, "", true) {
		if err != nil {
			return fmt.Errorf("listing %q: %w", l.b.path(dir), l.b.told(l.path, err))
		}
		name := strings.TrimSuffix(o.Name[len(dir):], "/")
		if ok, err := path.Match(elem, name); err != nil || !ok && name != elem || name == "" {
			continue
		}
		if unfinishedFolder(name) && !unfinished(elem) {
			continue // a folder that others are still filling, say: it has to be named
		}
		switch {
		case len(rest) > 0 && o.Folder:
			err = l.match(o.Name, rest)
		case len(rest) > 0 || !o.Folder && unfinished(name):
		case o.Folder:
			err = l.folder(o.Name) // A folder that matches the last element stands for its files.
		default:
			err = l.object(o)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// matchBelow matches a pattern in a directory and in all directories below it.
func (l *bucketLister) matchBelow(dir string, elems []string) error {
	for o, err := range l.b.b.List(l.ctx, dir, "", true) {
		if err != nil {
			return fmt.Errorf("listing %q: %w", l.b.path(dir), l.b.told(l.path, err))
		}
		if o.Folder && len(o.Name) > len(dir) && !unfinishedFolder(strings.TrimSuffix(o.Name[len(dir):], "/")) {
			if err := l.matchBelow(o.Name, elems); err != nil {
				return err
			}
		}
	}
	return l.match(dir, elems)
}

// walk goes through what is below a sink's folder, as walk.folder does.
func (b *bucket) walk(w *walk, dir string) error {
	prefix := folderName(b.name(dir))
	for o, err := range b.b.List(w.ctx, prefix, "", false) {
		if err != nil {
			return b.told(dir, err)
		}
		folder, name := path.Split(o.Name[len(prefix):])
		if name == "" || folder != "" && hidden(folder+"x") {
			continue
		}
		if _, err := w.file(strings.TrimSuffix(b.path(prefix+folder), "/"), name); err != nil {
			return err
		}
	}
	return nil
}

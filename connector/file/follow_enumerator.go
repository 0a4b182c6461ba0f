package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

// followEnumerator finds files that grow. Each is one split, known by its number and not by its name; the
// reader ends it when the file is gone.
type followEnumerator struct {
	path string
	set  settings
	now  func() time.Time

	// known are the files whose splits have not ended, by number; and those of the last listing that
	// are not read, with "" in place of a split.
	known map[uint64]string
	begun bool // the path has been listed, by this job or before it was restarted
}

// list returns the files that the path names, and those that had such a name and got another one by rotation: app.log.1
// and app.log-20260101 for app.log. One of these may have come and gone between two looks.
func (e *followEnumerator) list(ctx context.Context) (files, rotated []found, err error) {
	fsys := e.set.fs
	if info, err := fsys.Stat(e.path); err != nil || !info.IsDir() {
		if rotated, err = list(ctx, fsys, e.path+rotations, false, e.set.maxFiles); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, nil, err
		}
	}
	// Now, so that no file is missed that is rotated in between.
	files, err = list(ctx, fsys, e.path, e.set.recursive, e.set.maxFiles)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil // it comes with its first line, or after its rotation
	}
	return files, rotated, err
}

// rotations is the pattern of what rotation adds to names.
const rotations = `[._\-]*`

// Discover lists the path.
func (e *followEnumerator) Discover(ctx context.Context) (operator.Discovery, error) {
	d := operator.Discovery{After: e.set.follow}
	files, rotated, err := e.list(ctx)
	if err != nil {
		return d, external(!errors.Is(err, fs.ErrInvalid), fmt.Errorf("file: %w", err))
	}
	if !e.begun {
		for _, f := range rotated {
			e.known[f.node] = "" // from before the job began
		}
		for _, f := range files {
			delete(e.known, f.node) // it was rotated just now
		}
	}
	e.begun = true
	here := make(map[uint64]found, len(files)+len(rotated))
	for _, f := range append(files, rotated...) {
		if f.node == 0 {
			return d, external(false, fmt.Errorf("file: Follow cannot detect whether %s is renamed, because its file system has no inode numbers; use Watch, which reads complete files", f.path))
		}
		if other, twice := here[f.node]; twice {
			if other.device != f.device {
				return d, external(false, fmt.Errorf("file: Follow cannot distinguish %s from %s, which have the same inode number on two file systems; read them with separate sources", f.path, other.path))
			}
			continue // two names of one file, or it was rotated in between
		}
		here[f.node] = f
		if _, known := e.known[f.node]; known || f.size == 0 {
			continue
		}
		s, err := e.split(f)
		if err != nil {
			return d, err
		}
		e.known[f.node] = s.ID
		if s.ID != "" {
			d.Splits = append(d.Splits, s)
		}
	}
	for node, split := range e.known {
		if _, listed := here[node]; !listed && split == "" {
			delete(e.known, node)
		}
	}
	return d, nil
}

// split makes the split of a file; it has no id if the file is not read.
func (e *followEnumerator) split(f found) (operator.Split, error) {
	file, err := e.set.fs.Open(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return operator.Split{}, nil
	}
	if err != nil {
		return operator.Split{}, external(true, fmt.Errorf("file: opening %s to read its first bytes: %w", f.path, err))
	}
	head := make([]byte, glance)
	n, err := file.ReadAt(head, 0)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	var id identity
	if err == nil {
		id, err = identify(file, f.node, f.size)
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return operator.Split{}, external(true, fmt.Errorf("file: reading the metadata of %s: %w", f.path, err))
	}
	if _, advice := formatOf(head[:n], false); codecIn(head[:n]) != plain || advice == decompressIt {
		return operator.Split{}, nil
	}
	// The number may have been another file's, which has ended.
	name := fmt.Sprintf("%s@%s-%s", f.path, strconv.FormatUint(f.node, 36), strconv.FormatInt(e.now().UnixNano(), 36))
	d := splitData{Path: f.path, File: &id}
	return d.split(name)
}

// Finished forgets files that are gone: another one may get their number.
func (e *followEnumerator) Finished(ids []string) {
	ended := make(map[string]bool, len(ids))
	for _, id := range ids {
		ended[id] = true
	}
	for node, split := range e.known {
		if ended[split] {
			delete(e.known, node)
		}
	}
}

// Chooses reports whether a split's file is one that the path names. It may have got another name since.
func (e *followEnumerator) Chooses(s operator.Split) bool {
	path := s.ID[:max(0, strings.LastIndexByte(s.ID, '@'))]
	return within(e.path, e.set.recursive, path) || within(e.path+rotations, false, path)
}

// followed is the enumerator's snapshot.
type followed struct {
	Follows string            `msgpack:"follows"` // the path
	Files   map[uint64]string `msgpack:"nodes"`
}

// Snapshot says which files are known.
func (e *followEnumerator) Snapshot() ([]byte, error) {
	b, err := msgpack.Marshal(&followed{Follows: e.path, Files: e.known})
	if err != nil {
		return nil, fmt.Errorf("file: encoding the files of %q: %w", e.path, err)
	}
	return b, nil
}

// Restore takes up what Snapshot said.
func (e *followEnumerator) Restore(data []byte) error {
	var f followed
	if err := unpack.Unmarshal(data, &f); err != nil || f.Follows == "" {
		return &flow.Failure{Domain: flow.DomainUser, Cause: flow.CodeStateUnusable.Wrap(fmt.Errorf("file: the checkpoint belongs to a "+
			"job that read complete files from %q, without Follow", e.path),
			flow.StartFresh.Remedy().Prefix("give the source another id (sdk.ID), or "))}
	}
	e.known = f.Files
	e.begun = true
	if e.known == nil {
		e.known = map[uint64]string{}
	}
	return nil
}

// Close does nothing: files are open only during Discover.
func (e *followEnumerator) Close() error { return nil }

package streamlog

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirflow/weir/streamlog/journal"
)

// importFile exists in a store while an import is incomplete.
const importFile = "IMPORT"

// Exists reports whether a store holds a log.
func Exists(store journal.Store) (bool, error) {
	names, err := store.List()
	return !slices.Contains(names, importFile) && slices.ContainsFunc(names, func(name string) bool {
		_, _, ours := parseFileName(name)
		return ours
	}), err
}

// Import copies the log in Options.Dir to Options.Store, which must not hold one. If it is interrupted, it can be repeated.
// Offloaded files stay in the bucket and belong to the copy, so the original must not be opened again.
func Import(o Options) (err error) {
	to := o.Store
	if exists, err := Exists(to); err != nil || exists {
		return errors.Join(errors.New("the destination may already hold streams"), err)
	}
	o.Store = nil
	o.EnsureDefaults()
	l := newLog(o)
	defer l.stop()
	defer func() { err = errors.Join(err, l.closeFiles()) }()
	if err := l.lockAndRecover(); err != nil {
		return err
	}
	sizes, err := l.verifiedFiles()
	if err == nil {
		err = beginImport(to)
	}
	for name, size := range sizes {
		if err == nil {
			err = copyEntries(to, l.dir, name, size)
		}
	}
	if err != nil {
		return err
	}
	return to.Remove(importFile)
}

// verifiedFiles returns the sizes of the files to import. The log can do without an index file.
func (l *Log) verifiedFiles() (map[string]int64, error) {
	s, sizes := l.mu.state, map[string]int64{}
	for _, f := range append(slices.Collect(maps.Values(s.sealed)), s.active) {
		name := f.Name
		if f.Object != "" {
			name = f.indexName()
		}
		handle, err := l.dir.Open(name)
		if err == nil {
			err = errors.Join(journal.Verify(handle, f.diskSize()), handle.Close())
		}
		if err == nil {
			sizes[name] = f.diskSize()
		} else if f.Object == "" {
			return nil, fmt.Errorf("%s: %w; restore the file, or delete its records on an agent with local storage", l.path(name), err)
		}
	}
	return sizes, nil
}

// beginImport marks a store, and removes what an earlier import has left.
func beginImport(to journal.Store) error {
	names, err := to.List()
	if err == nil && !slices.Contains(names, importFile) {
		err = journal.WriteFile(to, importFile, &journal.Entry{Metadata: []byte(importFile)})
	}
	for _, name := range names {
		if err == nil && name != importFile {
			err = to.Remove(name)
		}
	}
	return err
}

func copyEntries(to, from journal.Store, name string, size int64) error {
	handle, err := from.Open(name)
	if err != nil {
		return err
	}
	defer handle.Close()
	w := to.Create(name, journal.OnClose)
	var entry journal.Entry
	_, err = journal.Part{Data: handle, End: size}.Walk(0, size, func(_ int64, payload, metadata []byte) error {
		entry.Reset()
		entry.Add(payload)
		entry.Metadata = append(entry.Metadata, metadata...)
		return w.Append(&entry)
	})
	return errors.Join(err, w.Close())
}

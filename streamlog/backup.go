package streamlog

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/journal"
)

// Backup writes the log as of one commit to a tar archive, while writes continue. The archive includes the offloaded
// files, and does not refer to the bucket. A corrupt file is an error.
func (l *Log) Backup(ctx context.Context, to io.Writer) error {
	cut := l.Cut()
	defer cut.Close()
	files, err := cut.Files()
	if err != nil {
		return err
	}
	archive := tar.NewWriter(to)
	now := l.o.Now()
	for _, f := range files {
		if err := archive.WriteHeader(&tar.Header{Name: f.Name, Size: f.Size(), Mode: 0o600, ModTime: now}); err != nil {
			return err
		}
		if err := f.Copy(ctx, archive, 0); err != nil {
			return err
		}
	}
	return archive.Close()
}

// listArchived returns the members of some packs that the state did not have.
func (r *Reader) listArchived(packs []*file, inState map[string]bool) (archived []*file, _ error) {
	for _, pack := range packs {
		d, err := r.readDirectory(pack)
		if err != nil {
			return nil, err
		}
		for _, f := range d.files {
			if !inState[f.Name] {
				archived = append(archived, f)
			}
		}
	}
	return archived, nil
}

// detachEntry ends a backup. It returns the archived files to the state, because they are on the disk after a restore.
func detachEntry(archived []*file) *journal.Entry {
	entry := &journal.Entry{Metadata: (&command{Objects: &objectsChange{Detach: true}}).encode()}
	for files := range slices.Chunk(archived, 1024) {
		c := new(swap)
		for _, f := range files {
			c.Add = append(c.Add, fileInfo{Name: f.Name, Seal: f.Seal, Size: f.Size, MemberOf: f.MemberOf})
		}
		entry.Metadata = append(entry.Metadata, (&command{Swap: c}).encode()...)
	}
	return entry
}

var errNotBackup = errors.New("the data is not a backup of Weir's streams; if it is compressed, decompress it first")

// VerifyBackup checks that an archive is complete, and that its checksums are correct.
func VerifyBackup(from io.Reader) error {
	return readBackup(from, func(_ string, copyTo func(io.Writer) error) error { return copyTo(io.Discard) })
}

// readBackup passes each member of an archive to store, which must call copyTo.
func readBackup(from io.Reader, store func(name string, copyTo func(io.Writer) error) error) error {
	archive := tar.NewReader(from)
	h, err := archive.Next()
	switch {
	case err != nil && !errors.Is(err, tar.ErrHeader) && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF):
		return err
	case err != nil || h.Name != durableFile || h.Size < journal.HeaderSize || h.Size > 1024:
		return errNotBackup
	}
	var first bytes.Buffer
	if err := store(h.Name, func(w io.Writer) error { return journal.Copy(io.MultiWriter(&first, w), archive, 0, h.Size) }); err != nil {
		return fmt.Errorf("%s in the backup: %w", h.Name, err)
	}
	end, ok := parseDurablePosition(first.Bytes()[journal.HeaderSize:])
	if !ok {
		return errNotBackup
	}
	for (durablePosition{h.Name, h.Size}) != end {
		if h, err = archive.Next(); err != nil {
			return fmt.Errorf("the backup is incomplete, and ends before %q: %w", end.extent, err)
		}
		if _, suffix, ok := parseFileName(h.Name); !ok || suffix != extentSuffix && suffix != segmentSuffix && suffix != packSuffix {
			return fmt.Errorf("the backup contains %.100q, which is not a stream file", h.Name)
		}
		if err := store(h.Name, func(w io.Writer) error { return journal.Copy(w, archive, 0, h.Size) }); err != nil {
			return fmt.Errorf("%s in the backup: %w", h.Name, err)
		}
	}
	_, err = io.Copy(io.Discard, from) // the end marker of the archive
	return err
}

// Restore fills the directory of the options, which must be empty or missing, from a backup, and returns the streams in
// it. The directory may be a mount point, so Restore writes in place. If it is interrupted, the log does not open.
func Restore(o Options, from io.Reader) (streams []Stream, err error) {
	o.EnsureDefaults()
	o.Bucket = nil
	o.Store = nil
	l := newLog(o)
	defer l.stop()
	if l.lock, err = l.dir.Lock(); err != nil {
		return nil, err
	}
	var created []string
	defer func() {
		for i := len(created) - 1; i >= 0 && err != nil; i-- { // durableFile must be the last to disappear
			if removeErr := l.dir.Remove(created[i]); removeErr != nil {
				err = errors.Join(err, removeErr)
				break
			}
		}
		err = errors.Join(err, l.closeFiles())
	}()
	names, err := o.FS.List(o.Dir)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(names, func(name string) bool { return name != journal.LockFile && name != "lost+found" }) {
		return nil, fmt.Errorf("%s is not empty; move it away, or restore into another data directory", o.Dir)
	}
	err = readBackup(from, func(name string, copyTo func(io.Writer) error) error {
		handle, err := o.FS.Create(l.path(name), vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		created = append(created, name)
		return errors.Join(copyTo(handle), handle.Sync(), handle.Close(), l.dir.Sync())
	})
	if err != nil {
		return nil, err
	}
	if err := l.recoverFiles(); err != nil {
		return nil, err
	}
	if n := l.Stats().CorruptFiles; n > 0 {
		return nil, fmt.Errorf("%w: the backup lacks %d of its files", ErrCorrupt, n)
	}
	return l.Streams(), nil
}

package streamlog

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/journal"
)

// Backup writes all shards as of one moment to a tar archive, while writes continue. The archive includes the offloaded
// files, and does not refer to the bucket. A corrupt file is an error.
func (l *Log) Backup(ctx context.Context, to io.Writer) error {
	cut, err := l.Cut(ctx)
	for attempt := 1; attempt < CutAttempts && errors.Is(err, ErrCutAbandoned) && retry.Sleep(ctx, CutPause) == nil; attempt++ {
		cut, err = l.Cut(ctx)
	}
	if err != nil {
		return err
	}
	defer cut.Close()
	files, err := cut.Files(ctx)
	if err != nil {
		return err
	}
	archive := tar.NewWriter(to)
	now := l.o.Now()
	for _, f := range files {
		if err := archive.WriteHeader(&tar.Header{Name: f.Name, Size: f.Size, Mode: 0o600, ModTime: now}); err != nil {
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
	return readBackup(from, func(_ Shard, _ string, copyTo func(io.Writer) error) error { return copyTo(io.Discard) })
}

// backupReader passes each member of an archive to store, which must call copyTo.
type backupReader struct {
	archive *tar.Reader
	store   func(shard Shard, name string, copyTo func(io.Writer) error) error
	// latest is the highest shard so far.
	latest Shard
}

func readBackup(from io.Reader, store func(shard Shard, name string, copyTo func(io.Writer) error) error) error {
	r := backupReader{archive: tar.NewReader(from), store: store}
	h, err := r.archive.Next()
	switch {
	case err != nil && !errors.Is(err, tar.ErrHeader) && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF):
		return err
	case err != nil || h.Name != durableFile:
		return errNotBackup
	}
	if err := r.readShard(Root, h); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, from) // the end marker of the archive
	return err
}

// readShard begins with the header of the shard's durableFile. The other shards lie within the root.
func (r *backupReader) readShard(shard Shard, h *tar.Header) error {
	if h.Size < journal.HeaderSize || h.Size > 1024 {
		return errNotBackup
	}
	var first bytes.Buffer
	if err := r.readFile(shard, durableFile, h, &first); err != nil {
		return err
	}
	end, ok := parseDurablePosition(first.Bytes()[journal.HeaderSize:])
	if !ok {
		return errNotBackup
	}
	for {
		h, err := r.archive.Next()
		if err != nil {
			return fmt.Errorf("the backup is incomplete, and ends before %q: %w", end.extent, err)
		}
		owner, name := splitMember(h.Name)
		switch _, suffix, ok := parseFileName(name); {
		case shard == Root && owner > r.latest && name == durableFile:
			r.latest = owner
			err = r.readShard(owner, h)
		case !ok || suffix != extentSuffix && suffix != segmentSuffix && suffix != packSuffix:
			err = fmt.Errorf("the backup contains %.100q, which is not a stream file", h.Name)
		case owner != shard:
			err = fmt.Errorf("the backup is incomplete, and has %.100q among the files of shard %d", h.Name, shard)
		default:
			err = r.readFile(shard, name, h, io.Discard)
		}
		if err != nil || owner == shard && (durablePosition{name, h.Size}) == end {
			return err
		}
	}
}

func (r *backupReader) readFile(shard Shard, name string, h *tar.Header, also io.Writer) error {
	err := r.store(shard, name, func(w io.Writer) error { return journal.Copy(io.MultiWriter(also, w), r.archive, 0, h.Size) })
	if err != nil {
		return fmt.Errorf("%s in the backup: %w", h.Name, err)
	}
	return nil
}

func splitMember(member string) (Shard, string) {
	dir, name, _ := strings.Cut(member, "/")
	if shard, ok := parseShardDir(dir); ok {
		return shard, name
	}
	return Root, member
}

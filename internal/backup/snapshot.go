package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/weirflow/weir/api/backups"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/internal/backup/dbcut"
	"github.com/weirflow/weir/streamlog"
)

// maxTail is the number of the last bytes by which a stream file is recognised.
const maxTail = 4096

// Snapshot is a cluster at one moment. Its files are kept until it is closed.
type Snapshot struct {
	Summary
	// Pause is how long the commits of the databases were held back after those in progress had ended.
	Pause time.Duration

	files   []file
	closers []func()
}

// file is a member and its source.
type file struct {
	member
	copy func(ctx context.Context, to io.Writer, from int64) error
	// stream is nil for other files.
	stream *streamlog.CutFile
}

// Close lets the cluster delete the files.
func (s *Snapshot) Close() {
	for _, release := range slices.Backward(s.closers) {
		release()
	}
	s.closers = nil
}

func (s *Snapshot) onClose(f func()) { s.closers = append(s.closers, f) }

// Write writes an archive without the bytes that its reader has. It can be called once.
func (s *Snapshot) Write(ctx context.Context, to io.Writer, have []backups.File) error {
	known := map[string]backups.File{}
	for _, f := range have {
		known[f.Name] = f
	}
	x := &index{Summary: s.Summary}
	for _, f := range s.files {
		if earlier := known[f.Name]; f.continues(ctx, earlier) {
			f.From = earlier.Size
		}
		x.Bytes += f.Size
		x.Files = append(x.Files, f.member)
	}
	return writeArchive(ctx, to, x, func(i int, to io.Writer) error {
		if x.Files[i].From == x.Files[i].Size && s.files[i].stream == nil {
			return nil
		}
		return s.files[i].copy(ctx, to, x.Files[i].From)
	})
}

// continues reports whether the file begins with an earlier one. A log that has been opened again may have lost its end, and written
// other entries in its place. Those have other append times and checksums, which are in the last bytes of an entry.
func (f *file) continues(ctx context.Context, earlier backups.File) bool {
	switch {
	case earlier.Size <= 0 || earlier.Size > f.Stable:
		return false
	case earlier.Version == f.Version:
		return true
	case f.stream == nil || earlier.TailSize <= 0 || int64(earlier.TailSize) > min(maxTail, earlier.Size):
		return false
	}
	tail := make([]byte, earlier.TailSize)
	err := f.stream.ReadStable(ctx, tail, earlier.Size-int64(len(tail))) // The copy reports an error that persists.
	return err == nil && int64(crc32.Checksum(tail, castagnoli)) == earlier.TailChecksum
}

// Fingerprint identifies a key or other data without revealing it.
func Fingerprint(data []byte) string { return fmt.Sprintf("%.8x", sha256.Sum256(data)) }

// addWhole adds a file that has another version whenever it changes.
func (s *Snapshot) addWhole(name, version string, size int64, write func(context.Context, io.Writer) error) {
	s.files = append(s.files, file{
		member: member{Name: name, Size: size, Stable: size, Version: fmt.Sprint(version, "-", size)},
		copy:   func(ctx context.Context, to io.Writer, _ int64) error { return write(ctx, to) },
	})
}

func (s *Snapshot) addValue(name string, data []byte) {
	s.addWhole(name, Fingerprint(data), int64(len(data)), func(_ context.Context, to io.Writer) error { return writing(data)(to) })
}

// addJob adds the newest files first, because a job that ignores the pin deletes them first.
func (s *Snapshot) addJob(j *capturedJob) {
	for _, key := range slices.Backward(slices.Sorted(maps.Keys(j.Files))) {
		f := j.Files[key]
		s.addWhole(j.dir+key, fmt.Sprintf("%08x", f.CRC), f.Size, func(ctx context.Context, to io.Writer) error {
			err := j.job.CopyFile(ctx, to, f)
			if errors.Is(err, store.ErrNotFound) {
				return fmt.Errorf("%w; take the backup again. If the job's program was built with release 0.3.0 or earlier, it deletes files "+
					"during a backup, so rebuild it or exclude the job", err)
			}
			return err
		})
	}
	for _, key := range slices.Sorted(maps.Keys(j.Values)) {
		s.addValue(j.dir+key, j.Values[key])
	}
}

func (s *Snapshot) addDatabaseFile(st store.Storage, f dbcut.File) {
	s.files = append(s.files, file{
		member: member{Name: databasesDir + f.Key, Size: f.Size, Stable: f.Size, Version: f.Version},
		copy: func(ctx context.Context, to io.Writer, from int64) error {
			r, err := st.Get(ctx, f.Key)
			if errors.Is(err, store.ErrNotFound) {
				return fmt.Errorf("%w; the SQL server may have been restarted, so take the backup again", err)
			} else if err != nil {
				return err
			}
			if _, err = io.CopyN(io.Discard, r, from); err == nil {
				_, err = io.CopyN(to, r, f.Size-from)
			}
			return errors.Join(err, r.Close())
		},
	})
}

func (s *Snapshot) addStreams(ctx context.Context, cut *streamlog.Cut) error {
	files, err := cut.Files(ctx)
	for _, f := range files {
		m := member{Name: streamsDir + f.Name, Size: f.Size, Stable: f.Stable, Version: f.Version}
		s.files = append(s.files, file{member: m, copy: f.Copy, stream: f})
	}
	return err
}

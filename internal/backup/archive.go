package backup

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
)

const (
	format = 1

	// The first and the last member of an archive.
	indexName     = "BACKUP"
	checksumsName = "CHECKSUMS"

	registryName = "registry.json"
	programsDir  = "programs/"
	databasesDir = "database-storage/"
	jobsDir      = "job-storage/"
	streamsDir   = "streams/"

	maxIndex   = 512 << 20
	bufferSize = 256 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Summary describes a backup. That of a backup of only the streams has the format 0.
type Summary struct {
	Format  int       `json:"format"`
	Time    time.Time `json:"time"`
	Release string    `json:"release,omitempty"`
	// Servers has the ids of the servers. They identify the cluster, because each data directory has a new one.
	Servers []string `json:"servers,omitempty"`
	// Log is the id of the stream storage, or "" if the cluster has none.
	Log       string   `json:"log,omitempty"`
	Streams   int      `json:"streams"`
	Databases []string `json:"databases,omitempty"`
	// DatabaseStorage is the original location of the databases, or "" if the cluster has no SQL server.
	DatabaseStorage string   `json:"database_storage,omitempty"`
	Jobs            int      `json:"jobs"`
	Schedules       int      `json:"schedules"`
	ExcludedJobs    []string `json:"excluded_jobs,omitempty"`
	Needs           Needs    `json:"needs"`
	Bytes           int64    `json:"bytes"`
	// Number and NewBytes are set in a repository.
	Number   uint64 `json:"number,omitempty"`
	NewBytes int64  `json:"new_bytes,omitempty"`
}

// Needs is what a restored cluster needs besides the backup.
type Needs struct {
	// DatabaseKey is the [Fingerprint] of the key, if the databases may have secrets.
	DatabaseKey string `json:"database_key,omitempty"`
	// Secrets are files in secrets_dir.
	Secrets []string `json:"secrets,omitempty"`
	Tokens  bool     `json:"tokens,omitempty"`
	// Savepoints are those from which jobs have yet to start.
	Savepoints []string `json:"savepoints,omitempty"`
}

// member describes a file of a backup.
type member struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
	// A later backup that has the same Version of the file has the same first Stable bytes.
	Version string `json:"version,omitempty"`
	Stable  int64  `json:"stable,omitempty"`
	// From is the number of bytes that the archive omits.
	From int64 `json:"from,omitempty"`
}

type index struct {
	Summary
	Files []member `json:"files"`
}

// Progress receives the bytes that have been copied, and their expected total or 0.
type Progress func(done, total int64)

// meter reports the bytes that are written to it.
type meter struct {
	report      Progress // may be nil
	done, total int64
}

func (m *meter) Write(p []byte) (int, error) {
	m.add(int64(len(p)))
	return len(p), nil
}

func (m *meter) add(n int64) {
	m.done += n
	if m.report != nil {
		m.report(m.done, m.total)
	}
}

func newMeter(report Progress, files []member) *meter {
	m := &meter{report: report}
	for _, f := range files {
		m.total += f.Size - f.From
	}
	return m
}

// writeArchive calls copyFile with the position of each file in the index.
func writeArchive(ctx context.Context, to io.Writer, x *index, copyFile func(i int, to io.Writer) error) error {
	buffered := bufio.NewWriterSize(to, bufferSize)
	archive := tar.NewWriter(buffered)
	var checksums []byte
	add := func(name string, size int64, write func(io.Writer) error) error {
		sum := crc32.New(castagnoli)
		err := context.Cause(ctx)
		if err == nil {
			err = archive.WriteHeader(&tar.Header{Name: name, Size: size, Mode: 0o600, ModTime: x.Time})
		}
		if err == nil {
			err = write(io.MultiWriter(archive, sum))
		}
		if err == nil {
			err = archive.Flush()
		}
		if err != nil {
			return fmt.Errorf("copying %s: %w", name, err)
		}
		checksums = sum.Sum(checksums)
		return nil
	}
	encoded, err := json.Marshal(x)
	if err == nil {
		err = add(indexName, int64(len(encoded)), writing(encoded))
	}
	for i := 0; i < len(x.Files) && err == nil; i++ {
		err = add(x.Files[i].Name, x.Files[i].Size-x.Files[i].From, func(w io.Writer) error { return copyFile(i, w) })
	}
	if err == nil {
		err = add(checksumsName, int64(len(checksums)), writing(checksums))
	}
	if err != nil {
		return err
	}
	return errors.Join(archive.Close(), buffered.Flush())
}

func writing(data []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	}
}

// ErrDamaged is wrapped by the error for a backup that is incomplete or corrupt.
var ErrDamaged = errors.New("the backup is damaged")

var errNotBackup = errors.New("the data is not a backup of Weir; if it is compressed, decompress it first")

// archiveReader reads the files of an archive in order.
type archiveReader struct {
	index
	from      io.Reader
	tar       *tar.Reader
	checksums []byte
}

// startsWith reports whether the first member of an archive has a name.
func startsWith(from *bufio.Reader, name string) (bool, error) {
	start, err := from.Peek(len(name) + 1)
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	return string(start) == name+"\x00", err
}

// IsClusterArchive reports whether some data begins as the backup of a whole cluster. It consumes nothing.
func IsClusterArchive(from *bufio.Reader) (bool, error) { return startsWith(from, indexName) }

func openArchive(r io.Reader) (*archiveReader, error) {
	from := bufio.NewReaderSize(r, bufferSize)
	if ok, err := startsWith(from, indexName); err != nil {
		return nil, err
	} else if !ok {
		return nil, errNotBackup
	}
	a := &archiveReader{from: from, tar: tar.NewReader(from)}
	encoded, err := a.readSmall(indexName)
	if err != nil {
		return nil, err
	}
	a.checksums = binary.BigEndian.AppendUint32(nil, crc32.Checksum(encoded, castagnoli))
	if err := json.Unmarshal(encoded, &a.index); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrDamaged, indexName, err)
	}
	for _, f := range a.Files {
		if store.CheckKey(f.Name) != nil || f.From < 0 || f.From > f.Stable || f.Stable > f.Size {
			return nil, fmt.Errorf("%w: it lists the invalid file %.200q", ErrDamaged, f.Name)
		}
	}
	return a, a.checkFormat()
}

func (s *Summary) checkFormat() error {
	if s.Format != format {
		return fmt.Errorf("the backup has format %d, and this release reads format %d; use release %s of weir or a later one", s.Format, format, s.Release)
	}
	return nil
}

func (a *archiveReader) next(name string) (size int64, _ error) {
	h, err := a.tar.Next()
	if err != nil {
		return 0, truncated(name, err)
	} else if h.Name != name {
		return 0, fmt.Errorf("%w: it has %.200q in place of %s", ErrDamaged, h.Name, name)
	}
	return h.Size, nil
}

func truncated(name string, err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF || errors.Is(err, tar.ErrHeader) { //nolint:errorlint // a wrapped one is about a connection
		return fmt.Errorf("%w: it breaks off at %s", ErrDamaged, name)
	}
	return err
}

func (a *archiveReader) readSmall(name string) ([]byte, error) {
	if _, err := a.next(name); err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(a.tar, maxIndex))
	return data, truncated(name, err)
}

// each passes the files to read, which must consume them. Their contents are verified only when it returns nil.
func (a *archiveReader) each(report Progress, read func(member, io.Reader) error) error {
	progress := newMeter(report, a.Files)
	for _, f := range a.Files {
		size, err := a.next(f.Name)
		if err != nil {
			return err
		} else if size != f.Size-f.From {
			return fmt.Errorf("%w: %s has %d bytes instead of %d", ErrDamaged, f.Name, size, f.Size-f.From)
		}
		sum := crc32.New(castagnoli)
		if err := read(f, io.TeeReader(a.tar, io.MultiWriter(sum, progress))); err != nil {
			return truncated(f.Name, err)
		}
		a.checksums = sum.Sum(a.checksums)
	}
	stored, err := a.readSmall(checksumsName)
	if err != nil {
		return err
	}
	for i, f := range append([]member{{Name: indexName}}, a.Files...) {
		if len(stored) != len(a.checksums) || !bytes.Equal(stored[4*i:][:4], a.checksums[4*i:][:4]) {
			return fmt.Errorf("%w: the checksum of %s is wrong", ErrDamaged, f.Name)
		}
	}
	_, err = io.Copy(io.Discard, a.from) // the end marker of the archive
	return err
}

// Pipe runs a writer and its reader, and returns the error of the one that has failed first.
func Pipe(write func(io.Writer) error, read func(io.Reader) error) error {
	r, w := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := write(w)
		w.CloseWithError(err)
		written <- err
	}()
	err := read(r)
	r.CloseWithError(nil)
	if failed := <-written; failed != nil && (err == nil || !errors.Is(failed, io.ErrClosedPipe)) {
		return failed
	}
	return err
}

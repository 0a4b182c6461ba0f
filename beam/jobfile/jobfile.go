package jobfile

import (
	"archive/zip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/beam/artifact"
	"github.com/weirflow/weir/beam/jobservice"
)

// Magic is the first line of a job file, including the newline.
const Magic = api.DocumentMagic + "beam\n"

// The names of the zip entries.
const (
	headerName   = "job.json"
	pipelineName = "pipeline.pb"
	optionsName  = "options.pb"
	artifactsDir = "artifacts/"
)

// maxPart limits the size of an entry that is read into memory. The entries come from a client's message, which is no
// larger.
const maxPart = 1 << 30

// header is the job's metadata.
type header struct {
	Form        int       `json:"form"`
	ID          string    `json:"id"`
	Name        string    `json:"name"`
	Preparation string    `json:"preparation,omitempty"`
	Created     time.Time `json:"created"`
}

// formatVersion is the version that is written, and the latest that can be read.
const formatVersion = 1

// Write writes the job file for r. It reads the artifacts from blobs under the record's staging token.
func Write(ctx context.Context, w io.Writer, r *jobservice.Record, files []artifact.Hash, blobs artifact.Blobs) error {
	if _, err := io.WriteString(w, Magic); err != nil {
		return fmt.Errorf("jobfile: %w", err)
	}
	z := zip.NewWriter(w)
	z.SetOffset(int64(len(Magic)))
	// Entries are not compressed: they are hashed, sent and read in place, and most artifacts are compressed already.
	part := func(name string) (io.Writer, error) {
		return z.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Store, Modified: r.Created.UTC()})
	}
	encoded, err := json.Marshal(header{Form: formatVersion, ID: r.ID, Name: r.Name, Preparation: r.Preparation, Created: r.Created.UTC()})
	if err != nil {
		return fmt.Errorf("jobfile: %w", err)
	}
	for _, p := range []struct {
		name string
		data []byte
	}{{headerName, encoded}, {pipelineName, r.Pipeline}, {optionsName, r.Options}} {
		to, err := part(p.name)
		if err == nil {
			_, err = to.Write(p.data)
		}
		if err != nil {
			return fmt.Errorf("jobfile: write %s: %w", p.name, err)
		}
	}
	for _, h := range files {
		err := func() (err error) {
			from, err := blobs.Open(ctx, r.Token, h)
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, from.Close()) }()
			to, err := part(artifactsDir + h.String())
			if err != nil {
				return err
			}
			_, err = io.Copy(to, from)
			return err
		}()
		if err != nil {
			return fmt.Errorf("jobfile: artifact %s: %w", h, err)
		}
	}
	if err := z.Close(); err != nil {
		return fmt.Errorf("jobfile: %w", err)
	}
	return nil
}

// File is an open job file. It implements [artifact.Blobs], read-only.
type File struct {
	// Record is the job's record as submitted. Its token selects the artifacts in this file.
	Record jobservice.Record
	zip    *zip.Reader
}

// token is the placeholder staging token of a job file's artifacts.
const token = "00000000000000000000000000000000"

// Is reports whether a file is a job file, by its first bytes.
func Is(r io.ReaderAt) bool {
	b := make([]byte, len(Magic))
	n, err := r.ReadAt(b, 0)
	return n == len(b) && (err == nil || errors.Is(err, io.EOF)) && string(b) == Magic
}

// Read opens a job file of the given size. r must stay open while artifacts are read.
func Read(r io.ReaderAt, size int64) (*File, error) {
	if !Is(r) {
		return nil, errors.New("jobfile: the file does not have a job file header")
	}
	z, err := zip.NewReader(r, size)
	if err != nil {
		return nil, fmt.Errorf("jobfile: %w", err)
	}
	p := &File{zip: z}
	encoded, err := p.part(headerName)
	if err != nil {
		return nil, err
	}
	var a header
	if err := json.Unmarshal(encoded, &a); err != nil {
		return nil, fmt.Errorf("jobfile: %s: %w", headerName, err)
	}
	if a.Form < 1 || a.Form > formatVersion {
		return nil, fmt.Errorf("jobfile: it has format version %d, and this release reads up to %d: run it with the release that created it", a.Form, formatVersion)
	}
	p.Record = jobservice.Record{ID: a.ID, Name: a.Name, Preparation: a.Preparation, Created: a.Created, Token: token}
	if p.Record.Pipeline, err = p.part(pipelineName); err != nil {
		return nil, err
	}
	p.Record.Options, err = p.part(optionsName)
	return p, err
}

// part reads a whole zip entry.
func (p *File) part(name string) ([]byte, error) {
	f, err := p.zip.Open(name)
	if err != nil {
		return nil, fmt.Errorf("jobfile: open %s: %w", name, err)
	}
	b, err := io.ReadAll(io.LimitReader(f, maxPart+1))
	if err == nil && len(b) > maxPart {
		err = fmt.Errorf("it exceeds the limit of %d bytes", maxPart)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, fmt.Errorf("jobfile: read %s: %w", name, err)
	}
	return b, nil
}

// Open opens an artifact. Its bytes are checked as they are read.
func (p *File) Open(_ context.Context, job string, h artifact.Hash) (io.ReadCloser, error) {
	if job != token {
		return nil, fmt.Errorf("jobfile: it has no artifacts of %.80q: %w", job, fs.ErrNotExist)
	}
	f, err := p.zip.Open(artifactsDir + h.String())
	if err != nil {
		return nil, fmt.Errorf("jobfile: artifact %s: %w", h, err)
	}
	return f, nil
}

// errReadOnly is returned for an attempt to modify a job file.
var errReadOnly = errors.New("jobfile: it is read-only")

// Create fails: artifacts are not staged where a job runs.
func (p *File) Create(context.Context, string) (artifact.Blob, error) { return nil, errReadOnly }

// Remove does nothing, because the agent owns the file.
func (p *File) Remove(context.Context, string) error { return nil }

var _ artifact.Blobs = (*File)(nil)

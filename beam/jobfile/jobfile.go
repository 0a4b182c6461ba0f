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

// Magic is the first line of a job file, and ends with the end of the line.
const Magic = api.DocumentMagic + "beam\n"

// The names of a job file's parts.
const (
	aboutName    = "job.json"
	pipelineName = "pipeline.pb"
	optionsName  = "options.pb"
	artifactsDir = "artifacts/"
)

// maxPart is how many bytes a part may have that is read as a whole. A client's message, which the
// parts come from, is no larger.
const maxPart = 1 << 30

// header is what a job file says of its job.
type header struct {
	Form        int       `json:"form"`
	ID          string    `json:"id"`
	Name        string    `json:"name"`
	Preparation string    `json:"preparation,omitempty"`
	Created     time.Time `json:"created"`
}

// form is the one that is written, and the newest that is read.
const form = 1

// Write writes the job file of a job whose artifacts are in blobs, under the record's token.
func Write(ctx context.Context, w io.Writer, r *jobservice.Record, files []artifact.Hash, blobs artifact.Blobs) error {
	if _, err := io.WriteString(w, Magic); err != nil {
		return fmt.Errorf("jobfile: %w", err)
	}
	z := zip.NewWriter(w)
	z.SetOffset(int64(len(Magic)))
	// Bytes are hashed, sent and read in place; what could be compressed mostly is.
	part := func(name string) (io.Writer, error) {
		return z.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Store, Modified: r.Created.UTC()})
	}
	said, err := json.Marshal(header{Form: form, ID: r.ID, Name: r.Name, Preparation: r.Preparation, Created: r.Created.UTC()})
	if err != nil {
		return fmt.Errorf("jobfile: %w", err)
	}
	for _, p := range []struct {
		name string
		data []byte
	}{{aboutName, said}, {pipelineName, r.Pipeline}, {optionsName, r.Options}} {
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

// File is one that is read.
type File struct {
	// Record is the job's as it was submitted. Its token names its artifacts here.
	Record jobservice.Record
	zip    *zip.Reader
}

// token stands for the one session that a job file has the artifacts of.
const token = "00000000000000000000000000000000"

// Is reports whether a file is a job file, by its first bytes.
func Is(r io.ReaderAt) bool {
	b := make([]byte, len(Magic))
	n, err := r.ReadAt(b, 0)
	return n == len(b) && (err == nil || errors.Is(err, io.EOF)) && string(b) == Magic
}

// Read reads a job file of so many bytes. The reader is needed for as long as its artifacts are.
func Read(r io.ReaderAt, size int64) (*File, error) {
	if !Is(r) {
		return nil, errors.New("jobfile: the file does not have a job file header")
	}
	z, err := zip.NewReader(r, size)
	if err != nil {
		return nil, fmt.Errorf("jobfile: %w", err)
	}
	p := &File{zip: z}
	said, err := p.part(aboutName)
	if err != nil {
		return nil, err
	}
	var a header
	if err := json.Unmarshal(said, &a); err != nil {
		return nil, fmt.Errorf("jobfile: %s: %w", aboutName, err)
	}
	if a.Form < 1 || a.Form > form {
		return nil, fmt.Errorf("jobfile: it has format version %d, and this release reads up to %d: run it with the release that created it", a.Form, form)
	}
	p.Record = jobservice.Record{ID: a.ID, Name: a.Name, Preparation: a.Preparation, Created: a.Created, Token: token}
	if p.Record.Pipeline, err = p.part(pipelineName); err != nil {
		return nil, err
	}
	p.Record.Options, err = p.part(optionsName)
	return p, err
}

// part reads one as a whole.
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

// errFixed is for what would change a job file.
var errFixed = errors.New("jobfile: it is read-only")

// Create refuses: nothing is staged where a job runs.
func (p *File) Create(context.Context, string) (artifact.Blob, error) { return nil, errFixed }

// Remove does nothing: the file is the agent's.
func (p *File) Remove(context.Context, string) error { return nil }

var _ artifact.Blobs = (*File)(nil)

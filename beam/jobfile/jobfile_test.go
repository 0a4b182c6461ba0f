package jobfile

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"flag"
	"io"
	"io/fs"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/weirflow/weir/beam/artifact"
	"github.com/weirflow/weir/beam/jobservice"
)

var rewrite = flag.Bool("rewrite", false, "write testdata anew")

const session = "0123456789abcdef0123456789abcdef"

// stage puts bytes among the artifacts of the session.
func stage(t *testing.T, d *artifact.Dir, text string) artifact.Hash {
	t.Helper()
	h := artifact.Hash(sha256.Sum256([]byte(text)))
	b, err := d.Create(t.Context(), session)
	if err == nil {
		_, err = b.Write([]byte(text))
	}
	if err == nil {
		err = b.Commit(h)
	}
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func write(t *testing.T) (data []byte, r *jobservice.Record, files []artifact.Hash) {
	t.Helper()
	d, err := artifact.OpenDir(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	files = []artifact.Hash{stage(t, d, "a worker"), stage(t, d, strings.Repeat("x", 1000))}
	r = &jobservice.Record{ID: "words-1", Name: "words", Preparation: "p", Created: time.Unix(1000, 5000).UTC(), Token: session,
		Pipeline: []byte("the pipeline"), Options: []byte("the options")}
	var b bytes.Buffer
	if err := Write(t.Context(), &b, r, files, d); err != nil {
		t.Fatal(err)
	}
	return b.Bytes(), r, files
}

func TestRoundTrip(t *testing.T) {
	data, r, files := write(t)
	if !Is(bytes.NewReader(data)) || Is(bytes.NewReader(data[1:])) || Is(strings.NewReader("#!")) {
		t.Error("a job file is not known by its begin")
	}
	p, err := Read(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	want := *r
	want.Token = p.Record.Token
	if diff := cmp.Diff(want, p.Record); diff != "" {
		t.Error(diff)
	}
	for i, text := range []string{"a worker", strings.Repeat("x", 1000)} {
		f, err := p.Open(t.Context(), p.Record.Token, files[i])
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(f); err != nil || string(got) != text {
			t.Errorf("artifact %d has %d bytes, %v", i, len(got), err)
		}
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	}
	for _, of := range []string{session, p.Record.Token} {
		if _, err := p.Open(t.Context(), of, artifact.Hash{}); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("an artifact that there is not: %v", err)
		}
	}
}

// A job file is what it was: a cluster has some of older releases.
func TestForm(t *testing.T) {
	data, r, _ := write(t)
	const golden = "testdata/form-1.jobfile"
	if *rewrite {
		if err := os.WriteFile(golden, data, 0o666); err != nil {
			t.Fatal(err)
		}
	}
	old, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	p, err := Read(bytes.NewReader(old), int64(len(old)))
	if err != nil {
		t.Fatal(err)
	}
	if p.Record.ID != r.ID || string(p.Record.Pipeline) != string(r.Pipeline) || !p.Record.Created.Equal(r.Created) || !bytes.Equal(old, data) {
		t.Errorf("it has %+v; %d bytes are now %d", p.Record, len(old), len(data))
	}
}

// Whatever bytes come, they are read or refused.
func FuzzRead(f *testing.F) {
	f.Add([]byte(Magic))
	f.Add([]byte(Magic + "PK\x05\x06" + strings.Repeat("\x00", 18)))
	f.Fuzz(func(_ *testing.T, data []byte) {
		_, _ = Read(bytes.NewReader(data), int64(len(data)))
	})
}

func TestRefused(t *testing.T) {
	data, _, _ := write(t)
	newer := bytes.Replace(data, []byte(`{"form":1`), []byte(`{"form":9`), 1)
	for want, bad := range map[string][]byte{
		"does not have a job file header": []byte("PK"), "zip": data[:len(data)/2], "checksum": newer, "job.json": append([]byte(Magic), "PK\x05\x06"+strings.Repeat("\x00", 18)...),
	} {
		if _, err := Read(bytes.NewReader(bad), int64(len(bad))); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %s: %v", want, err)
		}
	}
	d, err := artifact.OpenDir(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := Write(t.Context(), io.Discard, &jobservice.Record{Token: session}, []artifact.Hash{{1}}, d); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an artifact that was not staged: %v", err)
	}
}

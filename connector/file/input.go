package file

import (
	"compress/bzip2"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/weirflow/weir/flow"
)

// ErrVanished is wrapped by the error for a file that was deleted before it was read.
var ErrVanished = errors.New("file vanished")

// ErrChanged is wrapped by the error for a file that was modified after it was discovered and before it was read to the
// end.
var ErrChanged = errors.New("file changed")

// errCorrupt marks what is wrong inside a file, as opposed to the disk that it is
// on. The rest of the file cannot be read then, and the source fails: for the bad-record policy that would be one record.
var errCorrupt = errors.New("corrupt")

// errCutOff marks a packed file that ends too early, as the log of a process that was killed. All that is there has been
// read, so it counts as one bad record, the last one.
var errCutOff = errors.New("truncated")

// maxWindow bounds the memory of one zstd decoder.
const maxWindow = 128 << 20

// codec is how a file is compressed as a whole.
type codec uint8

const (
	plain codec = iota
	gzipped
	zstded
	bzipped
	converted // see converter
)

func (c codec) String() string { return [...]string{"plain", "gzip", "zstd", "bzip2", "converted"}[c] }

// codecIn tells a file's codec by its first bytes, and only by them: a .gz that is
// plain text is read as plain text, as gzip -dcf does. A name that promises what
// the bytes do not keep is the writer's slip, the bytes are what is there.
func codecIn(head []byte) codec {
	switch s := string(head[:min(len(head), 10)]); {
	case strings.HasPrefix(s, "\x1f\x8b"):
		return gzipped
	case strings.HasPrefix(s, "\x28\xb5\x2f\xfd"):
		return zstded
	// A skippable frame may come first: 0x184D2A50 to 5F, little endian.
	case len(s) >= 4 && s[0]&0xf0 == 0x50 && s[1:4] == "\x2a\x4d\x18":
		return zstded
	// Behind the size of the blocks comes the first one's mark, or that of the end.
	case len(s) == 10 && s[:3] == "BZh" && (s[4:] == "\x31\x41\x59\x26\x53\x59" || s[4:] == "\x17\x72\x45\x38\x50\x90"):
		return bzipped
	}
	return plain
}

// input is a split's file, open and known to be the one that was found.
type input struct {
	inFile
	path    string
	size    int64
	modTime int64
	sample  uint64
	fresh   bool  // nothing was read of the file before
	trusted bool  // it is the same if it has the same size
	named   bool  // a table's metadata references it
	read    int64 // bytes read from the file so far

	// follows says that the file grows. It is read as if it ended at end.
	follows bool
	at, end int64
}

// openInput opens d's file.
func openInput(fsys fileSystem, d *splitData) (*input, error) {
	f, err := openVersion(fsys, d)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil, external(false, fmt.Errorf("%w: %s was listed in its directory but no longer exists, and %d of its bytes were not read; keep files in place until the job has read them",
				ErrVanished, d.Path, d.Size-d.At.Read))
		}
		return nil, external(true, fmt.Errorf("opening %s to read it: %w", d.Path, err))
	}
	in := &input{inFile: f, path: d.Path, size: d.Size, modTime: d.ModTime, sample: d.Sample, follows: d.follows, end: d.Size,
		fresh: d.whole() && !d.At.Started && d.Sample == 0, trusted: d.trusted || d.Named, named: d.Named}
	err = in.check(d.At.Offset)
	if err == nil && in.sample == 0 && !in.follows && d.Version == "" && !d.Named {
		in.sample, err = in.sum()
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	in.fresh = false
	d.Sample = in.sample
	return in, nil
}

// Read counts.
func (in *input) Read(p []byte) (int, error) {
	if in.follows {
		if p = p[:max(0, min(int64(len(p)), in.end-in.at))]; len(p) == 0 {
			return 0, io.EOF
		}
	}
	n, err := in.inFile.Read(p)
	in.read += int64(n)
	in.at += int64(n)
	if err != nil && err != io.EOF { //nolint:errorlint // io.Reader's contract
		err = external(true, fmt.Errorf("reading %s: %w", in.path, err))
	}
	return n, err
}

// Seek notes where reading goes on.
func (in *input) Seek(offset int64, whence int) (int64, error) {
	at, err := in.inFile.Seek(offset, whence)
	in.at = at
	return at, err
}

// ReadAt counts too.
func (in *input) ReadAt(p []byte, off int64) (int, error) {
	n, err := in.inFile.ReadAt(p, off)
	in.read += int64(n)
	if err != nil && err != io.EOF { //nolint:errorlint // io.ReaderAt's contract
		err = external(true, fmt.Errorf("reading %s at byte %d: %w", in.path, off, err))
	}
	return n, err
}

// check compares the file with what was found. offset is how far it was read.
func (in *input) check(offset int64) error {
	if in.follows {
		return nil
	}
	info, err := in.Stat()
	if err != nil {
		return external(true, fmt.Errorf("reading the metadata of %s: %w", in.path, err))
	}
	what := "grew"
	switch written := info.ModTime().UnixNano(); {
	case in.named && info.Size() != in.size:
		return resizedDataFile(in.path, in.size, info.Size())
	case info.Size() < in.size:
		what = "shrank"
	case info.Size() > in.size:
	case written == in.modTime, in.fresh, in.trusted:
		return nil
	default:
		// It was written again, or copied to where it was, as from a backup.
		same := in.sample == 0 && coarse(written, in.modTime)
		if in.sample != 0 {
			sum, err := in.sum()
			if err != nil {
				return err
			}
			same = sum == in.sample
		}
		if same {
			in.modTime = written
			return nil
		}
		return external(false, flow.CodeSourceChanged.Wrap(fmt.Errorf("%w: %s was overwritten with the same size while it was being "+
			"read (byte %d)", ErrChanged, in.path, offset),
			flow.StartFresh.Remedy().Prefix("if its contents are unchanged, set %s to continue reading, otherwise ", ignoreChangedOption)))
	}
	return external(false, fmt.Errorf("%w: %s %s while it was being read (byte %d): it had %d bytes when it was discovered and now has %d; write each file under a name that begins with '.' or '_' or ends in .tmp, and rename it when it is complete",
		ErrChanged, in.path, what, offset, in.size, info.Size()))
}

func (in *input) sum() (uint64, error) {
	sum, err := sampleOf(in.inFile, in.size)
	if err != nil {
		err = external(true, fmt.Errorf("reading the metadata of %s: %w", in.path, err))
	}
	return sum, err
}

// external makes a failure of something outside the engine and the program.
func external(retry bool, err error) error {
	if f, ok := errors.AsType[*flow.Failure](err); ok {
		retry = retry && f.Retryable
	}
	return &flow.Failure{Domain: flow.DomainExternal, Retryable: retry, Cause: err}
}

// decompress puts a decoder over in, which stands at its beginning. What it
// returns is closed before the file is.
func decompress(in *input, c codec) (io.ReadCloser, error) {
	switch c {
	case gzipped:
		z, err := gzip.NewReader(in)
		if err != nil {
			return nil, corrupt(c, err)
		}
		return &unpacker{r: z, close: func() { _ = z.Close() }, codec: c}, nil
	case zstded:
		z, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
		if err != nil {
			return nil, corrupt(c, err)
		}
		return &unpacker{r: z, close: z.Close, codec: c}, nil
	case bzipped:
		return &unpacker{r: bzip2.NewReader(in), close: func() {}, codec: c}, nil
	}
	return io.NopCloser(in), nil
}

// unpacker marks the decoder's errors as the file's fault, unless the file could
// not be read.
type unpacker struct {
	r     io.Reader
	close func() // repeats what Read said
	codec codec
}

func (u *unpacker) Close() error { u.close(); return nil }

func (u *unpacker) Read(p []byte) (int, error) {
	n, err := u.r.Read(p)
	if err != nil && err != io.EOF { //nolint:errorlint // io.Reader's contract
		err = corrupt(u.codec, err)
	}
	return n, err
}

func corrupt(c codec, err error) error {
	var f *flow.Failure
	switch {
	case errors.As(err, &f):
		return err
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF):
		return fmt.Errorf("%w: the %s stream ends unexpectedly; was the file copied completely?", errCutOff, c)
	}
	return fmt.Errorf("%w: the %s stream is corrupt: %w", errCorrupt, c, err)
}

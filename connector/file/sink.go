package file

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Codec is the compression codec of a sink's files.
type Codec uint8

const (
	// None writes uncompressed text files, Avro with the null codec, and Parquet with snappy.
	None Codec = iota
	// Gzip writes text files with the suffix .gz, Avro with deflate.
	Gzip
	// Zstd writes text files with the suffix .zst, Avro with zstandard.
	Zstd
)

// SinkOption is an option that applies to all sinks.
type SinkOption func(*sinkSettings)

func (o SinkOption) csvSink(s *sinkSettings) { o(s) }

// CSVSinkOption is an option of [CSVSink].
type CSVSinkOption interface{ csvSink(*sinkSettings) }

func (o CommaOption) csvSink(s *sinkSettings) { s.comma = byte(o) }

// NoHeaderOption is an option of [CSVSink].
type NoHeaderOption struct{}

func (NoHeaderOption) csvSink(s *sinkSettings) { s.noHeader = true }

// NoHeader omits the header row.
func NoHeader() NoHeaderOption { return NoHeaderOption{} }

const defaultPrefix = "part"

type sinkSettings struct {
	rollSize  int64         // bytes, default 128 MB
	rollEvery time.Duration // default: never before the epoch's end
	codec     Codec
	prefix    string // default defaultPrefix
	maxOpen   int    // default 64
	comma     byte
	noHeader  bool
	keepOpen  bool
	exists    Existing
	sql       bool       // the sink is that of a table definition, whose partitions are percent-encoded already
	verbatim  bool       // partitions are directories as they are
	ids       *columnIDs // nil: all columns are written, without an id
	nested    *nestedIDs // nil: RowSink writes nested values as strings

	fs  fileSystem // default: the operating system's
	url string     // of a bucket, which is opened when the job runs

	testing struct {
		rowGroup int64  // bytes, default 16 MB
		machine  string // default: this one
	}
}

// RollSize sets the size in bytes at which the sink rolls over to a new file. The default is 128 MB. Files also roll at
// every checkpoint.
func RollSize(bytes int64) SinkOption {
	return func(s *sinkSettings) { s.rollSize = orInvalid(bytes) }
}

// RollEvery rolls a file when it has been open for d. Without this option a file stays open until it reaches the roll
// size or until the next checkpoint.
func RollEvery(d time.Duration) SinkOption {
	return func(s *sinkSettings) {
		s.rollEvery = d
		if d == 0 {
			s.rollEvery = -1
		}
	}
}

// KeepOpen keeps a file open across checkpoints, until it reaches the roll size or has been open for d. This produces
// fewer and larger files, and delays results by up to d. No results are lost in a failure: when the job resumes, the
// contents of an open file as of the last checkpoint are published as a file. KeepOpen replaces [RollEvery]. It is not
// supported for Parquet, whose files can be read only when they are finished.
func KeepOpen(d time.Duration) SinkOption {
	return func(s *sinkSettings) {
		RollEvery(d)(s)
		s.keepOpen = true
	}
}

// Prefix sets the prefix of file names. The default is "part".
func Prefix(prefix string) SinkOption { return func(s *sinkSettings) { s.prefix = prefix } }

// Compression sets the compression codec. The default is [None].
func Compression(c Codec) SinkOption { return func(s *sinkSettings) { s.codec = c } }

// MaxOpen limits the number of files that a subtask keeps open when records go to many partitions. When the limit is
// exceeded, the least recently used file is finished. The default is 64.
func MaxOpen(n int) SinkOption {
	return func(s *sinkSettings) { s.maxOpen = int(orInvalid(int64(n))) }
}

func (s *sinkSettings) ensureDefaults() {
	if s.rollSize == 0 {
		s.rollSize = 128 << 20
	}
	if s.prefix == "" {
		s.prefix = defaultPrefix
	}
	if s.maxOpen == 0 {
		s.maxOpen = 64
	}
	if s.comma == 0 {
		s.comma = ','
	}
	if s.fs == nil {
		s.fs = osFS{}
	}
	if s.testing.rowGroup == 0 {
		s.testing.rowGroup = 16 << 20
	}
}

func (s *sinkSettings) validate(dir string) error {
	switch {
	case dir == "":
		return errors.New("file: a sink requires the path of an output directory, but the path is empty")
	case s.rollSize < 0:
		return fmt.Errorf("file: RollSize is %d; it must be more than 0", s.rollSize)
	case s.rollEvery < 0:
		return fmt.Errorf("file: RollEvery is %v; it must be more than 0", s.rollEvery)
	case s.maxOpen < 0:
		return fmt.Errorf("file: MaxOpen is %d; it must be more than 0", s.maxOpen)
	case s.exists > Refuse:
		return fmt.Errorf("file: IfExists is %d; it must be Append, Replace or Refuse", s.exists)
	case s.codec > Zstd:
		return fmt.Errorf("file: Compression is %d; it must be None, Gzip or Zstd", s.codec)
	case unfinished(s.prefix) || strings.ContainsAny(s.prefix, `/\`) || len(s.prefix) > 100:
		return fmt.Errorf("file: Prefix is %q; it must not begin with '.' or '_', which hide files from readers, contain a slash, or be longer than 100 bytes", s.prefix)
	case s.comma == '"' || s.comma == '\n' || s.comma == '\r':
		return fmt.Errorf("file: Comma is %q, which is a line ending or the quote character and cannot be the delimiter", s.comma)
	}
	return nil
}

// Sink writes records to files in a directory, which it creates if necessary.
//
// The directory may be in a bucket: s3://bucket/folder. The package documentation lists the supported schemes.
//
// The final name of a file is
//
//	<directory>/<partition>/<prefix>-<sink>-<subtask>-<checkpoint>-<number><suffix>
//
// where sink is a hash of the job id and the operator id, so that two jobs, or two sinks of one job, can write to the
// same directory. A file gets its final name when the checkpoint that covers it completes. Until then its name begins
// with '.' and ends in .inprogress, and file sources skip it. No file is ever overwritten.
//
// Except in [TextSink], strings must be valid UTF-8. A record with an invalid string fails the job, as does a record
// that the format cannot represent. To handle such records differently, convert them in a function upstream of the
// sink.
//
// A commit reads each file back and verifies its checksum before it renames any file of the checkpoint. An object in a
// bucket is uploaded while it is being written, and becomes visible when the commit completes the upload; nothing is
// copied or uploaded twice.
//
// The in-progress files of a failed attempt are deleted when the next attempt starts. For a job without persistent
// state, they are deleted by the next run of any job that writes to the directory on the same machine. On another
// machine, or after a reboot, they are deleted once they are a week old.
type Sink[T any] struct {
	format    string
	dir       string
	set       sinkSettings
	suffix    string
	partition func(T) string
	encoder   func(w io.Writer) (encoder[T], error)
	texts     *texts // nil where any bytes are good
	chunks    bool   // the encoder is a chunkEncoder
	err       error
}

// encoder writes records in one format.
type encoder[T any] interface {
	encode(v *T) error
	// buffered is the number of bytes that will be written, but have not been.
	buffered() int64
	// pause writes what is left, so that all that was written is a complete file. More may follow.
	pause() error
	// finish writes what is left. The writer below stays open.
	finish() error
}

// columnar is an encoder that takes several records in less time than one after the other.
type columnar[T any] interface {
	// atOnce is how many it wants: few where they are large.
	atOnce() int
	encodeAll(vals []T) error
}

func newSink[T any](format, dir, suffix string, set sinkSettings) *Sink[T] {
	set.ensureDefaults()
	s := &Sink[T]{format: format, suffix: suffix}
	s.err = set.validate(dir)
	if s.dir, set.url, s.err = located(dir, s.err); set.url != "" && set.keepOpen && s.err == nil {
		s.err = errors.New("file: KeepOpen is not supported for buckets, whose objects can be read only when they are finished; use a longer checkpoint interval (--checkpoint-interval 1m) to get fewer files")
	}
	s.set = set
	if format != "text" {
		s.texts = textsOf(reflect.TypeFor[T](), format)
	}
	return s
}

// PartitionBy writes each record to the subdirectory that fn returns, such as "dt=2026-01-01" or
// "dt=2026-01-01/hour=07". fn is called once per record and must not modify the record. Characters that are unsafe in a
// file name are percent-encoded, as are path elements that consist only of dots, so that a record cannot escape the
// sink's directory. Characters that would make readers skip an element as incomplete are encoded too. "" means the
// sink's directory itself.
func (s *Sink[T]) PartitionBy(fn func(T) string) *Sink[T] {
	c := *s
	c.partition = fn
	return &c
}

// Validate checks the sink's options and record type before the job runs. Writer returns the same error.
func (s *Sink[T]) Validate() error { return s.err }

// Info describes the sink.
func (s *Sink[T]) Info() operator.SinkInfo {
	attrs := []graph.Attr{{Key: "format", Value: s.format}, {Key: "path", Value: s.dir}}
	if s.partition != nil {
		attrs = append(attrs, graph.Attr{Key: "partitioned", Value: "true"})
	}
	return operator.SinkInfo{Kind: "file", Attrs: attrs, Guarantee: graph.ExactlyOnce}
}

// Writer creates the writer of one subtask.
func (s *Sink[T]) Writer(ctx *operator.WriterContext) (operator.Writer[T], error) {
	if s.err != nil {
		return nil, s.err
	}
	fsys, err := reach(ctx.Context, s.set.fs, s.set.url)
	if err != nil {
		return nil, err
	}
	return newWriter(s, ctx, fsys), nil
}

// Committer creates the job's committer.
func (s *Sink[T]) Committer(ctx *operator.CommitterContext) (operator.Committer, error) {
	if s.err != nil {
		return nil, s.err
	}
	return &committer{ctx: ctx, fs: s.set.fs, url: s.set.url, format: s.format, dir: s.dir, prefix: s.set.prefix, id: sinkID(ctx.Job, ctx.Operator), attempt: ctx.Attempt,
		open: map[string]openPart{}, exists: s.set.exists, sql: s.set.sql, machine: cmp.Or(s.set.testing.machine, thisMachine())}, nil
}

// directoryOf returns the relative path of a partition. It ends with a slash, unless it is empty.
func (s *sinkSettings) directoryOf(key string) (string, error) {
	if s.verbatim && key != "" {
		return key + "/", nil
	}
	dir, err := cleanPartition(key)
	if s.sql {
		dir = strings.ReplaceAll(dir, "%25", "%")
	}
	return dir, err
}

// cleanPartition makes a relative path of what a partition function returned.
// It ends with a slash, unless it is empty.
func cleanPartition(name string) (string, error) {
	if len(name) > maxPartition {
		return "", longPartition(name, len(name), maxPartition)
	}
	var b strings.Builder
	for elem := range strings.SplitSeq(name, "/") {
		if elem == "" {
			continue
		}
		start := b.Len()
		dots := strings.Trim(elem, ".") == ""
		suffix := -1 // where it ends as names of unfinished files do
		if unfinished("x" + elem) {
			suffix = strings.LastIndexByte(elem, '.')
		}
		for i := range len(elem) {
			c := elem[i]
			hide := i == 0 && (c == '.' || c == '_') || i == suffix // readers would pass over it
			if c < ' ' || c == 0x7f || strings.IndexByte(`%\:*?"<>|`, c) >= 0 || dots || hide {
				fmt.Fprintf(&b, "%%%02X", c)
			} else {
				b.WriteByte(c)
			}
		}
		if n := b.Len() - start; n > maxFolder {
			return "", longPartition(name, n, maxFolder)
		}
		b.WriteByte('/')
	}
	return b.String(), nil
}

// longPartition is the failure of a record whose partition no file system takes.
func longPartition(name string, bytes, most int) error {
	return &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("file: the partition %q results in a name of %d bytes, more than %d; return a shorter name from PartitionBy",
		operator.Excerpt(name, 60), bytes, most)}
}

// maxPartition bounds a partition's name, and maxFolder each folder of it with what was replaced:
// more no file system takes.
const (
	maxPartition = 200
	maxFolder    = 255
)

// roll finishes a part that has reached its size.
func (w *writer[T]) roll(p *part[T]) error {
	if p.out.n+int64(p.buf.Buffered())+p.enc.buffered() < w.sink.set.rollSize {
		return nil
	}
	return w.finish(p)
}

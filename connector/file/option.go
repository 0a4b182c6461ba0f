package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// settings are a source's options. Zero values are replaced by ensureDefaults.
type settings struct {
	watch         time.Duration // 0: list once
	sequential    bool          // see operator.SourceInfo
	follow        time.Duration // 0: files are complete
	recursive     bool          // default: only the folder itself
	partitions    bool          // without recursive, also lists the directories name=value
	splitSize     int64         // bytes, default 32 MB
	maxRecord     int           // bytes, default 16 MB
	encoding      string        // of text, see Encoding; default: UTF-8, or what a file's mark says
	maxFiles      int           // default 1,000,000
	ignoreChanged bool

	csvSettings
	selected []string          // of Select; none: all that have a field
	where    []table.Condition // that records meet
	finder   func() (Finder, error)
	endless  bool // of the finder
	repeated bool // the finder may return a file more than once
	view     func(ctx context.Context, note []byte) (*parquet.View, error)
	layout   func(note []byte) (*Layout, error) // of a MixedTable
	strict   bool                               // JSON Lines: unknown fields are bad
	orTag    string                             // what else than a pointer makes a field optional, for messages

	// delimited indicates that lines may contain the control characters with which Hive separates values.
	delimited bool
	// convert, if set, makes lines of a file.
	convert func(*input) (io.ReadCloser, error)

	footers *footerCache // default: a new one

	fs  fileSystem // default: the operating system's
	url string     // of a bucket, which is opened when the job runs

	testing struct {
		blockSize int  // bytes, default 256 KB
		oneByOne  bool // records are read without the quick ways for many
	}

	// skipWorkingCopies makes a watched source ignore the files that match [workingCopy].
	skipWorkingCopies bool
}

const (
	defaultSplitSize = 32 << 20
	defaultMaxRecord = 16 << 20
	defaultMaxFiles  = 1_000_000
	defaultBlockSize = 256 << 10
)

func (s *settings) ensureDefaults() {
	if s.footers == nil {
		s.footers = new(footerCache)
	}
	if s.splitSize == 0 {
		s.splitSize = defaultSplitSize
	}
	if s.maxRecord == 0 {
		s.maxRecord = defaultMaxRecord
	}
	if s.maxFiles == 0 {
		s.maxFiles = defaultMaxFiles
	}
	if s.fs == nil {
		s.fs = osFS{}
	}
	if s.testing.blockSize == 0 {
		s.testing.blockSize = defaultBlockSize
	}
}

func (s *settings) validate() error {
	switch {
	case s.watch < 0:
		return fmt.Errorf("file: the interval of Watch is %v; it must be more than 0", s.watch)
	case s.follow < 0:
		return fmt.Errorf("file: the interval of Follow is %v; it must be more than 0", s.follow)
	case s.follow > 0 && s.watch > 0:
		return errors.New("file: Follow already discovers new files; remove Watch")
	case s.splitSize < 0:
		return fmt.Errorf("file: SplitSize is %d; it must be more than 0", s.splitSize)
	case s.maxRecord < 0:
		return fmt.Errorf("file: MaxRecord is %d; it must be more than 0", s.maxRecord)
	case s.maxFiles < 0:
		return fmt.Errorf("file: MaxFiles is %d; it must be more than 0", s.maxFiles)
	}
	return s.csvSettings.validate()
}

// Each format accepts only the options that apply to it: other options do not compile.
type (
	// TextOption is an option of [Text].
	TextOption interface{ text(*settings) }
	// CSVOption is an option of [CSV].
	CSVOption interface{ csv(*settings) }
	// JSONOption is an option of [JSONLines].
	JSONOption interface{ json(*settings) }
	// AvroOption is an option of [Avro].
	AvroOption interface{ avro(*settings) }
	// ParquetOption is an option of [Parquet].
	ParquetOption interface{ parquet(*settings) }
	// ORCOption is an option of [ORC].
	ORCOption interface{ orc(*settings) }
)

// SourceOption is an option that applies to all sources.
type SourceOption func(*settings)

func (o SourceOption) text(s *settings)    { o(s) }
func (o SourceOption) csv(s *settings)     { o(s) }
func (o SourceOption) json(s *settings)    { o(s) }
func (o SourceOption) avro(s *settings)    { o(s) }
func (o SourceOption) parquet(s *settings) { o(s) }
func (o SourceOption) orc(s *settings)     { o(s) }

// Watch makes the source unbounded: the path is listed again after each interval, and new files are read, oldest first.
//
// A file is read once its size and modification time are unchanged between two listings, or once its modification time
// is older than the interval. A file that is being copied slowly into the directory is therefore not read too early.
// Renaming complete files into place is safer and faster. Each file is read once and is identified by its path: if it
// changes later, the source fails rather than silently skip the new data (see [IgnoreChanged]). If a file is deleted
// and another file of the same name appears, the new file is read. Growing files are not tailed.
//
// The source tracks the files that still exist. Each takes about 110 bytes plus its path in memory, and 20 to 40 bytes
// in a checkpoint; see [MaxFiles].
func Watch(interval time.Duration) SourceOption {
	return func(s *settings) {
		s.watch = interval
		if interval == 0 {
			s.watch = -1 // refused by validate
		}
	}
}

// Recursive also reads the files in subdirectories.
func Recursive() SourceOption { return func(s *settings) { s.recursive = true } }

// SplitSize sets the size in bytes above which a file is divided into several splits, which several subtasks can read.
// The default is 32 MB. Compressed files (gzip, zstd, bzip2) are never split, and neither are CSV files without
// [SingleLine] or [NoQuotes].
func SplitSize(bytes int64) SourceOption {
	return func(s *settings) { s.splitSize = orInvalid(bytes) }
}

// MaxFiles limits the number of files that the source discovers; the source fails if there are more. The default is
// 1,000,000.
func MaxFiles(n int) SourceOption {
	return func(s *settings) { s.maxFiles = int(orInvalid(int64(n))) }
}

// IgnoreChanged lets a source continue when files change after they were discovered. New data in a watched file is not
// read, a deleted file is skipped with a warning, and a file that was overwritten with the same size continues to be
// read. A file that grows or shrinks while it is being read is still an error.
func IgnoreChanged() SourceOption { return func(s *settings) { s.ignoreChanged = true } }

// orInvalid keeps an explicit 0 from being taken for the default.
func orInvalid(n int64) int64 {
	if n == 0 {
		return -1
	}
	return n
}

// LineOption is an option that applies to the line-based sources.
type LineOption func(*settings)

func (o LineOption) text(s *settings) { o(s) }
func (o LineOption) csv(s *settings)  { o(s) }
func (o LineOption) json(s *settings) { o(s) }

// MaxRecord sets the maximum size of a record in bytes. A larger record is a bad record and is not held in memory. The
// default is 16 MB.
func MaxRecord(bytes int) LineOption {
	return func(s *settings) { s.maxRecord = int(orInvalid(int64(bytes))) }
}

// JSONOnlyOption is an option that applies only to [JSONLines].
type JSONOnlyOption func(*settings)

func (o JSONOnlyOption) json(s *settings) { o(s) }

// KnownFieldsOnly treats a line as a bad record if it has a field that the type lacks.
func KnownFieldsOnly() JSONOnlyOption { return func(s *settings) { s.strict = true } }

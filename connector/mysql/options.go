package mysql

import (
	"strconv"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/cdc"
)

// SourceOption is an option of a source.
type SourceOption interface{ source(*source) }

type sourceOption func(*source)

func (o sourceOption) source(s *source) { o(s) }

// SkipTruncate logs and ignores statements that remove or replace rows without row events: those that truncate, drop,
// rename or replace a table, or remove or exchange one of its partitions. The job then keeps the removed rows, and
// misses those that replaced them. By default such a statement fails the job.
func SkipTruncate() SourceOption { return sourceOption(func(s *source) { s.skipTruncate = true }) }

// SkipAlter logs and ignores statements that may change the values of a captured column, such as an ALTER TABLE that
// reduces its scale, and statements whose effect is unknown. If values did change, the job keeps the old ones, and its
// aggregates and joins become wrong. By default such a statement fails the job.
func SkipAlter() SourceOption { return sourceOption(func(s *source) { s.skipAlter = true }) }

// SkipCascades ignores the changes that foreign keys make to a table through ON DELETE or ON UPDATE. By default such a
// table is rejected, because the server does not record these changes in the binlog.
func SkipCascades() SourceOption { return sourceOption(func(s *source) { s.skipCascades = true }) }

// IncrementalSnapshot makes the source load its tables in chunks while it reads the binlog. The job takes checkpoints meanwhile, and
// resumes after the last chunk, so sinks show a part of a table until it has been loaded. A chunk has chunkRows rows, or about 16 MB
// if that is 0. A table is one chunk unless the source reads its key, and that consists of exact numbers, strings, dates and timestamps.
func IncrementalSnapshot(chunkRows int) SourceOption {
	return sourceOption(func(s *source) { s.reject(s.loading.SetIncremental(chunkRows)) })
}

// SnapshotConnections sets the number of connections, up to 16, that read an incremental snapshot, an added table, or a table of a
// [Database]. The default is half the number of CPUs, from 1 to 4.
func SnapshotConnections(n int) SourceOption {
	return sourceOption(func(s *source) { s.reject(s.loading.SetConnections(n)) })
}

// skipOption is an option that exists in SQL and in Go.
type skipOption struct {
	sqlName, goName string
	option          func() SourceOption
}

var (
	skipTruncateOption = skipOption{"skip-truncate", "mysql.SkipTruncate", SkipTruncate}
	skipAlterOption    = skipOption{"skip-alter", "mysql.SkipAlter", SkipAlter}
	skipCascadesOption = skipOption{"skip-cascades", "mysql.SkipCascades", SkipCascades}
)

// option returns an option as the source's user writes it.
func (s *source) option(o skipOption) string {
	switch {
	case s.sqlDatabase:
		return "'" + o.sqlName + "' = 'true' among the options of the source"
	case len(s.tables) > 0 && s.tables[0].SQL():
		return "the table option '" + o.sqlName + "' = 'true'"
	}
	return o.goName
}

// sourceOptions returns the options that the definition of a CDC table sets, and their values for [dbrow.Capture].
func sourceOptions(r *connector.OptionReader) (opts []SourceOption, settings map[string]string) {
	settings = map[string]string{}
	for _, o := range []skipOption{skipTruncateOption, skipAlterOption, skipCascadesOption} {
		on := r.Bool(o.sqlName, false)
		settings[o.sqlName] = strconv.FormatBool(on)
		if on {
			opts = append(opts, o.option())
		}
	}
	loading := cdc.OptionsOf(r, settings)
	return append(opts, sourceOption(func(s *source) { s.loading = loading })), settings
}

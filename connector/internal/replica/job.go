package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Source is a database whose tables can be replicated.
type Source struct {
	Info operator.SourceInfo
	// Err reports invalid options.
	Err error
	// DefaultSchema is that of a pattern without a schema. All is the pattern for all tables.
	DefaultSchema, All string
	// SkipTruncate keeps the rows that the source removes without logging each of them.
	SkipTruncate bool
	// Start defines the selected tables in t and calls [Tracker.Verify]. It then makes the server retain its log, and returns
	// the position at its end.
	Start func(ctx context.Context, t *Tracker) ([]byte, error)
	// Inspect only defines the selected tables in t. It changes nothing on the server.
	Inspect func(ctx context.Context, t *Tracker) error
	// Open reads the log after a position into t. It defines all tables in t, and forgets the others, before any row.
	Open func(ctx context.Context, position []byte, t *Tracker, task *operator.ReaderContext) (Log, error)
	// Retention may be nil.
	Retention cdc.Retention
}

// SourceInfo implements connector.DatabaseSource.
func (s *Source) SourceInfo() operator.SourceInfo { return s.Info }

// Log is a connection to the log of a database.
type Log interface {
	cdc.Log
	// Position is valid only outside a transaction.
	Position() ([]byte, error)
	// Committed receives the position of a completed checkpoint. It is called from another goroutine.
	Committed(position []byte)
	// Snapshot begins to read up to limit rows of a table that follow a key, which is nil for the first chunk. It may read all
	// rows instead. It sets the mark behind all transactions that the chunk sees. For a table without a key, the log then
	// omits these transactions. The error is an [Unready] if the chunk cannot be read at present.
	Snapshot(ctx context.Context, d *Definition, after [][]byte, limit int) (Chunk, error)
	// Reselect queries some columns of the rows with the given keys, and calls found for those that exist. Only a log that
	// has [Unchanged] values needs it. An [Unready] error causes a backfill.
	Reselect(ctx context.Context, d *Definition, keys [][]Value, found func(i int, row []Value)) error
}

// Chunk is a part of a snapshot.
type Chunk interface {
	// Next returns a row that is valid until the next call, or nil after the last.
	Next(ctx context.Context) ([]Value, error)
	Watch(ctx context.Context) (stop func())
	// Whole reports that the chunk ignores the limit.
	Whole() bool
}

// Unready is the reason why a table cannot be queried at present.
type Unready = cdc.Unready

// Target is a system to which tables can be replicated.
type Target struct {
	// Info has the location of the target as its first attribute.
	Info operator.SinkInfo
	// Err reports invalid options.
	Err error
	// Names are the templates for a table of the source's default schema, and for any other. The last dot of a template
	// follows the schema. Escape, if set, converts a part of a source's name into one that the target allows.
	Names  [2]string
	Escape func(string) string
	// CaseSensitive indicates that names which differ only in case refer to different tables.
	CaseSensitive bool
	// Partial indicates that the target can update some columns of a row.
	Partial bool
	// Accepts, if set, returns the function that reports whether a column can hold a value, or nil if it can hold all.
	Accepts func(t *Table, column int) func(text []byte) bool
	// Database is set if the target is one. It does not connect.
	Database func(job *operator.CommitterContext) Database
	// topics is set if the target can remove rows only by key.
	topics *topicTarget
	lake   *lakeTarget
	// Type returns the type in which a column is stored. It must parse the text of the column's values.
	Type func(dialect string, c Column) table.Type
	// Widens reports whether the target can change the type of a column in place.
	Widens func(from, to table.Type) bool
	// Check rejects a table that the target cannot have. It performs no I/O.
	Check     func(t *Table) error
	Writer    func(j *Job, task *operator.WriterContext) (operator.Writer[Record], error)
	Committer func(j *Job, job *operator.CommitterContext) (operator.Committer, error)
}

// SinkInfo implements connector.DatabaseTarget.
func (t *Target) SinkInfo() operator.SinkInfo { return t.Info }

// FromOptions returns the target that open makes of the options that a Go program has passed.
func FromOptions(options map[string]string, open func(*connector.Definition) (connector.DatabaseTarget, error)) connector.DatabaseTarget {
	d := connector.Define("", table.Schema{}, options)
	t, err := open(d)
	if err == nil {
		err = d.Unknown()
	}
	if err != nil {
		return &Target{Err: err}
	}
	return t
}

// Policy says what a change of a table's columns or key does.
type Policy uint8

// The policies.
const (
	Evolve    Policy = iota // the target follows
	Lenient                 // the target follows, but keeps dropped columns
	Exception               // the job stops, as it does for TRUNCATE
)

// Options are the user's choices.
type Options struct {
	Tables, Except []string
	SchemaChanges  Policy
	// FixedTables ignores the tables that appear while the job runs.
	FixedTables bool
	// Resync lists the tables to load again, once, when the list differs from that in the checkpoint.
	Resync string
	// TableName is the template of the names in the target.
	TableName string
	// ChunkRows is the size of a snapshot's chunks. 0 adapts it to the size of the rows.
	ChunkRows int
	// NullBadValues writes NULL for a value that the target cannot hold.
	NullBadValues bool
	// These are patterns of columns: those to leave out, to hash, to store as text, and to which NullBadValues applies.
	ExcludeColumns, HashColumns, TextColumns, NullColumns []string
	// CommitTimeColumn names a column of each target table with the time of the row's last change, or is "".
	CommitTimeColumn string
	// SoftDeleteColumn names a column of each target table that marks the rows which the source has deleted, or is "".
	SoftDeleteColumn string
	// PartitionBy has rules of the form "patterns: fields", separated by semicolons.
	PartitionBy string
	// LowerCase converts the names of the tables and columns in the target to lower case.
	LowerCase bool
	// Overwrite allows the job to replace the rows of a table that it has not written.
	Overwrite bool
	// SQL indicates that messages name the options of SQL instead of those of Go.
	SQL bool
}

// Job is a configured replication. It is immutable.
type Job struct {
	Options
	Source *Source
	Target *Target

	tables, except, resync         patterns
	excluded, hashed, texts, nulls columnPatterns
	partitions                     []partitionRule
}

// NewJob checks the configuration of a replication.
func NewJob(from *Source, to *Target, o Options) (*Job, error) {
	j := &Job{Options: o, Source: from, Target: to}
	if err := cmp.Or(from.Err, to.Err); err != nil {
		return nil, err
	}
	if len(o.Tables) == 0 {
		o.Tables = []string{from.All}
	}
	var errs [7]error
	j.tables, errs[0] = parsePatterns(o.Tables, from.DefaultSchema)
	j.except, errs[1] = parsePatterns(o.Except, from.DefaultSchema)
	j.resync, errs[2] = parsePatterns(SplitPatterns(o.Resync), from.DefaultSchema)
	j.excluded, errs[3] = parseColumnPatterns(o.ExcludeColumns, from.DefaultSchema)
	j.hashed, errs[4] = parseColumnPatterns(o.HashColumns, from.DefaultSchema)
	j.texts, errs[5] = parseColumnPatterns(o.TextColumns, from.DefaultSchema)
	j.nulls, errs[6] = parseColumnPatterns(o.NullColumns, from.DefaultSchema)
	if rest := strings.NewReplacer("{schema}", "", "{table}", "").Replace(o.TableName); strings.ContainsAny(rest, "{}") ||
		o.TableName != "" && !strings.Contains(o.TableName, "{table}") {
		return nil, fmt.Errorf("%s is %q, but must contain {table}, and may contain {schema}", j.option("'table-name'", "TableName"), o.TableName)
	}
	return j, cmp.Or(errors.Join(errs[:]...), j.parsePartitions(), j.checkSoftDeletes())
}

// SignalTable is the table of the source's default schema through which users ask for a reload.
const SignalTable = "weir_signals"

// markerTable is the table in which a target has the records of its jobs.
const markerTable = "weir_epochs"

// stagingPrefix begins the names of the tables in which databases collect a reload.
const stagingPrefix = "weir_load_"

func (j *Job) isSignal(n Name) bool { return n == Name{j.Source.DefaultSchema, SignalTable} }

// Selects reports whether the job replicates a table of the source.
func (j *Job) Selects(n Name) bool {
	own := n.Table == markerTable || strings.HasPrefix(n.Table, stagingPrefix) || j.isSignal(n)
	return !own && j.tables.match(n) && !j.except.match(n)
}

// SelectsSchema reports whether the job may need a table of a schema.
func (j *Job) SelectsSchema(schema string) bool {
	return schema == j.Source.DefaultSchema || slices.ContainsFunc(j.tables, func(p pattern) bool { return p.schema.MatchString(schema) })
}

func (j *Job) targetName(n Name) Name {
	template := cmp.Or(j.TableName, j.Target.Names[1])
	if j.TableName == "" && n.Schema == j.Source.DefaultSchema {
		template = j.Target.Names[0]
	}
	if escape := j.Target.Escape; escape != nil {
		n = Name{escape(n.Schema), escape(n.Table)}
	}
	fill := strings.NewReplacer("{schema}", j.folded(n.Schema), "{table}", j.folded(n.Table)).Replace
	dot := strings.LastIndexByte(template, '.')
	return j.Target.lake.restricted(Name{fill(template[:max(dot, 0)]), fill(template[dot+1:])})
}

func orDiscard(log *slog.Logger) *slog.Logger { return cmp.Or(log, slog.New(slog.DiscardHandler)) }

// Sink returns the job's sink.
func (j *Job) Sink() operator.Sink[Record] { return sink{j} }

type sink struct{ job *Job }

func (s sink) Info() operator.SinkInfo {
	info := s.job.Target.Info
	info.Guarantee, info.Attrs = cmp.Or(info.Guarantee, graph.ExactlyOnce), slices.Clone(info.Attrs)
	info.Attrs[0].Key = "target"
	return info
}

func (s sink) Writer(task *operator.WriterContext) (operator.Writer[Record], error) {
	return s.job.Target.Writer(s.job, task)
}

func (s sink) Committer(job *operator.CommitterContext) (operator.Committer, error) {
	return s.job.Target.Committer(s.job, job)
}

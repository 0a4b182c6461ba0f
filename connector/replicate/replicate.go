// Package replicate copies the tables of a database to another system, and keeps them current:
//
//	sdk.Replicate(p, replicate.Tables(postgres.Database(shop), iceberg.Replica(map[string]string{"path": "lake/"})))
//
// The source is postgres.Database or mysql.Database. The target is the Replica of package postgres, mysql, iceberg, delta, kafka
// or stream. The job creates the tables in the target, loads them in chunks, and follows their changes, their schema changes
// and new tables over one connection. It needs checkpoints. docs/guide/replication.md is the guide.
package replicate

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/operator"
)

// Record is the type of the stream between the source and the sink of a [Replication]. Its fields are not part of the API.
type Record = replica.Record

// Replication is the source and the sink of a job. sdk.Replicate connects them.
type Replication struct {
	job *replica.Job
	err error
}

// Validate reports invalid options.
func (r *Replication) Validate() error { return r.err }

// Source returns the source. Validate must have succeeded.
func (r *Replication) Source() operator.Source[Record] { return r.job.Reader() }

// Sink returns the sink, which must receive the records of one source subtask in their order. Validate must have succeeded.
func (r *Replication) Sink() operator.Sink[Record] { return r.job.Sink() }

// Inspect reads the source's catalog, and changes nothing. It returns a line with the verdict on each selected table, and the
// error with which a new job would stop. Validate must have succeeded.
func (r *Replication) Inspect(ctx context.Context) ([]string, error) { return r.job.Inspect(ctx) }

// Option is an option of [Tables].
type Option func(*replica.Options)

// Only selects the tables that match one of some patterns, instead of all. A pattern is table or schema.table, in which * matches
// any characters and ? one. Double quotes make those characters and the dot literal.
func Only(patterns ...string) Option {
	return func(o *replica.Options) { o.Tables = append(o.Tables, patterns...) }
}

// Except omits the tables that match one of some patterns; see [Only].
func Except(patterns ...string) Option {
	return func(o *replica.Options) { o.Except = append(o.Except, patterns...) }
}

// Evolve applies added, dropped, renamed and retyped columns and TRUNCATE to the target. It is the default.
func Evolve() Option { return func(o *replica.Options) { o.SchemaChanges = replica.Evolve } }

// Lenient is like [Evolve], but the target keeps the columns that the source drops.
func Lenient() Option { return func(o *replica.Options) { o.SchemaChanges = replica.Lenient } }

// Exception stops the job before it applies a schema change or TRUNCATE.
func Exception() Option { return func(o *replica.Options) { o.SchemaChanges = replica.Exception } }

// IgnoreNewTables replicates only the tables that exist when the job first starts, or starts with other patterns.
func IgnoreNewTables() Option { return func(o *replica.Options) { o.FixedTables = true } }

// Resync loads the tables that match some patterns again. It takes effect once, when the patterns differ from those of the
// job's previous run.
func Resync(patterns ...string) Option {
	return func(o *replica.Options) { o.Resync = strings.Join(patterns, ", ") }
}

// TableName sets the template of the names in the target, such as "raw.{schema}_{table}".
func TableName(template string) Option { return func(o *replica.Options) { o.TableName = template } }

// ChunkRows sets the number of rows in a chunk of a snapshot. By default a chunk has about 16 MB.
func ChunkRows(n int) Option { return func(o *replica.Options) { o.ChunkRows = max(n, 0) } }

// NullBadValues writes NULL for a value that the target cannot store, such as an infinite date. By default it blocks its table.
func NullBadValues() Option { return func(o *replica.Options) { o.NullBadValues = true } }

// NullBadValuesIn is like [NullBadValues] for some columns; see [ExcludeColumns].
func NullBadValuesIn(patterns ...string) Option {
	return func(o *replica.Options) { o.NullColumns = append(o.NullColumns, patterns...) }
}

// ExcludeColumns leaves out the columns that match some patterns, which are table.column or schema.table.column; see [Only].
func ExcludeColumns(patterns ...string) Option {
	return func(o *replica.Options) { o.ExcludeColumns = append(o.ExcludeColumns, patterns...) }
}

// HashColumns replaces the values of some columns by the hexadecimal SHA-256 of their text; see [ExcludeColumns].
func HashColumns(patterns ...string) Option {
	return func(o *replica.Options) { o.HashColumns = append(o.HashColumns, patterns...) }
}

// TextColumns stores some columns as text, which holds values such as an infinite date; see [ExcludeColumns].
func TextColumns(patterns ...string) Option {
	return func(o *replica.Options) { o.TextColumns = append(o.TextColumns, patterns...) }
}

// CommitTimeColumn adds a column to each table, with the commit time of the row's last change. A row of a snapshot has the time at
// which it was read.
func CommitTimeColumn(name string) Option {
	return func(o *replica.Options) { o.CommitTimeColumn = name }
}

// SoftDeleteColumn adds a boolean column to each table of a database or a lake. A row that the source deletes then stays in the
// target, with its last values and with true in that column.
func SoftDeleteColumn(name string) Option {
	return func(o *replica.Options) { o.SoftDeleteColumn = name }
}

// PartitionBy partitions the new lake tables that match a pattern; see [Only]. A field is a column of the target or, in Iceberg,
// a transform such as "day(created_at)" or "bucket(id, 16)". The first such option that matches a table applies.
func PartitionBy(pattern string, fields ...string) Option {
	return func(o *replica.Options) { o.PartitionBy += pattern + ": " + strings.Join(fields, ", ") + ";" }
}

// LowerCaseNames converts the names of the schemas, tables and columns in the target to lower case.
func LowerCaseNames() Option { return func(o *replica.Options) { o.LowerCase = true } }

// DeleteStaleRows lets the job replace the rows of a table that exists in the target, although it has not written them.
func DeleteStaleRows() Option { return func(o *replica.Options) { o.Overwrite = true } }

// Tables returns the replication of the tables of a database to a target.
func Tables(from connector.DatabaseSource, to connector.DatabaseTarget, opts ...Option) *Replication {
	var o replica.Options
	for _, apply := range opts {
		apply(&o)
	}
	source, _ := from.(*replica.Source)
	target, _ := to.(*replica.Target)
	if source == nil || target == nil {
		return &Replication{err: errors.New("replicate: the source and the target must come from the built-in connectors")}
	}
	job, err := replica.NewJob(source, target, o)
	return &Replication{job, err}
}

// OptionsOf returns the options of a REPLICATE statement. Messages then name those instead of the functions of this package.
func OptionsOf(d *connector.Definition) (Option, error) {
	r := d.Reader()
	behaviours := []string{"evolve", "lenient", "exception"} // in the order of replica.Policy
	read := replica.Options{SQL: true, Resync: d.Option("resync"), TableName: d.Option("table-name"),
		SchemaChanges:    replica.Policy(max(0, slices.Index(behaviours, r.OneOf("schema.change.behavior", behaviours...)))),
		FixedTables:      !r.Bool("scan.newly-added-table.enabled", true),
		NullBadValues:    r.OneOf("bad-values", "fail", "null") == "null",
		Overwrite:        r.OneOf("stale-rows", "fail", "delete") == "delete",
		ExcludeColumns:   replica.SplitPatterns(d.Option("exclude-columns")),
		HashColumns:      replica.SplitPatterns(d.Option("hash-columns")),
		TextColumns:      replica.SplitPatterns(d.Option("text-columns")),
		NullColumns:      replica.SplitPatterns(d.Option("bad-values.null-columns")),
		LowerCase:        r.Bool("lower-case-names", false),
		CommitTimeColumn: d.Option("commit-time-column"),
		SoftDeleteColumn: d.Option("soft-delete-column"),
		PartitionBy:      d.Option("partition-by"),
		ChunkRows:        int(r.Int("scan.incremental.snapshot.chunk.size", 0, 1, math.MaxInt))}
	return func(o *replica.Options) {
		read.Tables, read.Except = o.Tables, o.Except
		*o = read
	}, r.Err()
}

package postgres

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/operator"
)

// SourceOption is an option of a source.
type SourceOption interface{ source(*source) }

type sourceOption func(*source)

func (o sourceOption) source(s *source) { o(s) }

// Slot names the replication slot that retains WAL for the source. Each source needs a different name. A job that takes
// a new snapshot drops and recreates the slot if it belongs to that job, and fails if it belongs to another. A job
// without checkpoints uses a temporary slot instead. The default is weir_ followed by the name of the table, or of the
// database if there are several tables. A name that is not valid for a slot gets a checksum as a suffix.
func Slot(name string) SourceOption {
	return sourceOption(func(s *source) {
		if !slotName.MatchString(name) {
			s.reject("the slot name %q is invalid; it may have up to 50 lower-case letters, digits and underscores", name)
		}
		s.slot = name
	})
}

var slotName = lazyregexp.New(`^[a-z0-9_]{1,50}$`)

// Publication names the publication that contains the tables. By default the source creates one with the name of the
// slot, which requires its user to own the tables. The publication remains for as long as the slot may be needed.
func Publication(name string) SourceOption {
	return sourceOption(func(s *source) { s.publication = name })
}

// SkipTruncate makes the job continue, with a warning, after an operation that removes rows without logging them:
// TRUNCATE, and dropping or detaching a partition. The job keeps those rows. By default such an operation stops the job.
func SkipTruncate() SourceOption { return sourceOption(func(s *source) { s.skipTruncate = true }) }

// SkipAlter makes the job continue, with a warning, after an operation that may have changed or added rows without
// logging them, such as ALTER TYPE, ATTACH PARTITION or ALTER PUBLICATION. Use it if you know that the operation left
// the rows as they were. By default such an operation stops the job.
func SkipAlter() SourceOption { return sourceOption(func(s *source) { s.skipAlter = true }) }

// IncrementalSnapshot makes the source load its tables in chunks while it reads the WAL. The job takes checkpoints meanwhile, and
// resumes after the last chunk, so sinks show a part of a table until it has been loaded. A chunk has chunkRows rows, or about 16 MB
// if that is 0. A table is one chunk unless the source reads its key.
func IncrementalSnapshot(chunkRows int) SourceOption {
	return sourceOption(func(s *source) {
		if err := s.loading.SetIncremental(chunkRows); err != nil {
			s.reject("%w", err)
		}
	})
}

// SnapshotConnections sets the number of connections, up to 16, that read an incremental snapshot, an added table, or a table of a
// [Database]. The default is half the number of CPUs, from 1 to 4.
func SnapshotConnections(n int) SourceOption {
	return sourceOption(func(s *source) {
		if err := s.loading.SetConnections(n); err != nil {
			s.reject("%w", err)
		}
	})
}

// source is what sources of all types of rows have in common.
type source struct {
	options
	slot, publication string
	skipTruncate      bool
	reusedKey         []string // see [dbrow.ReusedKey]
	skipAlter         bool
	failover          bool
	// createdAt is the LSN at which this process has last created the slot, or 0.
	createdAt *atomic.Uint64
	tables    []*sourceTable
	// bounded says that the tables are read, and not followed.
	bounded bool
	// temporarySlot is set while the source reads the WAL for a job without checkpoints.
	temporarySlot bool
	// pushdown applies to the only table of a bounded source; it may be nil.
	pushdown *dbrow.Pushdown
	// sqlDatabase is set if SQL replicates the database.
	sqlDatabase bool
	// textStream is set once a replication stream has met a type that needs the text format.
	textStream *atomic.Bool
	loading    cdc.Options
}

// sourceTable is a table that is read, and the type of its rows.
type sourceTable struct {
	name pgx.Identifier // qualified once the table is resolved
	// configured is the quoted name that the user has given.
	configured string
	dbrow.Table
	// whole indicates that the whole old row is needed, to retract it.
	whole bool
	// upsertKey is the declared primary key of a SQL table that needs only that of the old row.
	upsertKey []string
	// trim indicates that char(n) values are read without their trailing spaces.
	trim bool
	// deferrableKey has the columns of the primary key if that is deferrable; see [heldRows].
	deferrableKey []string

	// What the server has said of it; see resolve.
	tableDefinition
	reads []*reading // in the order of fields
}

// sql reports whether SQL reads the source.
func (s *source) sql() bool { return s.sqlDatabase || len(s.tables) > 0 && s.tables[0].SQL() }

// optionName returns the name of an option in the user's interface.
func (s *source) optionName(inGo, inSQL string) string {
	if s.sql() {
		return "the table option " + inSQL
	}
	return inGo
}

// Changes captures the changes of a table (CDC): it reads a snapshot of the table and then streams all changes from the
// same point, so that no row is lost or duplicated. T is a struct whose fields are mapped to columns as for [Sink]. A
// field that is not a pointer is zero if the column is NULL.
//
// The snapshot is consistent as of one point in time. The job completes no checkpoint until it has read the whole
// snapshot, and takes a new snapshot if it fails before then. The event time of a change is its commit time.
//
// A table with REPLICA IDENTITY FULL provides the old row of an update and the whole row of a deletion. Other tables
// provide only the key of a deletion and the new row of an update; sdk.Newest adds the rest, except for fields of type
// [Maybe]. The guide docs/guide/postgres.md lists the server requirements.
func Changes[T any](url, table string, opts ...SourceOption) operator.Source[flow.Change[T]] {
	s := newSource(url, false)
	s.addOne(table, reflect.TypeFor[T]())
	return cdc.Changes[T](s.with(opts).driver())
}

// AllChanges is like [Changes] for several tables, which it reads through one replication slot and in commit order. T
// has one pointer field per table, which points to the struct for that table's rows. Exactly one of the fields is set
// in each record.
//
//	type Shop struct {
//		Orders    *Order    `pg:"orders"`
//		Customers *Customer `pg:"sales.customers"`
//	}
//
// sdk.MapRows extracts the changes of one table.
func AllChanges[T any](url string, opts ...SourceOption) operator.Source[flow.Change[T]] {
	s := newSource(url, false)
	names, tables, err := dbrow.Tables(reflect.TypeFor[T](), "pg")
	if err != nil {
		s.reject("%w", err)
	}
	for i, t := range tables {
		s.add(names[i], t)
	}
	return cdc.Changes[T](s.with(opts).driver())
}

// Table is a bounded source that reads the current contents of a table. See [Changes] for T.
func Table[T any](url, table string) operator.Source[T] {
	s := newSource(url, true)
	s.addOne(table, reflect.TypeFor[T]())
	return cdc.Rows[T](s.driver())
}

func newSource(url string, bounded bool) *source {
	s := &source{bounded: bounded, textStream: new(atomic.Bool), createdAt: new(atomic.Uint64)}
	s.reads = true
	config, err := parseConfig(url)
	if err != nil {
		s.reject("the URL cannot be parsed: %w", err)
	}
	s.url = url
	s.config = config
	return s
}

func (s *source) addOne(name string, row reflect.Type) {
	t, err := dbrow.NewTable(row, "pg")
	if err != nil {
		s.reject("%w", err)
	}
	s.add(name, t)
}

func (s *source) add(name string, t dbrow.Table) {
	id := s.identifier("the table", name)
	s.tables = append(s.tables, &sourceTable{name: id, configured: quoted(id), Table: t})
}

func (s *source) with(opts []SourceOption) *source {
	for _, o := range opts {
		o.source(s)
	}
	if len(s.tables) == 0 {
		s.reject("there is no table to read")
	}
	if s.slot == "" && s.config != nil && len(s.tables) > 0 {
		s.slot = slotOf(s.config.Database)
		if len(s.tables) == 1 {
			s.slot = slotOf(strings.Join(s.tables[0].name, "."))
		}
	}
	s.publication = cmp.Or(s.publication, s.slot)
	return s
}

// slotOf is the slot of a table or a database whose job names none. Where a slot can't have the name as it is, a checksum
// tells it from others that would look alike.
func slotOf(name string) string {
	if slot := "weir_" + name; slotName.MatchString(slot) {
		return slot
	}
	like := regexp.MustCompile("[^a-z0-9_]+").ReplaceAllString(strings.ToLower(name), "_")
	return fmt.Sprintf("weir_%s_%08x", like[:min(len(like), 36)], crc32.ChecksumIEEE([]byte(name)))
}

// tableNames lists the tables, separated by commas.
func (s *source) tableNames() string {
	names := make([]string, len(s.tables))
	for i, t := range s.tables {
		names[i] = strings.Join(t.name, ".")
	}
	return strings.Join(names, ",")
}

func (s *source) info() operator.SourceInfo {
	info := operator.SourceInfo{Kind: "postgres", Attrs: []graph.Attr{{Key: "table", Value: s.tableNames(), Role: graph.Reads}}}
	if s.config != nil {
		info.Attrs = append(info.Attrs, graph.Attr{Key: "database", Value: fmt.Sprintf("%s:%d/%s", s.config.Host, s.config.Port, s.config.Database)})
	}
	if !s.bounded {
		info.Attrs = append(info.Attrs, graph.Attr{Key: "slot", Value: s.slot})
	}
	info.Attrs = append(info.Attrs, dbrow.ReusedKey(s.reusedKey)...)
	return info
}

func (s *source) driver() *cdc.Driver[piece, place] {
	s.loading.Supervised = !slices.ContainsFunc(s.tables, func(t *sourceTable) bool { return !t.Supervised })
	d := &cdc.Driver[piece, place]{Info: s.info(), Err: s.err, Enumerator: s.enumerator, OnDemand: true, Options: s.loading,
		Start: startOf, Open: s.openChangelog, Retention: s.retention, Fields: func(p *place) (*string, *bool) { return &p.Loads, &p.Behind }}
	d.Pieces = func(task *operator.ReaderContext) func(context.Context, piece) (cdc.Piece[piece], error) {
		shared := &shared{}
		context.AfterFunc(task.Context, shared.close)
		return func(ctx context.Context, at piece) (cdc.Piece[piece], error) { return s.copy(ctx, at, shared) }
	}
	for _, t := range s.tables {
		d.Tables = append(d.Tables, cdc.Table{Name: t.configured, Table: t.Table})
	}
	return d
}

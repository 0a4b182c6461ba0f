// Package metadata is the persistent catalog of a database: its objects, their names and their dependencies. It is pure.
//
// The catalog is the desired state of a database. Statements only change it, and the database starts and stops the jobs that
// it calls for. docs/format/database.md specifies how an object is stored.
//
// A [Catalog] and its objects are immutable once they are shared: a change clones the catalog and replaces objects.
package metadata

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// ID identifies an object, or the storage of one of its versions. The id of an object is its OID. Ids are never reused.
type ID uint32

// The ids that every database has.
const (
	Public  ID = 2200 // the schema public, as in PostgreSQL
	FirstID ID = 16384
)

// Kind is the kind of an object, as SQL statements name it.
type Kind string

// The kinds of objects.
const (
	Database         Kind = "database" // only in the catalog of the first database
	Schema           Kind = "schema"
	Secret           Kind = "secret"
	ExternalCatalog  Kind = "catalog"
	Table            Kind = "table"
	External         Kind = "external table" // has a connector, and is ingested only while a job reads it
	Source           Kind = "source"         // has a connector, and is always ingested
	View             Kind = "view"
	MaterializedView Kind = "materialized view"
	Index            Kind = "index"
	Sink             Kind = "sink"
	Job              Kind = "job" // runs the REPLICATE in its Definition, and has neither a schema nor storage
)

// Object is an entry of the catalog.
type Object struct {
	ID   ID   `json:"id"`
	Kind Kind `json:"kind"`
	// Schema is 0 for a database, a schema, a secret and an external catalog.
	Schema  ID     `json:"schema,omitempty"`
	Name    string `json:"name"`
	Comment string `json:"comment,omitempty"`
	// Created is a checkpoint from before the object existed.
	Created uint64 `json:"created,omitempty"`
	// Implicit marks the external table of a stream or of a table in an external catalog, which no statement has created. It
	// exists while another object depends on it.
	Implicit bool `json:"implicit,omitempty"`
	// Retention is how long the changes can be subscribed to. For an append-only source it is how long the rows are stored. 0 is
	// the default.
	Retention time.Duration `json:"retention,omitempty"`
	// RowRetention is how long an append-only table keeps its rows, or 0 for ever.
	RowRetention time.Duration `json:"row_retention,omitempty"`
	// ReusesKeys indicates that a job may receive the key of an expired row again, without a retraction.
	ReusesKeys bool `json:"reuses_keys,omitempty"`
	// MaxFuture is how far the event time of a table's new row may be ahead of the clock. 0 is the default.
	MaxFuture time.Duration `json:"max_future,omitempty"`
	// CommitInterval is the least time between two commits of a source. 0 is the default.
	CommitInterval time.Duration `json:"commit_interval,omitempty"`
	// Window is the time travel window of the database, or nil for the default. Only the schema [Public] has it.
	Window *time.Duration `json:"window,omitempty"`
	// Options are those of the connector of a source, an external table or a sink, or of an external catalog.
	Options []Option `json:"options,omitempty"`
	// Sealed is the encrypted value of a secret.
	Sealed []byte `json:"sealed,omitempty"`
	Version
	// Next is the version that replaces the current one of a materialized view when it has been built.
	Next *Version `json:"next,omitempty"`
	// Parked is the ingested version of an external table that only dropped objects read.
	Parked *Version `json:"parked,omitempty"`
	// Dropped is set while the object is dropped, and can be restored.
	Dropped *Drop `json:"dropped,omitempty"`
}

// Option is an option of a connector.
type Option struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// Version is a definition of a relation, with the storage of its rows.
type Version struct {
	Columns []Column `json:"columns,omitempty"`
	// Query is that of a view, a materialized view or a sink. Its table names are those of [Reference].
	Query string `json:"query,omitempty"`
	// Definition is the CREATE TABLE of a connector's table, without its options.
	Definition string `json:"definition,omitempty"`
	// Depends lists the objects that the definition names.
	Depends []ID `json:"depends,omitempty"`
	// Inputs lists the stored relations that the job reads, including those behind plain views.
	Inputs      []ID   `json:"inputs,omitempty"`
	TimeZone    string `json:"time_zone,omitempty"`
	Parallelism int    `json:"parallelism,omitempty"`
	// DateOrder is that of the definer's DateStyle, or "" for MDY.
	DateOrder string `json:"date_order,omitempty"`
	// SQLRevision is the revision of the SQL semantics that has decided the columns, the key and the rows of the job's query.
	SQLRevision int `json:"sql_revision,omitempty"`

	// Storage identifies the stored rows and the job. It is 0 if there is neither.
	Storage ID `json:"storage,omitempty"`
	// Key has the indexes of the columns by which the rows are ordered. Unique indicates that they identify a row.
	Key    []int `json:"key,omitempty"`
	Unique bool  `json:"unique,omitempty"`
	// AppendOnly indicates that a table, a source or a materialized view never retracts a row, or that a sink requires that.
	AppendOnly bool `json:"append_only,omitempty"`
	// InBlocks indicates that the rows of a materialized view are the blocks of its change logs, except for the Superseded ones.
	InBlocks bool `json:"in_blocks,omitempty"`
	// Superseded has the checkpoints whose rows a recovery has corrected, in ascending order.
	Superseded []Checkpoints `json:"superseded,omitempty"`
	// Bounded indicates that the input of a source ends.
	Bounded bool `json:"bounded,omitempty"`
	// MissingColumns has the warnings about the declared columns that no record of a bounded source had.
	MissingColumns []string `json:"missing_columns,omitempty"`
	// EventTime names the column of an append-only source or table to which its watermark applies.
	EventTime string `json:"event_time,omitempty"`
	// ChecksEventTime indicates that a record of a source is bad if its event time is NULL or far in the future.
	ChecksEventTime bool `json:"checks_event_time,omitempty"`
	// WatermarkDelay is how far the watermark of a table is behind its latest row, in microseconds.
	WatermarkDelay int64 `json:"watermark_delay,omitempty"`
	// Lookups is the number of the first Inputs that the job looks up in processing time.
	Lookups int `json:"lookups,omitempty"`
	// Job names the job of a source, which the tables of one upstream database share.
	Job string `json:"job,omitempty"`
	// Resnapshot indicates that a source must read its whole table again, or that a sink must write its whole result again.
	Resnapshot bool `json:"resnapshot,omitempty"`
	// Load is the state of a CDC source. Resnapshot is set too while its rows are not current, for the releases that lack this field.
	Load Load `json:"load,omitzero"`
	// FollowsColumns indicates that a CDC source gets the columns that are added to its table.
	FollowsColumns bool `json:"follows_columns,omitempty"`
	// Decodings are those of the rows that a source has in its stream. References name them by their indexes.
	Decodings []Decoding `json:"decodings,omitempty"`
	// SkipsFailingRows makes a materialized view readable without the rows for which its expressions fail.
	SkipsFailingRows bool `json:"skips_failing_rows,omitempty"`
	// AllowHistoryLoss lets the version replace another although its inputs have deleted rows.
	AllowHistoryLoss bool `json:"allow_history_loss,omitempty"`
	// SkipsHistory makes the backfill read only the rows that the database stores.
	SkipsHistory bool `json:"skips_history,omitempty"`

	// Ready indicates that the backfill is complete, and Since is the checkpoint with which that happened.
	Ready bool   `json:"ready,omitempty"`
	Since uint64 `json:"since,omitempty"`
	// CatchingUp indicates that a restored view lacks the changes since it was dropped.
	CatchingUp bool `json:"catching_up,omitempty"`
	// Failure is the reason why the version cannot be read.
	Failure *Failure `json:"failure,omitempty"`
	// FailingRow is the error of one of the rows for which an expression of a materialized view fails, if there are any.
	FailingRow Failure `json:"failing_row,omitzero"`
	// Gap has the first and the last time at which an append-only CDC source was blocked, in microseconds, or zeros.
	Gap [2]int64 `json:"gap,omitzero"`
}

// Checkpoints is the range (After, Last].
type Checkpoints struct {
	After uint64 `json:"after"`
	Last  uint64 `json:"last"`
}

// Load says how the rows that a job delivers relate to the stored rows of a CDC source.
type Load struct {
	Phase Phase `json:"phase,omitempty"`
	// Cause is set from when the source is blocked until it has been loaded again.
	Cause *Failure `json:"cause,omitempty"`
	// Staging is the storage of a snapshot that spans checkpoints, and that will replace the rows.
	Staging ID `json:"staging,omitempty"`
	// A job loads the table when it starts, unless Served equals Requested. An increase of Requested restarts the job.
	Requested int `json:"requested,omitempty"`
	Served    int `json:"served,omitempty"`
	// Awaited indicates that a statement has requested the load.
	Awaited bool `json:"awaited,omitempty"`
}

// Phase is the meaning of the rows that a job delivers.
type Phase string

// The phases of a source.
const (
	Following Phase = ""        // They change the stored rows.
	Waiting   Phase = "waiting" // They are discarded.
	Loading   Phase = "loading" // They add up to a snapshot.
)

// SetLoad changes the state of a source.
func (v *Version) SetLoad(l Load) {
	v.Load = l
	v.Resnapshot = l.Awaited || v.Ready && l.Phase != Following
}

// Current reports whether the stored rows are complete, unless the version has failed.
func (v *Version) Current() bool { return v.Ready && !v.CatchingUp }

// Stopped reports whether a failure has ended the job of the version.
func (v *Version) Stopped() bool { return v.Failure != nil && !v.Failure.Recoverable }

// Failure is the error of a job.
type Failure struct {
	SQLState string `json:"sqlstate"`
	Message  string `json:"message"`
	Hint     string `json:"hint,omitempty"`
	// Recoverable indicates that the job continues, and that the failure ends when its failing rows are retracted or skipped.
	Recoverable bool `json:"recoverable,omitempty"`
}

// DeriveFailures sets the failures of a view's versions from their failing rows. A failing row ends a backfill.
func (o *Object) DeriveFailures() {
	for _, v := range o.Versions() {
		switch {
		case v.Stopped():
		case v.FailingRow.Message == "" || v.SkipsFailingRows:
			v.Failure = nil
		default:
			v.Failure = &Failure{SQLState: v.FailingRow.SQLState, Message: v.FailingRow.Message, Recoverable: v.Ready}
		}
	}
}

// Column is a column of a relation.
type Column struct {
	Name    string `json:"name"`
	Type    Type   `json:"type"`
	NotNull bool   `json:"not_null,omitempty"`
	// Padded indicates a column of a table that was declared as char(n). Its values are stored without trailing spaces.
	Padded bool `json:"padded,omitempty"`
	// Default is an expression, or "".
	Default  string `json:"default,omitempty"`
	Identity bool   `json:"identity,omitempty"`
	// Always indicates that an identity column is GENERATED ALWAYS.
	Always  bool   `json:"always,omitempty"`
	Comment string `json:"comment,omitempty"`
	// Followed indicates that a source has added the column by itself. Dropped indicates that its table has lost it since, so it is NULL.
	Followed bool `json:"followed,omitempty"`
	Dropped  bool `json:"dropped,omitempty"`
}

// Type is a data type, which is stored as its declaration in SQL.
type Type struct{ table.Type }

// MarshalText implements [encoding.TextMarshaler].
func (t Type) MarshalText() ([]byte, error) { return []byte(t.Declaration()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (t *Type) UnmarshalText(text []byte) error {
	parsed, err := parse.TypeNamed(string(text), parse.Place{})
	if err == nil {
		t.Type, err = bind.TypeOf(parsed)
	}
	if err != nil {
		return fmt.Errorf("the stored type %q: %w", text, err)
	}
	return nil
}

// ColumnsOf returns nullable columns with the names and types of a query's.
func ColumnsOf(result []table.Column) []Column {
	columns := make([]Column, len(result))
	for i, c := range result {
		columns[i] = Column{Name: c.Name, Type: Type{c.Type}}
	}
	return columns
}

// TableColumns returns the columns as queries see them.
func (v *Version) TableColumns() []table.Column {
	columns := make([]table.Column, len(v.Columns))
	for i, c := range v.Columns {
		columns[i] = table.Column{Name: c.Name, Type: c.Type.Type, Optional: !c.NotNull}
	}
	return columns
}

// Column returns the index of the column with a name, or -1.
func (v *Version) Column(name string) int {
	return slices.IndexFunc(v.Columns, func(c Column) bool { return c.Name == name })
}

// Extends reports whether the columns begin with the names and types of some others.
func (v *Version) Extends(columns []Column) bool {
	return len(v.Columns) >= len(columns) && slices.EqualFunc(v.Columns[:len(columns)], columns, func(a, b Column) bool {
		return a.Name == b.Name && a.Type.Declaration() == b.Type.Declaration()
	})
}

// IsRelation reports whether a query can read the object.
func (o *Object) IsRelation() bool { return o.Schema != 0 && o.Kind != Index && o.Kind != Sink }

// HasConnector reports whether the object is a source or an external table.
func (o *Object) HasConnector() bool { return o.Kind == Source || o.Kind == External }

// Versions returns the current version, and the next one if there is one.
func (o *Object) Versions() []*Version {
	if o.Next != nil {
		return []*Version{&o.Version, o.Next}
	}
	return []*Version{&o.Version}
}

// VersionIn returns the version with a storage id, or nil.
func (o *Object) VersionIn(storage ID) *Version {
	switch {
	case o.Storage == storage:
		return &o.Version
	case o.Next != nil && o.Next.Storage == storage:
		return o.Next
	}
	return nil
}

// Option returns the value of a connector's option, or "".
func (o *Object) Option(key string) string {
	if i := slices.IndexFunc(o.Options, func(option Option) bool { return option.Key == key }); i >= 0 {
		return o.Options[i].Value
	}
	return ""
}

package api

// Catalog describes the databases of the SQL server.
type Catalog struct {
	// Agent is the name of the agent that runs the SQL server.
	Agent     string     `json:"agent"`
	Databases []Database `json:"databases"`
	// Standbys has an entry for each other server with listen.postgres.
	Standbys []Standby `json:"standbys,omitempty"`
}

// Standby describes a server's copy of the databases.
type Standby struct {
	Agent string `json:"agent"`
	// Ready indicates that it has all databases, serves read-only sessions and can take over quickly.
	Ready bool `json:"ready"`
	// LagSeconds is the time by which it is behind the primary.
	LagSeconds float64 `json:"lag_seconds"`
	// Error says why it is not following the primary.
	Error string `json:"error,omitempty"`
}

// Database describes a database and its objects.
type Database struct {
	Name string `json:"name"`
	// Checkpoint is the number of the latest checkpoint.
	Checkpoint int64 `json:"checkpoint"`
	// Committed is the time of that checkpoint, in Unix microseconds.
	Committed int64 `json:"committed"`
	// Error is the reason why no checkpoint can be committed, if there is one.
	Error   string           `json:"error,omitempty"`
	Objects []DatabaseObject `json:"objects"`
}

// DatabaseObject is a table, source, view, index or sink.
type DatabaseObject struct {
	ID     string `json:"id"`
	Schema string `json:"schema"`
	Name   string `json:"name"`
	Kind   string `json:"kind"`
	// State is ready, backfilling, replacing, recovering, blocked, retrying or failed. It is empty if nothing is stored for the object.
	State string `json:"state,omitempty"`
	// Error is the cause of the state blocked, retrying or failed.
	Error string `json:"error,omitempty"`
	// Inputs has the ids of the objects that this one depends on.
	Inputs []string `json:"inputs"`
	// Rows and Bytes measure the stored rows.
	Rows  int64 `json:"rows"`
	Bytes int64 `json:"bytes"`
	// StateBytes is the size of the keyed state of the object's job.
	StateBytes int64 `json:"state_bytes"`
	// Changed is the time of the latest change to the rows, in Unix microseconds, or 0.
	Changed int64 `json:"changed"`
	// LagSeconds is how far the object is behind its inputs. It is absent if that is unknown, as after a failure.
	LagSeconds *float64 `json:"lag_seconds,omitempty"`
	// BusySeconds is the time that the object's job has worked since the SQL server started.
	BusySeconds float64 `json:"busy_seconds"`
	// RowsIn and RowsOut count the changes that the job has read and emitted in that time.
	RowsIn  int64 `json:"rows_in"`
	RowsOut int64 `json:"rows_out"`
	// BackfillRows is the number of rows that a backfill has read, of about BackfillTotal.
	BackfillRows  int64 `json:"backfill_rows,omitempty"`
	BackfillTotal int64 `json:"backfill_total,omitempty"`
	// Warning says what delays the object although it has not failed, such as a lock for which a sink waits.
	Warning string `json:"warning,omitempty"`
	// BadRecords counts the records that a source or a sink has skipped since its job started, or the failing rows of a view.
	BadRecords int64 `json:"bad_records,omitempty"`
	// LastBadRecord is the error of the latest of them. It requires the role data.
	LastBadRecord string `json:"last_bad_record,omitempty"`
	// LateRecords counts the late rows that the job has dropped since it started.
	LateRecords int64 `json:"late_records,omitempty"`
	// LastLateRecord says when the latest of them was due, and when it arrived.
	LastLateRecord string `json:"last_late_record,omitempty"`
	// Watermark is that of the object or its slowest input, in Unix microseconds.
	Watermark *int64 `json:"watermark,omitempty"`
	// WatermarkHeldBy names a partition that holds back the watermark.
	WatermarkHeldBy string `json:"watermark_held_by,omitempty"`
	// BacklogRecords is the number of records that a source has not read yet, if it measures that.
	BacklogRecords *int64 `json:"backlog_records,omitempty"`
	// BacklogBytes is the number of bytes that a source has not read yet, if it measures that.
	BacklogBytes *int64 `json:"backlog_bytes,omitempty"`
	// BlockingSeconds is how long the database's next checkpoint has been waiting for the object.
	BlockingSeconds float64 `json:"blocking_seconds,omitempty"`
	// Definition is the object's SQL. It requires the role data.
	Definition string `json:"definition,omitempty"`
}

// DatabaseQuery is a script to run in a new session of a database. Each statement commits, unless it is between BEGIN
// and COMMIT. The result is that of the last statement that returns rows.
type DatabaseQuery struct {
	Database string `json:"database"`
	Text     string `json:"text"`
}

// DatabaseProtocol is the value of the header Upgrade that turns a connection into one of the PostgreSQL protocol.
const DatabaseProtocol = "postgresql"

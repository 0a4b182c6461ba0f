package database

import (
	"context"
	"fmt"
	"log/slog"
	"net"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/stream"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/table"
)

// DefaultName is the name of the database that every server has.
const DefaultName = "weir"

// Options configure a [Server].
type Options struct {
	// Location is the directory or URL of checkpoint storage that has all durable data. It is required.
	Location string
	// Work is a local directory for working files. The server empties it, except for the copies of the databases,
	// which it uses again if they belong to Location. It is required.
	Work string
	// Host runs the jobs. It is required.
	Host host.Host
	// Drivers are the connectors that tables may use, in addition to files.
	Drivers []connector.Driver
	// Memory is the memory limit of the process in bytes. The keyed state of the host should get [StateMemory] of it.
	// Default: 1 GiB.
	Memory int64
	// SecretKey has the 32 bytes with which secrets are encrypted. Without it, CREATE SECRET fails.
	SecretKey []byte
	// Secret, if set, returns a secret that the catalog lacks.
	Secret func(name string) (value string, ok bool)
	// Streams, if set, returns the names of the streams that have a schema.
	Streams func(ctx context.Context) ([]string, error)
	// OwnStreams, if set, is the default connection of the connector stream, with the permission to manage streams. Sources then keep
	// their rows in those streams, which wait for this server before they delete records.
	OwnStreams *stream.Connection
	// ClusterStreams and ClusterJobs, if set, return what SHOW STREAMS and SHOW JOBS list of the cluster.
	ClusterStreams func(ctx context.Context) ([]ClusterStream, error)
	ClusterJobs    func(ctx context.Context) ([]ClusterJob, error)
	// MaxFormat, if set, returns the latest version of the stored format that may be written. It is called now and then until that is
	// [LatestFormat], which is the default. The version of a database never falls.
	MaxFormat func() int
	// DialPrimary, if set, makes the server a standby, except during [Server.Lead]. It returns an authenticated connection whose other end
	// the current primary passes to [Server.ServeStandby]. It is called concurrently, and again after an error.
	DialPrimary func(ctx context.Context) (net.Conn, error)
	// ConfirmLeader, if set, returns nil only if no other server had been elected between the election that caused the current call of
	// [Server.Lead] and its own call. Reads then continue while the storage is unavailable. Either all servers set it, or none.
	ConfirmLeader func(ctx context.Context) error
	// Embedded indicates that the server ends with its only client. A new source is then awaited however long its input is.
	Embedded bool
	// Temporary indicates that the storage is deleted afterwards, so that a replication could not resume.
	Temporary bool
	// Peers, if set, reaches the other servers of a cluster.
	Peers Peers
	// Log receives what concerns no client. Default: nothing is logged.
	Log *slog.Logger

	testing testOptions
}

// ClusterStream is a row of SHOW STREAMS.
type ClusterStream struct {
	Name       string
	Partitions int32
	// SchemaRevision changes whenever the columns of the stream may have changed. If it is empty, they are not cached.
	SchemaRevision string
}

// ClusterJob is a job that the cluster runs outside its databases.
type ClusterJob struct{ Name, State, Detail string }

// StateMemory returns the part of [Options.Memory] that is for the keyed state of views.
func StateMemory(process int64) int64 { return process * 3 / 10 }

// ConnOptions configure a [Conn].
type ConnOptions struct {
	Database, User string
	// ReadOnly restricts the connection to queries of the catalog's objects.
	ReadOnly bool
	// Replica makes a session that never writes, runs on a standby too, and stays open when the primary changes. Each of its statements
	// sees every commit that has returned.
	Replica bool
	// Settings are the initial values of run-time parameters, such as search_path.
	Settings map[string]string
	// Notice, if set, receives warnings and notices. It is called only during a method of the connection or of its results, on the
	// caller's goroutine.
	Notice func(*Error)
	// Interrupt, if set, is called by pg_cancel_backend and pg_terminate_backend, on any goroutine. It must cancel the context of the
	// running statement, if there is one, with the error as the cause. If the error is FATAL, it must also have the connection closed.
	Interrupt func(*Error)

	// processID is that of a session which has moved here.
	processID int32
}

// Error is an error or a notice, with the fields of PostgreSQL's ErrorResponse. Every error of a [Conn] has this type.
type Error struct {
	// Severity is ERROR, FATAL, WARNING or NOTICE. After FATAL the connection must be closed.
	Severity string
	// Code is the SQLSTATE.
	Code                  string
	Message, Detail, Hint string
	// Position counts the characters of the statement's text from 1. It is 0 if the error has none.
	Position int

	// origin is the structure of the error from which this one was converted, with remedies that can be worded again.
	origin *flow.Explanation
}

// Errorf returns an error with a SQLSTATE.
func Errorf(code, format string, args ...any) *Error {
	return &Error{Severity: "ERROR", Code: code, Message: fmt.Sprintf(format, args...)}
}

// WithHint sets the remedy of the error.
func (e *Error) WithHint(format string, args ...any) *Error {
	e.Hint = fmt.Sprintf(format, args...)
	e.origin = nil
	return e
}

func (e *Error) Error() string {
	if e.Hint != "" {
		return e.Message + "; " + e.Hint
	}
	return e.Message
}

// Description is what is known of a statement before it runs.
type Description struct {
	// Parameters has the type of each parameter.
	Parameters []table.Type
	// Columns is nil if the statement returns no rows.
	Columns []table.Column
}

// Argument is the value of a parameter, in the form that [table.Vector.SetText] accepts.
type Argument struct {
	Text string
	Null bool
}

// Result is the outcome of a statement.
type Result struct {
	// Tag is the command tag. With Counted, the number of rows that the caller has read or loaded must be appended to it.
	Tag     string
	Counted bool
	// Columns are those of Rows or of Load. They are nil if there is neither.
	Columns []table.Column
	// Rows is set if the statement returns rows. The caller must close it.
	Rows Rows
	// Live indicates that the rows may never end, so that the caller must not buffer them.
	Live bool
	// Binary indicates that the rows come from a BINARY cursor.
	Binary bool
	// Copy is set for COPY … TO STDOUT and COPY … FROM STDIN. It maps the lower-case names of the options to their values. A list of
	// columns is a JSON array.
	Copy map[string]string
	// Load is set for COPY … FROM STDIN, and must be called before any other method of the connection. It reads chunks of Columns
	// from next, until that returns nil or an error.
	Load func(ctx context.Context, next func() (*table.Chunk, error)) error
}

// Rows are the rows of a result. They stay readable while other statements run, until the transaction ends.
type Rows interface {
	// Next returns the next rows, without a selection vector, or nil at the end. The chunk is not empty, and stays valid. An error
	// aborts the transaction.
	Next(ctx context.Context) (*table.Chunk, error)
	// Close may be called more than once.
	Close()
}

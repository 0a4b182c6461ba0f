// Package txsink is the commit protocol of all sinks whose target has transactions: those of PostgreSQL and MySQL, the database
// targets of a replication, and a connector.Sink with Begin. A target supplies a [Connection], and each of its tables a [Sink].
//
// Invariants:
//
//  1. The rows of a checkpoint and its commit marker are written in one transaction, which the sinks of a commit group share.
//  2. A transaction locks its markers before it reads anything else, so it sees the commits for which it has waited. It locks
//     them in the order of their origins, so two runs of a job cannot deadlock on them.
//  3. Each sink has its own marker, so a checkpoint that an earlier release has written to only some of them is completed.
//  4. Tables are written in the order of their foreign keys, and otherwise of their names, as other jobs write them.
//
// A [Committer] belongs to the goroutine that calls it.
package txsink

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/engine/commitgroup"
	"github.com/weirflow/weir/operator"
)

// Name is the name of a table. Schema is the database in MySQL, and may be empty.
type Name struct{ Schema, Table string }

// Connection runs one transaction at a time.
type Connection interface {
	// Begin connects if necessary. tables describes what the transaction writes.
	Begin(ctx context.Context, tables string) error
	// Marker locks and returns a commit marker.
	Marker(ctx context.Context, o claim.Origin) (m claim.Mark, exists bool, err error)
	SetMarker(ctx context.Context, o claim.Origin, m claim.Mark) error
	// References returns the foreign keys between some tables that the target checks in this transaction.
	References(ctx context.Context, tables []Name) ([]commitgroup.Reference, error)
	Commit(ctx context.Context) error
	// Close aborts the transaction, if there is one. Begin may follow.
	Close() error
	// Retry reports whether to repeat a transaction that has been failing for some time, and the shortest pause before that.
	Retry(err error, failing time.Duration) (time.Duration, bool)
}

// Sink writes what the writers of one sink have staged. It receives the connection of any sink of its group.
type Sink interface {
	// Start checks the target when an attempt begins, before the commit marker is reset.
	Start(ctx context.Context, conn Connection, restored flow.Epoch) error
	// Started is called after the sink has been claimed. wrote indicates that an earlier run of the job has committed to it.
	Started(ctx context.Context, conn Connection, wrote bool) error
	Write(ctx context.Context, conn Connection, s *Share, turn commitgroup.Turn) error
	// Explain classifies an error. shares are those that it concerns, of which a start has none.
	Explain(doing string, shares []Share, err error) error
}

// Config describes a sink.
type Config struct {
	// Kind is the name of the connector, and Label that of the table in messages.
	Kind, Label string
	Table       Name
	Conn        Connection
	Sink        Sink
	// Committed, if set, is called when the target has acknowledged some checkpoints.
	Committed func([]operator.Committable)
}

// Committer is the committer of a [Sink]. A type that embeds it joins a commit group by adding the method CommitGroup.
type Committer struct {
	claim.Claim
	// Marked is the commit marker that was locked last.
	Marked claim.Mark
	config Config
	job    *operator.CommitterContext
}

var _ interface {
	operator.Committer
	operator.Recoverer
	operator.AtomicCommitter
	operator.Auditor
} = (*Committer)(nil)

// New returns a committer that has not connected.
func New(job *operator.CommitterContext, config Config) *Committer {
	own := claim.Origin{Job: string(job.Job), Operator: string(job.Operator)}
	return &Committer{config: config, job: job, Claim: claim.Claim{Own: own, Attempt: job.Attempt, Run: strconv.FormatUint(rand.Uint64(), 36)}}
}

// Close ends the connection.
func (c *Committer) Close() error { return c.config.Conn.Close() }

// Records implements [operator.Auditor].
func (*Committer) Records(data [][]byte) (int64, error) { return Records(data) }

// Recover fences earlier runs, and sets the marker to the checkpoint from which the job resumes.
func (c *Committer) Recover(ctx context.Context, restored flow.Epoch) error {
	return group{c}.recover(ctx, restored)
}

// RecoverTogether implements [commitgroup.Recoverer].
func (*Committer) RecoverTogether(ctx context.Context, members []commitgroup.Member, restored flow.Epoch) error {
	return groupOf(members).recover(ctx, restored)
}

// Commit writes the rows of a checkpoint, unless they have been written.
func (c *Committer) Commit(ctx context.Context, epoch flow.Epoch, data [][]byte) error {
	return c.CommitAll(ctx, []operator.Committable{{Epoch: epoch, Prepared: data}})
}

// CommitAll writes the rows of several checkpoints in one transaction, except those that have been written.
func (c *Committer) CommitAll(ctx context.Context, all []operator.Committable) error {
	return group{c}.commitAll(ctx, []commitgroup.Member{{Committables: all}})
}

// CommitTogether implements [commitgroup.Committer].
func (*Committer) CommitTogether(ctx context.Context, members []commitgroup.Member) error {
	return groupOf(members).commitAll(ctx, members)
}

// CommitShare writes one result of [Shares].
func (c *Committer) CommitShare(ctx context.Context, s Share) error {
	return group{c}.commit(ctx, []Share{s})
}

// tries is how often a transaction is tried. The engine then repeats the commit for a while, and finally restarts the job.
const tries = 3

// errDone ends a transaction that has nothing to do.
var errDone = errors.New("already written")

// Transact calls do in a transaction, and retries it. If the answer to a commit is lost, the marker tells the next try its outcome.
func (c *Committer) Transact(ctx context.Context, tables string, do func(Connection) error) error {
	conn := c.config.Conn
	var failed time.Time
	for try := 1; ; try++ {
		err := conn.Begin(ctx, tables)
		if err == nil {
			err = do(conn)
		}
		if err == nil {
			err = conn.Commit(ctx)
		}
		if err == nil {
			return nil
		}
		if closed := conn.Close(); errors.Is(err, errDone) {
			err = closed
		}
		if _, fenced := errors.AsType[*MarkerError](err); fenced || err == nil || try == tries || ctx.Err() != nil {
			return err
		}
		failed = cmp.Or(failed, time.Now())
		pause, again := conn.Retry(err, time.Since(failed))
		if !again {
			return err
		}
		c.job.Log.Warn(c.config.Kind+": transaction failed, retrying", "sink", c.job.Name, "err", err, "try", try)
		if retry.Sleep(ctx, max(pause, retry.Backoff{Min: 100 * time.Millisecond, Max: time.Second}.Delay(try))) != nil {
			return context.Cause(ctx)
		}
	}
}

// Lock locks the marker of a share, and sets its parts.
func (c *Committer) Lock(ctx context.Context, conn Connection, s *Share) error {
	now, exists, err := conn.Marker(ctx, s.Origin)
	if err != nil {
		return err
	}
	c.Marked = now
	s.Parts, err = s.Unwritten(func(at claim.Mark) (bool, error) { return c.Written(s.Origin, now, exists, at) })
	if err != nil {
		return &MarkerError{Err: err, Origin: s.Origin, Exists: exists, Now: now, At: s.Last(), Attempt: c.Attempt}
	}
	return nil
}

package database

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/database/internal/pgcatalog"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// Peers carry requests to [Server.AnswerPeer] of the other servers of a cluster. They let a session see the sessions of all servers,
// and the jobs, which only the primary runs.
type Peers interface {
	AskPrimary(ctx context.Context, request []byte) ([]byte, error)
	// AskOthers returns the answers that it has received, and an error about the servers that have given none.
	AskOthers(ctx context.Context, request []byte) ([][]byte, error)
}

const (
	// peerTimeout is how long a statement waits for a server that it can do without.
	peerTimeout = 3 * time.Second
	// primaryRowsTimeout is how long it waits for the rows that only the primary has.
	primaryRowsTimeout = 30 * time.Second
)

// The kinds of requests.
const (
	peerSessions = "sessions"
	peerBlockers = "blockers"
	peerSignal   = "signal"
	peerRelation = "relation"
	peerJobs     = "jobs"
)

type peerRequest struct {
	Kind               string
	Database, Relation string
	// ProcessID is the session that the request is about, and Viewer the one that asks.
	ProcessID, Viewer int32
	Terminate         bool
	Wait              time.Duration
}

type peerAnswer struct {
	Error    *Error
	Sessions []pgcatalog.Backend
	Blockers []int32
	Signal   signalOutcome
	Columns  []table.Column
	Rows     table.Chunk
}

// AnswerPeer answers a request of [Peers].
func (s *Server) AnswerPeer(ctx context.Context, request []byte) ([]byte, error) {
	var q peerRequest
	if err := unpack.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	var a peerAnswer
	switch q.Kind {
	case peerSessions:
		a.Sessions = s.sessions.describe()
	case peerBlockers:
		a.Blockers = s.sessions.blockers(q.ProcessID)
	case peerSignal:
		a.Signal = s.sessions.signal(ctx, q)
	case peerRelation, peerJobs:
		err := s.describeJobs(ctx, q, &a)
		if !s.IsPrimary() {
			return nil, errors.New("this server is no longer the primary")
		} else if err != nil {
			a.Error = clientError(err, "", dataError)
		}
	default:
		return nil, fmt.Errorf("unknown request %q", q.Kind)
	}
	return msgpack.Marshal(&a)
}

// describeJobs adds the rows of a monitoring relation, or those of the replications.
func (s *Server) describeJobs(ctx context.Context, q peerRequest, a *peerAnswer) (err error) {
	defer recoverAs(&err)
	d, err := s.attach(q.Database)
	if err != nil {
		return err
	}
	defer d.connections.Add(-1)
	latest := d.acquire()
	defer latest.release()
	r := &resolver{d: d, snapshot: latest, catalog: latest.catalog, ctx: ctx}
	if q.Kind == peerJobs {
		rows := r.replicationRows()
		a.Columns = rows.columns
		a.Rows = rows.chunk
		return nil
	}
	relation, err := r.monitoringRelation([]string{monitoringSchema, q.Relation})
	if err != nil {
		return err
	}
	stored, ok := relation.(*exec.Stored)
	if !ok {
		return Errorf("42P01", "the primary has no relation %s.%s", monitoringSchema, q.Relation).WithHint("upgrade all servers")
	}
	a.Columns = stored.Of.Columns
	a.Rows = stored.Chunks[0]
	return nil
}

// jobsAreRemote reports whether another server must be asked about the jobs.
func (s *Server) jobsAreRemote() bool { return s.o.Peers != nil && !s.IsPrimary() }

// jobRelations are the monitoring relations that depend on running jobs, and not only on the snapshot.
var jobRelations = []string{"objects", "status", "failing_rows", "operators", "stream_usage", "cdc"}

// primaryRelation fetches one of the jobRelations.
func (r *resolver) primaryRelation(ctx context.Context, name string) (logical.Table, error) {
	rows, err := r.primaryRows(ctx, peerRelation, name)
	if err != nil {
		return nil, err
	}
	if name == "status" { // Clients pass this checkpoint to SUBSCRIBE, so it must be the one that they read.
		own := newRows("checkpoint bigint", "committed_at timestamptz")
		own.add(int64(r.snapshot.epoch), orNull(r.snapshot.committed.UnixMicro()))
		copy(rows.chunk.Columns, own.chunk.Columns)
	}
	return &exec.Stored{Of: table.Schema{Columns: rows.columns}, Chunks: []table.Chunk{rows.chunk}}, nil
}

// primaryRows fetches rows from the primary, and waits for the next one if there is a switch.
func (r *resolver) primaryRows(ctx context.Context, kind, relation string) (*rowsOf, error) {
	request, err := msgpack.Marshal(peerRequest{Kind: kind, Database: r.d.name, Relation: relation})
	if err != nil {
		return nil, err
	}
	waiting, cancel := context.WithTimeout(ctx, primaryRowsTimeout)
	defer cancel()
	backoff := retry.Backoff{Min: 10 * time.Millisecond, Max: 250 * time.Millisecond}
	for {
		var a peerAnswer
		data, err := r.d.server.o.Peers.AskPrimary(waiting, request)
		if err == nil {
			err = unpack.Unmarshal(data, &a)
		}
		switch {
		case a.Error != nil:
			return nil, a.Error
		case err == nil:
			return &rowsOf{columns: a.Columns, chunk: a.Rows}, nil
		case backoff.Wait(waiting) == nil:
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		default:
			return nil, Errorf("57P03", "the primary, which runs the jobs, is unavailable: %v", err).WithHint("try again")
		}
	}
}

// askOthers returns the answers of the other servers, and warns the client if some are missing.
func (c *Conn) askOthers(ctx context.Context, q peerRequest) []peerAnswer {
	peers := c.database().server.o.Peers
	if peers == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout+q.Wait)
	defer cancel()
	var encoded [][]byte
	request, err := msgpack.Marshal(q)
	if err == nil {
		encoded, err = peers.AskOthers(ctx, request)
	}
	answers := make([]peerAnswer, len(encoded))
	for i, data := range encoded {
		err = errors.Join(err, unpack.Unmarshal(data, &answers[i]))
	}
	if err != nil {
		c.notify("WARNING", "01000", "the sessions of some servers are not included: %v", err)
	}
	return answers
}

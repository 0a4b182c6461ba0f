package pgcatalog

import (
	"context"
	"math"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/parse"
)

// Backends are the connections to all databases of the server.
type Backends interface {
	List() []Backend
	// Blockers returns the connections that hold the lock for which a connection waits, or are ahead of it in the queue.
	Blockers(processID int32) []int32
	// Signal cancels the statement of a connection, or terminates the connection and waits up to some time for its end. It reports
	// whether it has succeeded.
	Signal(ctx context.Context, processID int32, terminate bool, wait time.Duration) bool
}

// Backend is a row of pg_stat_activity. A zero time is NULL.
type Backend struct {
	ProcessID                                        int32
	DatabaseID                                       metadata.ID
	Database, User, Application, State, Query        string
	Start, TransactionStart, QueryStart, StateChange time.Time
	// Blocked indicates that it waits for a lock, and Committing that it waits for a checkpoint.
	Blocked, Committing bool
}

func activity(m *model, add func(row)) {
	if m.Backends == nil {
		return
	}
	instant := func(t time.Time) any { return choose[any](t.IsZero(), nil, t.UnixMicro()) }
	for _, b := range m.Backends.List() {
		r := row{"datid": b.DatabaseID, "datname": b.Database, "pid": b.ProcessID, "usename": b.User, "application_name": b.Application,
			"backend_start": instant(b.Start), "xact_start": instant(b.TransactionStart), "query_start": instant(b.QueryStart),
			"state_change": instant(b.StateChange), "state": b.State, "query": b.Query, "backend_type": "client backend"}
		for oid, name := range m.roles() {
			if name == b.User {
				r["usesysid"] = oid
			}
		}
		if b.Blocked {
			r["wait_event_type"], r["wait_event"] = "Lock", "relation"
		} else if b.Committing {
			r["wait_event_type"], r["wait_event"] = "IPC", "CheckpointDone"
		} else if b.State != "active" {
			r["wait_event_type"], r["wait_event"] = "Client", "ClientRead"
		}
		add(r)
	}
}

// processID returns the first argument, or 0, which no connection has, if that is out of range.
func (a arguments) processID() int32 {
	if id := a.integer(0); id > 0 && id <= math.MaxInt32 {
		return int32(id)
	}
	return 0
}

func signal(name, signatures string, terminate bool) function {
	return function{signatures: signatures, compute: func(s *Snapshot, a arguments) (any, error) {
		var wait time.Duration
		if s.ReadOnly {
			return nil, parse.Errorf(parse.Place{}, name, "is not permitted, because this connection may only read").
				Instead("connect with a token that may submit jobs").WithState("42501")
		} else if a.given(1) && a.integer(1) < 0 {
			return nil, parse.Errorf(parse.Place{}, name, "has a negative timeout").WithState(parse.InvalidParameterValue)
		} else if a.given(1) {
			wait = time.Duration(min(a.integer(1), math.MaxInt32)) * time.Millisecond
		}
		return s.Backends.Signal(s.ctx, a.processID(), terminate, wait), nil
	}}
}

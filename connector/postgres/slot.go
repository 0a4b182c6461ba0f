package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
)

// ErrGap is wrapped by the error of a source when the server no longer has the changes after the source's position.
var ErrGap = errors.New("changes are missing")

// slot is what the server says of a replication slot, and of itself.
type slot struct {
	There     bool
	Local     bool          // it is a pgoutput slot of the source's database
	Active    bool          // it has a consumer
	Status    string        // wal_status: lost once the server has removed what it had kept
	Restart   pglogrepl.LSN // from where on the server keeps its log for it
	Confirmed pglogrepl.LSN // up to where its reader has confirmed
	System    string        // the server's number
	Now       pglogrepl.LSN // the end of the server's log
	Standby   bool          // the server is in recovery
	Failover  bool          // standbys may synchronise it
	Synced    bool          // it was synchronised from a primary
	Invalid   string        // why the server has invalidated it, from PostgreSQL 16 on
}

func (s *source) lookSlot(ctx context.Context, conn *pgx.Conn) (slot, error) {
	var found slot
	var restart, confirmed, now string
	err := conn.QueryRow(ctx, `SELECT (SELECT system_identifier::text FROM pg_control_system()), `+walEnd+`::text, slot_name IS NOT NULL, coalesce(active, false),
			coalesce(wal_status, ''), coalesce(restart_lsn, '0/0')::text, coalesce(confirmed_flush_lsn, '0/0')::text,
			coalesce(plugin = 'pgoutput' AND database = current_database(), false), pg_is_in_recovery(),
			(newer->>'failover')::bool IS TRUE, (newer->>'synced')::bool IS TRUE,
			coalesce(newer->>'invalidation_reason', CASE WHEN newer->>'conflicting' = 'true' THEN 'conflicting' END, '')
		FROM (SELECT) AS one LEFT JOIN pg_replication_slots s ON slot_name = $1, to_jsonb(s) AS newer`, s.slot).
		Scan(&found.System, &now, &found.There, &found.Active, &found.Status, &restart, &confirmed, &found.Local,
			&found.Standby, &found.Failover, &found.Synced, &found.Invalid)
	for _, p := range []struct {
		to   *pglogrepl.LSN
		text string
	}{{&found.Now, now}, {&found.Restart, restart}, {&found.Confirmed, confirmed}} {
		if err == nil {
			*p.to, err = pglogrepl.ParseLSN(p.text)
		}
	}
	return found, err
}

// goesOn says why the slot does not have all that comes behind a place, if it hasn't. The server does not: where a slot was confirmed
// further than it is asked for, it begins there without a word.
func (s *slot) goesOn(name string, at place) error {
	why := ""
	switch {
	case at.System != "" && s.System != at.System:
		why = fmt.Sprintf("the job has read the WAL of another server (%s; this server is %s)", at.System, s.System)
	case s.Standby && s.Synced:
		return &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: fmt.Errorf("the server is a standby, on which the replication "+
			"slot %q is only a copy of the primary's: promote the standby, or name the primary in the URL", name)}
	case s.Standby && !s.There:
		why = fmt.Sprintf("the server is a standby without the replication slot %q; if the job has read from another server, name that in the URL", name)
	case s.Invalid != "" && s.Invalid != "wal_removed":
		why = fmt.Sprintf("the server has invalidated the replication slot %q (%s)", name, s.Invalid)
		if s.Standby {
			why += "; a standby needs hot_standby_feedback = on and primary_slot_name, and its primary wal_level = logical"
		}
	case s.Standby && s.Now < pglogrepl.LSN(at.LSN): // After a restart it replays some WAL again.
		return &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: fmt.Errorf(
			"the standby has replayed the WAL up to %s, but the job has read up to %s: wait until it has caught up", s.Now, pglogrepl.LSN(at.LSN))}
	case s.Now < pglogrepl.LSN(at.LSN):
		why = fmt.Sprintf("the server's WAL ends at %s, but the job has read up to %s: the server was restored from a backup", s.Now, pglogrepl.LSN(at.LSN))
	case !s.There:
		why = fmt.Sprintf("the replication slot %q was dropped", name)
	case s.Status == "lost":
		why = fmt.Sprintf("the server has removed the WAL that the replication slot %q retained, because it exceeded max_slot_wal_keep_size", name)
	case s.Confirmed > pglogrepl.LSN(at.LSN):
		why = fmt.Sprintf("the replication slot %q starts at %s, but the job has read only up to %s: the slot was dropped and recreated, another consumer has read from it, or the job is resuming from an old checkpoint",
			name, s.Confirmed, pglogrepl.LSN(at.LSN))
	default:
		return nil
	}
	if s.Standby && s.There { // No record would allow the job to drop it.
		why += fmt.Sprintf("; first run SELECT pg_drop_replication_slot('%s') on the standby", name)
	}
	return gap(why)
}

// gap returns the error of a job that needs a new snapshot.
func gap(why string) error {
	return &flow.Failure{Domain: flow.DomainExternal, Cause: flow.CodePositionLost.Wrap(fmt.Errorf("%w: %s", ErrGap, why),
		dbrow.ResnapshotAfterGap)}
}

// muchLog is how much log a slot may hold back before people are told.
const muchLog = 1 << 30

// warning says that a slot holds back the server's disk, if it does.
func (s *slot) warning(name string, confirmed pglogrepl.LSN) string {
	held := int64(s.Now - s.Restart)
	if s.Now < s.Restart || held < muchLog && s.Status != "unreserved" {
		return ""
	}
	why := "the job has not yet committed the changes in it"
	if s.Now-confirmed < muchLog/2 {
		why = "a long-running transaction on the server prevents its removal"
	}
	more := ""
	if s.Status == "unreserved" {
		more = "; the server is about to remove this WAL, and the job would then need a new snapshot"
	}
	return fmt.Sprintf("the replication slot %q retains %.1f GB of WAL on the server's disk: %s%s", name, float64(held)/1e9, why, more)
}

// slotCheckInterval is how often the source checks how much WAL its slot retains.
const slotCheckInterval = time.Minute

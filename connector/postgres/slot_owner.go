package postgres

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/retry"
)

// A replication slot has neither an owner nor a comment, so the job that owns it is recorded in a line of the comment on
// the job's publication.

func ownerPrefix(slot string) string { return ownerComment + slot + " belongs to job " }

const ownerComment = "Weir: replication slot "

// withOwner returns a comment in which job is the only owner of a slot. If job is empty, the slot has none.
func withOwner(comment, slot string, job flow.JobID) string {
	var lines []string
	if comment != "" {
		lines = slices.DeleteFunc(strings.Split(comment, "\n"), func(line string) bool { return strings.HasPrefix(line, ownerPrefix(slot)) })
	}
	if job != "" {
		lines = append(lines, ownerPrefix(slot)+strconv.Quote(string(job)))
	}
	return strings.Join(lines, "\n")
}

// recordOwner records that the source's slot belongs to a job. It changes only publications that the user owns,
// and none on a standby.
func (s *source) recordOwner(ctx context.Context, conn *pgx.Conn, job flow.JobID) error {
	if isStandby(conn.PgConn()) {
		return nil
	}
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		// Jobs may share a publication.
		if _, err := tx.Exec(ctx, "SELECT pg_advisory_xact_lock(hashtext('weir slot owners'), 0)"); err != nil {
			return err
		}
		rows, _ := tx.Query(ctx, `SELECT pubname::text, coalesce(obj_description(oid, 'pg_publication'), '') FROM pg_publication
			WHERE pg_has_role(pubowner, 'USAGE')`)
		all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[struct{ Name, Comment string }])
		if err != nil {
			return err
		}
		for _, p := range all {
			owner := job
			if p.Name != s.publication {
				owner = ""
			}
			comment := withOwner(p.Comment, s.slot, owner)
			if comment == p.Comment {
				continue
			}
			if _, err := tx.Exec(ctx, "COMMENT ON PUBLICATION "+quoted(pgx.Identifier{p.Name})+" IS "+literal(comment)); err != nil {
				return err
			}
		}
		return nil
	})
}

// slotOwners returns the jobs that are recorded as owners of the source's slot, as quoted strings.
func (s *source) slotOwners(ctx context.Context, conn *pgx.Conn) ([]string, error) {
	rows, _ := conn.Query(ctx, `SELECT DISTINCT substr(line, length($1::text) + 1)
		FROM pg_publication, unnest(string_to_array(obj_description(oid, 'pg_publication'), E'\n')) AS line
		WHERE starts_with(line, $1::text)`, ownerPrefix(s.slot))
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

// checkOwner returns an error unless a job that starts with a new snapshot may drop the existing slot. created is the
// LSN at which this process has created a slot of that name, or 0.
func (s *source) checkOwner(found *slot, owners []string, job flow.JobID, created uint64) error {
	own := strconv.Quote(string(job))
	others := slices.DeleteFunc(slices.Clone(owners), func(owner string) bool { return owner == own })
	whose := "no record shows that it belongs to this job"
	switch {
	case !found.There:
		return nil
	case !found.Local:
		whose = "is not a pgoutput slot of this database"
	case len(others) > 0:
		whose = "belongs to job " + others[0] + ", which has another name or state location"
	case len(owners) > 0, created != 0 && uint64(found.Confirmed) == created:
		return nil
	}
	return userFailure("the replication slot %q already exists, and %s: give this job another slot with %s or, if nothing needs the slot "+
		"any more, run SELECT pg_drop_replication_slot('%[1]s')", s.slot, whose, s.optionName("postgres.Slot", "slot"))
}

// awaitOwnSlot returns an error if the source's slot exists and must not be dropped. It waits for the slot to become
// inactive, because the server takes a moment to notice that a process was killed.
func (c *capture) awaitOwnSlot(ctx context.Context, conn *pgx.Conn) (slot, error) {
	for start, logged := time.Now(), false; ; {
		found, err := c.lookSlot(ctx, conn)
		if err != nil {
			return found, err
		}
		owners, err := c.slotOwners(ctx, conn)
		if err != nil {
			return found, err
		}
		if err := c.checkOwner(&found, owners, c.job.Job, c.createdAt.Load()); err != nil || !found.Active {
			return found, err
		}
		switch waited := time.Since(start); {
		case waited > connectWait:
			return found, userFailure("the replication slot %q is in use: stop its consumer (see active_pid in pg_replication_slots), "+
				"or give this job another slot with %s", c.slot, c.optionName("postgres.Slot", "slot"))
		case waited > firstWaitReport && !logged:
			logged = true
			c.job.Log.Warn(fmt.Sprintf("postgres: waiting for the previous consumer of the replication slot %q to disconnect", c.slot))
		}
		if err := retry.Sleep(ctx, 100*time.Millisecond); err != nil {
			return found, err
		}
	}
}

// checkSharedSlot returns an error if another source of the job names the same slot on the same server.
func (s *source) checkSharedSlot(g *graph.Graph, own flow.OperatorID) error {
	if g == nil {
		return nil
	}
	server := fmt.Sprintf("%s:%d/", s.config.Host, s.config.Port)
	for _, o := range g.Operators {
		attrs := map[string]string{}
		for _, a := range o.Attrs {
			attrs[a.Key] = a.Value
		}
		if o.Kind == graph.KindSource && o.ID != own && attrs["slot"] == s.slot && strings.HasPrefix(attrs["database"], server) {
			return userFailure("the sources of %s and %s both use the replication slot %q, which can have only one consumer: "+
				"give each its own slot with %s", s.tableNames(), attrs["table"], s.slot, s.optionName("postgres.Slot", "slot"))
		}
	}
	return nil
}

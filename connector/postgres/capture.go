package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/discovery"
)

// capture holds the objects that the enumerator of a CDC source creates on the server, in one attempt.
//
// The snapshot comes from a temporary slot, so a job that fails before it has read the snapshot leaves no slot that would
// fill the server's disk. A job with checkpoints then copies it to its permanent slot. In a job without checkpoints, the
// reader copies it to a temporary slot of its own connection.
type capture struct {
	*source
	// origin is the source as it was configured. source differs from it if the publication is temporary, or tables are left out.
	origin *source
	job    discovery.Context
	// holder is the connection that owns the snapshot's slot. An error on it would drop the slot.
	holder *feed
	// temporary is the name of the temporary objects, without the last letter: s for the slot of the snapshot, r for the
	// slot of the reader, and p for the publication.
	temporary string
	// created is the publication to drop at the end, because no later run needs it.
	created string
	// start is the position at which the WAL continues after the snapshot.
	start place
}

// temporaryPrefix returns the prefix of the names of a source's temporary slots.
func (s *source) temporaryPrefix(job flow.JobID, source flow.OperatorID) string {
	return fmt.Sprintf("%s_%05x", s.slot, crc32.ChecksumIEEE([]byte(string(job)+"/"+string(source)))&0xfffff)
}

// prepare checks the server and the tables, creates the publication, and drops the slot of the job's earlier run. It
// returns the source with resolved tables.
func (c *capture) prepare(ctx context.Context, conn *pgx.Conn) (*source, error) {
	c.source = c.origin
	c.job = discovery.From(ctx)
	c.temporary = fmt.Sprintf("%s%06x", c.temporaryPrefix(c.job.Job, c.job.Operator), rand.Uint32()&0xffffff)
	defer c.reportWait(ctx, c.job.Log, conn.PgConn().PID(), "publish "+c.tableNames())()
	if _, err := conn.Exec(ctx, disableTimeouts(false)+"; SET jit = off"); err != nil {
		return nil, err
	}
	if err := c.checkCapture(ctx, conn, c.job.Log); err != nil {
		return nil, err
	}
	if err := c.leaveOutInvalid(ctx, conn); err != nil {
		return nil, err
	}
	tables, _, err := c.describeTables(ctx, conn)
	if err != nil {
		return nil, err
	}
	resolved, err := c.resolveReadable(ctx, conn)
	if err != nil {
		return nil, err
	}
	err = c.claimSlot(ctx, conn, func() error {
		err := dropAbandonedPublications(ctx, conn)
		if err == nil {
			err = c.preparePublication(ctx, conn, tables)
		}
		if err == nil {
			_, _, err = c.describePublished(ctx, conn)
		}
		return err
	})
	c.start.Trimmed = c.tables[0].trim
	return resolved, err
}

// leaveOutInvalid lets a supervised source start with its valid tables, if it has any. The reader then blocks the others.
func (c *capture) leaveOutInvalid(ctx context.Context, conn *pgx.Conn) error {
	if !c.loading.Supervised || len(c.tables) == 1 {
		return nil
	}
	var valid []*sourceTable
	for i, t := range c.tables {
		if err := c.only(i).checkOnlyTable(ctx, conn); err == nil {
			valid = append(valid, t)
		} else if isRetryable(err) {
			return err
		}
	}
	if valid != nil {
		c.source = new(*c.source)
		c.tables = valid
	}
	return nil
}

// checkOnlyTable returns an error unless a new job can publish and read the source's table.
func (s *source) checkOnlyTable(ctx context.Context, conn *pgx.Conn) error {
	tables, _, err := s.describeTables(ctx, conn)
	if err == nil {
		s, err = s.resolveReadable(ctx, conn)
	}
	if err != nil {
		return err
	}
	t := tables[0]
	if !t.Published.Included && (t.Publication == "" || s.ownsPublication()) && s.tables[0].Owned && !isStandby(conn.PgConn()) {
		return t.checkPublishable(s.addStatement(t))
	}
	return s.checkPublication(t, dbrow.Columns(s.tables[0].Fields))
}

// claimSlot checks that the job may use its slot's name, calls publish, and only then drops the slot of the job's earlier run.
func (c *capture) claimSlot(ctx context.Context, conn *pgx.Conn, publish func() error) (err error) {
	var found slot
	if !c.job.Durable {
		found, err = c.lookSlot(ctx, conn)
	} else if err = c.checkSharedSlot(c.job.Graph, c.job.Operator); err == nil {
		found, err = c.awaitOwnSlot(ctx, conn)
	}
	if err == nil {
		err = publish()
	}
	if err == nil && c.job.Durable && found.There {
		_, err = conn.Exec(ctx, "SELECT pg_drop_replication_slot($1)", c.slot)
	}
	c.start = place{System: found.System}
	return err
}

// checkCapture returns an error if the server cannot provide changes in the way that the user has chosen.
func (s *source) checkCapture(ctx context.Context, conn *pgx.Conn, log *slog.Logger) error {
	var level string
	if err := conn.QueryRow(ctx, "SELECT current_setting('wal_level')").Scan(&level); err != nil {
		return err
	}
	if err := cmp.Or(checkServer(serverMajor(conn)*10000, level), s.checkFailover(conn)); err != nil {
		return err
	}
	return checkStandby(ctx, conn, log)
}

// describeTables returns the state of the tables, or an error if their changes cannot be captured. It leaves a missing
// table or a view for resolve to report.
func (s *source) describeTables(ctx context.Context, conn *pgx.Conn) ([]*tableState, xidSnapshot, error) {
	tables, seen, err := readStates(ctx, conn, s.newCatalogRequest())
	for i, t := range tables {
		if err == nil && (t.Kind == "r" || t.Kind == "p") {
			err = cmp.Or(t.checkStorage(), t.checkIdentity(s.tables[i].whole), t.checkUpsertKey(s.tables[i].upsertKey))
		}
	}
	return tables, seen, cmp.Or(err, s.checkDistinct(tables))
}

// exportSnapshot creates the temporary slot, and returns the name of the snapshot at which it starts.
func (c *capture) exportSnapshot(ctx context.Context, conn *pgx.Conn) (name string, err error) {
	if c.holder, err = c.dial(ctx, "database"); err != nil {
		return "", err
	}
	if _, err := c.holder.do(ctx, disableTimeouts(false)); err != nil {
		return "", err
	}
	var got []string
	// The second slot is needed only after the snapshot, but reading the snapshot is pointless without it.
	err = c.withFreeSlots(ctx, conn, 2, func() (err error) {
		defer c.reportSlotWait(ctx, c.holder.PgConn)()
		got, err = c.holder.do(ctx, "CREATE_REPLICATION_SLOT "+c.temporary+"s TEMPORARY LOGICAL pgoutput EXPORT_SNAPSHOT")
		return err
	})
	switch {
	case isSnapshotRace(err):
		return "", fmt.Errorf("%w: %w", errStaleSnapshot, err)
	case err != nil:
		return "", fmt.Errorf("creating a replication slot: %w", err)
	case len(got) < 3:
		return "", fmt.Errorf("the server responded with %q to the request for a replication slot", got)
	}
	at, err := pglogrepl.ParseLSN(got[1])
	c.start.LSN = uint64(at)
	return got[2], err
}

func (c *capture) reportSlotWait(ctx context.Context, conn *pgconn.PgConn) (stop func()) {
	waitsTo := "create a replication slot"
	if isStandby(conn) {
		waitsTo += " on the standby; if the primary is idle, run SELECT pg_log_standby_snapshot() there"
	}
	return c.reportWait(ctx, c.job.Log, conn.PID(), waitsTo)
}

// isSnapshotRace reports whether the server could not export a slot's snapshot because of concurrent activity. The
// message, from SnapBuildInitialSnapshot, has the code of an internal error and is not translated.
func isSnapshotRace(err error) bool {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (pg.Code == "40001" || strings.HasPrefix(pg.Message, "cannot build an initial slot snapshot"))
}

// slotWait is how long a source waits for free replication slots before its job fails.
const slotWait = time.Minute

// withFreeSlots calls create as soon as n replication slots are free, and again if another client has taken them.
func (c *capture) withFreeSlots(ctx context.Context, conn *pgx.Conn, n int, create func() error) error {
	start := time.Now()
	for report := start; ; {
		var limit, used int
		err := conn.QueryRow(ctx, "SELECT current_setting('max_replication_slots')::int, count(*) FROM pg_replication_slots").Scan(&limit, &used)
		if err != nil {
			return err
		}
		if limit-used >= n {
			if err := create(); !hasCode(err, "53400") {
				return err
			}
		}
		text := fmt.Sprintf("the source needs %d free replication slots to start, but %d of the server's %d are in use: "+
			"drop the unused ones (see pg_replication_slots), or raise max_replication_slots", n, used, limit)
		if time.Since(start) > slotWait {
			return &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: errors.New(text)}
		}
		if time.Now().After(report) {
			report = time.Now().Add(waitReportInterval)
			c.job.Log.Warn("postgres: waiting for a replication slot; " + text)
		}
		if err := retry.Sleep(ctx, 250*time.Millisecond); err != nil {
			return err
		}
	}
}

// recordBaselines stores the state of the tables in the start position. The transaction of conn must have imported the
// snapshot and locked the tables.
func (c *capture) recordBaselines(ctx context.Context, conn *pgx.Conn) error {
	tables, seen, err := c.describePublished(ctx, conn)
	if err != nil {
		return err
	}
	for _, t := range tables {
		for j := range t.Partitions {
			if err := t.Partitions[j].probe(ctx, conn, 0); err != nil {
				return err
			}
		}
	}
	c.record(tables, seen)
	return nil
}

// recordMemberships is like recordBaselines for tables that the reader validates and loads. It needs to know only that they were published.
func (c *capture) recordMemberships(ctx context.Context, conn *pgx.Conn) error {
	tables, seen, err := readStates(ctx, conn, c.newCatalogRequest())
	if err == nil {
		c.record(tables, seen)
	}
	return err
}

func (c *capture) record(tables []*tableState, seen xidSnapshot) {
	baselines := make([]*tableBaseline, len(tables))
	for i, t := range tables {
		baselines[i] = newBaseline(c.tables[i].configured, t, dbrow.Columns(c.tables[i].Fields))
	}
	c.start.Tables = encodeBaselines(baselines)
	c.start.Checked = seen.xmin
}

// retainWAL hands the slot over to the reader, once the snapshot has been read.
func (c *capture) retainWAL(ctx context.Context) error {
	if !c.job.Durable {
		c.start.Temporary, c.start.Publication = c.temporary, c.publication
		return nil
	}
	conn, err := c.connect(ctx, "source")
	if err != nil {
		return err
	}
	defer hangUp(conn)
	err = c.withFreeSlots(ctx, conn, 1, func() error {
		found, err := c.lookSlot(ctx, conn)
		if err != nil {
			return err
		}
		if found.There {
			return userFailure("another job has created the replication slot %q meanwhile: give this job another slot with %s",
				c.slot, c.optionName("postgres.Slot", "slot"))
		}
		// The record comes first, so that a job that is killed before its first checkpoint can drop the slot.
		if err := c.recordOwner(ctx, conn, c.job.Job); err != nil {
			return err
		}
		c.createdAt.Store(c.start.LSN)
		_, err = conn.Exec(ctx, "SELECT pg_copy_logical_replication_slot($1::text::name, $2::text::name, false)", c.temporary+"s", c.slot)
		return err
	})
	if err != nil {
		return err
	}
	c.created = ""
	return c.closeHolder()
}

// awaitReader drops the snapshot's slot once the reader has copied it, and reports whether it still exists.
func (c *capture) awaitReader(ctx context.Context) (waiting bool, err error) {
	if c.holder == nil {
		return false, nil
	}
	// The copy gets its position last.
	got, err := c.holder.do(ctx, "SELECT 1 FROM pg_replication_slots WHERE slot_name = '"+c.temporary+"r' AND confirmed_flush_lsn > '0/0'")
	if err != nil || len(got) == 0 {
		return true, err
	}
	return false, c.closeHolder()
}

func (c *capture) closeHolder() error {
	holder := c.holder
	c.holder = nil
	if holder == nil {
		return nil
	}
	return holder.close()
}

// close drops what no later run needs.
func (c *capture) close() error {
	err, created := c.closeHolder(), c.created
	c.created = ""
	if created == "" {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if failed := c.dropUnused(ctx, created); failed != nil {
		return errors.Join(err, fmt.Errorf("postgres: publication %s is no longer needed, so run DROP PUBLICATION %[1]s: %w", created, failed))
	}
	return err
}

// dropUnused drops a publication that the source has created, unless another job with the same slot name may use it.
func (c *capture) dropUnused(ctx context.Context, publication string) error {
	conn, err := c.connect(ctx, "source")
	if err != nil {
		return err
	}
	defer hangUp(conn)
	var used bool
	err = conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name ~ $1 AND NOT starts_with(slot_name, $2))`,
		"^"+publication+"(_[0-9a-f]{11}[sr])?$", c.temporaryPrefix(c.job.Job, c.job.Operator)).Scan(&used)
	if err != nil || used {
		return err
	}
	return dropPublication(ctx, conn, publication)
}

// captureEnumerator is the enumerator of both phases of a CDC source.
type captureEnumerator struct {
	operator.Enumerator
	capture *capture
}

// Discover keeps the enumerator open for as long as the reader needs its temporary objects.
func (e captureEnumerator) Discover(ctx context.Context) (operator.Discovery, error) {
	d, err := e.Enumerator.Discover(ctx)
	if err != nil || !d.Done {
		return d, err
	}
	waiting, err := e.capture.awaitReader(ctx)
	if err != nil {
		return d, e.capture.failure("retaining the WAL after the snapshot", err)
	}
	if waiting {
		d.After = 50 * time.Millisecond
	}
	d.Done = !waiting && e.capture.created == ""
	return d, nil
}

func (e captureEnumerator) Close() error { return errors.Join(e.Enumerator.Close(), e.capture.close()) }

// copyTemporarySlot gives a replication connection its own copy of the snapshot's slot, and returns its name.
func (f *feed) copyTemporarySlot(ctx context.Context, temporary string) (string, error) {
	_, err := f.do(ctx, fmt.Sprintf("SELECT pg_copy_logical_replication_slot('%ss', '%[1]sr', true)", temporary))
	if hasCode(err, "42704", "42710") {
		err = temporarySlotLost()
	}
	return temporary + "r", err
}

// temporarySlotLost returns the error of a job without checkpoints whose slot or publication is missing. The reader may
// notice either first, because other jobs drop a temporary publication as soon as its slot has ended.
func temporarySlotLost() error {
	return connector.Lost(&flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: errors.New(
		"the temporary replication slot has ended with its connection, or its publication was dropped: " +
			"run the job again, or run it with --state to use a permanent slot")})
}

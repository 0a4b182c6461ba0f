package postgres

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/table"
)

const (
	// minCheckPause is the shortest pause between two checks of the catalogs. The pause is also at least checkPauseFactor
	// times as long as the query, which bounds the load on the server.
	minCheckPause    = 25 * time.Millisecond
	checkPauseFactor = 20
	// idleCheckPause is the pause while the server writes WAL, but sends no changes.
	idleCheckPause = time.Second
	// visibilityChecks is how often the catalogs are read until a decoded transaction becomes visible. The wait must be
	// bounded, because the transaction may be waiting for this very job as its synchronous standby.
	visibilityChecks = 8
)

// watcher compares the system catalogs with the baselines. The reader decodes a transaction only after a check to which
// the transaction was visible, so the job receives no change that follows an operation that must stop it. One check
// covers any backlog.
type watcher struct {
	*guard
	source *source
	log    *slog.Logger
	conn   *pgx.Conn
	// xmin is that of the snapshot of the last check, which may have been in an earlier run.
	xmin   uint32
	seen   xidSnapshot
	states string // the result of the last check
	last   time.Time
	pause  time.Duration
	// owed is the number of checks that are due because the server has written WAL. There are two, because a transaction
	// becomes visible only some time after its commit record was written.
	owed int
	// server is the result of [serverStart].
	server string
	// standby indicates that the server is one. It had replayed the WAL up to replayed before the last check.
	standby  bool
	replayed pglogrepl.LSN
	// database, if set, follows the catalogs instead of the baselines.
	database *databaseCatalog
	// kept has the tables that could not be removed from the publication.
	kept map[string]bool
}

// newWatcher returns the watcher of a position.
func (s *source) newWatcher(at place, log *slog.Logger) *watcher {
	p := &policy{skipTruncate: s.skipTruncate, skipAlter: s.skipAlter, sql: s.sql(), publication: quotedName(s.publication)}
	p.warn = func(text string) { log.Warn("postgres: " + text) }
	return &watcher{guard: &guard{policy: p}, source: s, log: log, xmin: at.Checked, kept: map[string]bool{}}
}

func (w *watcher) close() {
	hangUp(w.conn)
	w.conn = nil
}

func (w *watcher) connect(ctx context.Context) error {
	w.close()
	within, cancel := context.WithTimeout(ctx, connectWait)
	defer cancel()
	conn, err := w.source.connect(within, "source")
	if err != nil {
		return err
	}
	w.conn = conn
	// Planning the catalog query takes longer than running it.
	_, err = w.conn.Exec(within, disableTimeouts(false)+"; SET plan_cache_mode = force_generic_plan; SET jit = off; SET enable_seqscan = off")
	if err == nil {
		_, err = conn.Exec(within, w.source.textSettings("SESSION")+"; SET synchronous_commit = local")
	}
	if err == nil && w.database != nil {
		_, err = conn.Exec(within, "SET row_security = off")
	}
	var server string
	if err == nil {
		err = conn.QueryRow(within, serverStart).Scan(&server)
	}
	if w.server == "" {
		w.server = server
		w.standby = isStandby(conn.PgConn())
	}
	if err == nil && server != w.server {
		return errOtherServer
	}
	return err
}

// open orders the baselines like the source's tables, and runs the first check. A position without baselines, from an
// earlier release, gets those of the present tables. Otherwise a table without a baseline has been added to the job.
func (w *watcher) open(ctx context.Context, states []*cdc.Table) error {
	text, seen, err := w.read(ctx, w.source.newCatalogRequest())
	if err != nil {
		return err
	}
	named, err := decodeStates(text)
	if err != nil {
		return err
	}
	stored := w.baselines
	w.baselines = make([]*tableBaseline, len(named))
	if stored == nil {
		w.xmin = seen.xmin
	}
	for i, t := range w.source.tables {
		at := slices.IndexFunc(stored, func(b *tableBaseline) bool { return b.Configured == t.configured })
		if at < 0 { // The job may name the table differently now.
			at = slices.IndexFunc(stored, func(b *tableBaseline) bool {
				return b.OID == named[i].OID && !slices.ContainsFunc(states, func(t *cdc.Table) bool { return t.Name == b.Configured })
			})
		}
		b := &tableBaseline{}
		switch {
		case at >= 0:
			b = stored[at]
			states[i].Restore(b.Configured)
		case stored != nil:
			states[i].Reload()
		case named[i].OID == 0:
			return userFailure("table %s does not exist; create it first, or correct the name", t.configured)
		default:
			b = newBaseline(t.configured, named[i], dbrow.Columns(t.Fields))
			for j := range b.Columns {
				b.Columns[j].Pending = true
			}
		}
		b.Configured = t.configured
		b.state = states[i]
		w.baselines[i] = b
	}
	return w.check(ctx)
}

// covers reports whether a transaction was visible to the last check.
func (w *watcher) covers(t transaction) bool {
	if w.standby {
		return t.commit < w.replayed
	}
	return w.seen.includes(t.xid)
}

// cover checks the catalogs until a transaction is visible to a check.
func (w *watcher) cover(ctx context.Context, t transaction) (err error) {
	for n := 0; n < visibilityChecks && err == nil && !w.covers(t); n++ {
		if err = retry.Sleep(ctx, time.Until(w.last.Add(w.pause))); err == nil {
			err = w.check(ctx)
		}
	}
	return err
}

// checkAgain makes the next check read the catalogs in full.
func (w *watcher) checkAgain() {
	w.states = ""
	w.owed = max(w.owed, 1)
}

// idleDeadline returns the time of the next check that no transaction requires.
func (w *watcher) idleDeadline() time.Time { return w.last.Add(max(w.pause, idleCheckPause)) }

// check advances the baselines to the present state of the catalogs.
func (w *watcher) check(ctx context.Context) error {
	request := w.source.newCatalogRequest()
	for i, b := range w.baselines {
		request.oids[i] = int64(b.OID)
		if n := len(b.Columns); n > 0 {
			request.known[i] = int32(b.Columns[n-1].Num)
		}
	}
	start := time.Now()
	text, seen, err := w.read(ctx, request)
	if err != nil && w.conn.IsClosed() && ctx.Err() == nil { // A proxy or an administrator may end idle connections.
		w.log.Warn("postgres: reconnecting to check the definitions of the tables", "err", err)
		if err = w.connect(ctx); err == nil {
			text, seen, err = w.read(ctx, request)
		}
	}
	if err != nil {
		return err
	}
	// A single slow query, such as the first, must not delay changes for long.
	w.pause = max(minCheckPause, min(checkPauseFactor*time.Since(start), 2*w.pause, idleCheckPause))
	w.owed = max(w.owed-1, 0)
	if text != w.states {
		w.states = text
		w.modified = true
		if err := w.handleChange(ctx); err != nil {
			return err
		}
	}
	w.seen, w.xmin, w.last = seen, seen.xmin, time.Now()
	return nil
}

func (w *watcher) handleChange(ctx context.Context) error {
	if w.database != nil {
		return w.database.refresh(ctx)
	}
	tables, err := decodeStates(w.states)
	if err != nil {
		return err
	}
	if err := w.advance(ctx, tables); err != nil {
		return err
	}
	if !slices.ContainsFunc(w.source.tables, func(t *sourceTable) bool { return t.Supervised }) {
		return nil // The job may return to a savepoint that has other tables.
	}
	others, err := w.readListed(ctx)
	if err != nil {
		return err
	}
	for i, t := range tables {
		if t.staysPublished(w.baselines[i].state.Cause != "") {
			delete(others, t.OID)
		}
		if t.Named != t.OID {
			delete(others, t.Named)
		}
	}
	return w.unpublish(ctx, others)
}

func (w *watcher) read(ctx context.Context, r catalogRequest) (string, xidSnapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, silence)
	defer cancel()
	if w.standby {
		if err := w.readReplayed(ctx); err != nil {
			return "", xidSnapshot{}, err
		}
	}
	if w.database != nil {
		return w.database.fingerprint(ctx)
	}
	return readCatalog(ctx, w.conn, r)
}

func (w *watcher) advance(ctx context.Context, tables []*tableState) error {
	s := w.source
	defer s.reportWait(ctx, w.log, w.conn.PgConn().PID(), "inspect a table that has been altered")()
	for i, now := range tables {
		if now.Publication == "" {
			return s.publicationLost()
		}
		if b := w.baselines[i]; !b.state.Pending {
			if err := w.fail(b, w.advanceTable(ctx, s.tables[i], b, now)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *watcher) advanceTable(ctx context.Context, t *sourceTable, b *tableBaseline, now *tableState) error {
	fields := dbrow.Columns(t.Fields)
	for j, c := range now.Columns {
		if at := slices.Index(fields, c.Name); at >= 0 {
			now.Columns[j].AsTime = t.readsTime(at)
		}
	}
	if err := w.probe(ctx, b, now, b.alteredColumn(now, fields)); err != nil {
		return err
	}
	if err := b.advance(now, fields, w.policy); err != nil {
		return err
	}
	if names := now.insufficientIdentities(b.Full); len(names) == 0 {
		b.warned = ""
	} else if statements := setFullIdentity(names); statements != b.warned {
		b.warned = statements
		w.warn(fmt.Sprintf("the replica identity of %s is insufficient, so an update or a deletion in it will fail or stop the job: run %s",
			names[0], statements))
	}
	if t.Offer != nil {
		t.Offer(now.capturableColumns())
	}
	return w.source.checkPublication(now, fields)
}

// capturableColumns returns the columns that both a snapshot and the publication can supply.
func (t *tableState) capturableColumns() (names []string) {
	for _, c := range t.Columns {
		if c.Capturable && (t.Published.Columns == nil || slices.Contains(t.Published.Columns, c.Num)) {
			names = append(names, c.Name)
		}
	}
	return names
}

// readsTime reports whether a field holds a point in time.
func (t *sourceTable) readsTime(field int) bool {
	if t.SQL() {
		kind := t.Declared[field].Type.Kind
		return kind == table.Timestamp || kind == table.Instant
	}
	_, of := dbrow.PlaceOf(t.Row, t.Fields[field])
	return of == reflect.TypeFor[time.Time]() || of == reflect.TypeFor[flow.Time]()
}

func (w *watcher) probe(ctx context.Context, b *tableBaseline, now *tableState, altered string) error {
	for i := range now.Partitions {
		p := &now.Partitions[i]
		if p.Kind != "r" || !b.needsProbe(now, p, altered) {
			continue
		}
		known := b.linked(p) != nil
		levels := 0
		if !known {
			levels = b.newLevels(p)
		}
		if err := p.probe(ctx, w.conn, levels); err != nil {
			return err
		}
		if known && p.EmptyAt == 0 {
			if err := p.probeRows(ctx, w.conn, now.Name, w.xmin); err != nil {
				return err
			}
		}
	}
	return nil
}

// only returns a copy of the source with a copy of one of its tables.
func (s *source) only(table int) *source {
	one := *s
	one.tables = []*sourceTable{new(*s.tables[table])}
	return &one
}

package database

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/table"
)

// A query of the past reads the current snapshot. The timeline gives it an epoch and that epoch's catalog (timeline.go), and a scan
// undoes the later entries of the relation's change log (past_scan.go). It uses nothing but the snapshot, so it works on a standby.

// snapshotTooOld is the SQLSTATE for a past that is no longer known.
const snapshotTooOld = "72000"

var errNoHistory = Errorf("55000", "time travel and UNDROP need version %d of the database's format", travelFormat).
	WithHint("upgrade all servers, and remove database.max_format from their configuration")

// past is a database at an earlier epoch.
type past struct {
	epoch   uint64
	catalog *metadata.Catalog
}

// pastRelation is the first columns of an object of a past catalog.
type pastRelation struct {
	*past
	object *metadata.Object
	width  int
}

// pastID is the id of no object. A [metadata.Reference] with it has a position in [travels.relations] instead of a number of columns.
const pastID metadata.ID = 1

// travels is what a statement has resolved of its FOR SYSTEM_TIME AS OF clauses.
type travels struct {
	relations []pastRelation
	// describing indicates that parameters have no values. times then receives a query for each clause, from which they get types.
	describing bool
	times      []*parse.Query
}

func (t *travels) nameOf(p pastRelation, written []string) []string {
	t.relations = append(slices.Clip(t.relations), p)
	return []string{fmt.Sprintf("@%d/%d", pastID, len(t.relations)), written[len(written)-1]}
}

// Travels implements [bind.TimeTravelCatalog]. In a stored query, the clause always belongs to a temporal join.
func (r *resolver) Travels(name []string) bool {
	id, _ := metadata.Referenced(name)
	return id == 0 && r.conn != nil && !r.detached
}

// PastName implements [bind.TimeTravelCatalog].
func (r *resolver) PastName(ctx context.Context, t *parse.Table) ([]string, error) {
	if r.definition != nil {
		return nil, errorAt(t.AsOf.At(), "0A000", "a view or a sink cannot read a relation as of an earlier time").
			Instead("copy the rows with CREATE TABLE … AS, or write the clause in the query that reads the view")
	}
	p, err := r.pastAt(ctx, t.AsOf)
	if p == nil || err != nil {
		return t.Name, err
	}
	found, err := r.findPast(t.Place, p, t.Name)
	return r.travels.nameOf(found, t.Name), err
}

// timeQuery returns the query of an AS OF expression, which is either a time or the number of a checkpoint.
func (r *resolver) timeQuery(ctx context.Context, e parse.Expr) (*parse.Query, table.Type, error) {
	selecting := func(e parse.Expr) *parse.Query {
		return &parse.Query{Place: e.At(), Body: &parse.Select{Place: e.At(), Items: []parse.Item{{Expr: e}}}}
	}
	t := table.Instant.Of()
	plan, err := r.bind(ctx, selecting(e))
	if err != nil {
		return nil, t, err
	} else if kind := plan.Columns()[0].Type.Kind; kind >= table.Int16 && kind <= table.Int64 {
		t = table.Int64.Of()
	} else if kind == table.Interval || kind.Store() == table.InNumbers || kind.Store() == table.InFloats {
		return nil, t, errorAt(e.At(), "42804", "FOR SYSTEM_TIME AS OF needs a time or the number of a checkpoint").
			Instead("write now() - INTERVAL '10 minutes' for a relative time, or to_timestamp(seconds) for a Unix time")
	}
	return selecting(castTo(e, t)), t, nil
}

// pastAt evaluates an AS OF expression. It returns nil if that depends on a parameter of a statement that is being described.
func (r *resolver) pastAt(ctx context.Context, e parse.Expr) (*past, error) {
	q, t, err := r.timeQuery(ctx, e)
	if err != nil {
		return nil, err
	}
	r.travels.times = append(r.travels.times, q)
	p := &past{}
	switch v, err := r.evaluate(ctx, e, t); {
	case err != nil:
		return nil, err
	case v.Null(0) && r.travels.describing:
		return nil, nil
	case v.Null(0):
		return nil, errorAt(e.At(), "22004", "the time of FOR SYSTEM_TIME AS OF is NULL")
	case t.Kind == table.Instant:
		if p.epoch, err = r.epochAt(e.At(), v.Integers[0]); err != nil {
			return nil, err
		}
	default:
		p.epoch = uint64(v.Integers[0])
	}
	if err := r.checkCheckpoint(e.At(), p.epoch); err != nil {
		return nil, err
	}
	p.catalog, err = r.snapshot.catalogAt(p.epoch)
	return p, err
}

func timeText(micros int64) string {
	return (&table.Vector{Integers: []int64{micros}}).Text(table.Instant.Of(), 0)
}

// windowStart returns the earliest time that the transaction may read.
func (r *resolver) windowStart() int64 {
	return r.d.wallClock(r.conn.now()) - windowOf(r.snapshot.catalog).Microseconds()
}

func (r *resolver) outsideWindow(at parse.Place, what string) error {
	if !r.d.keepsHistory() {
		return errNoHistory
	}
	return errorAt(at, snapshotTooOld, "%s is before the history that the database keeps, which covers at most %s", what, windowOf(r.snapshot.catalog)).
		Instead("choose a later one; ALTER DATABASE %s SET (%s = '1 d') keeps more from now on", parse.QuoteName(r.d.name), windowParameter)
}

// epochAt returns the last epoch that was committed by a time.
func (r *resolver) epochAt(at parse.Place, micros int64) (uint64, error) {
	s := r.snapshot
	committed := s.committed.UnixMicro()
	m, since, err := s.momentAt(micros)
	if from := s.earliestClock(time.Now()); from < committed-clockDrift.Microseconds() && micros >= from { // No commit has recorded the step yet.
		m.repeatedUntil = max(m.repeatedUntil, committed)
	}
	switch {
	case err != nil:
		return 0, err
	case micros > max(committed, r.d.wallClock(r.conn.txn.snapshotTime())):
		return 0, errorAt(at, "22023", "%s is in the future, or after the snapshot of the transaction", timeText(micros)).
			Instead("choose a time up to now(), and check its time zone")
	case micros < r.windowStart() && micros < committed, since == 0 && micros < committed:
		return 0, r.outsideWindow(at, timeText(micros))
	case micros <= m.repeatedUntil:
		return 0, errorAt(at, "22023", "%s is ambiguous, because the server's clock has stepped back", timeText(micros)).
			Instead("choose another time, or write the number of a checkpoint, such as %d", m.epoch)
	case since == 0:
		return s.epoch, nil
	}
	return m.epoch, nil
}

// snapshotTime returns the time up to which the statement's snapshot has the commits.
func (t *transaction) snapshotTime() time.Time {
	if t.pinned != nil {
		return t.start
	}
	return time.Now()
}

// checkCheckpoint returns an error unless an epoch was the latest at some time within the window.
func (r *resolver) checkCheckpoint(at parse.Place, epoch uint64) error {
	if epoch > r.snapshot.epoch {
		return errorAt(at, "22023", "the checkpoint must be between 0 and the latest one, which is %d", r.snapshot.epoch).
			Instead("if the number is a Unix time, write to_timestamp(seconds)")
	}
	horizon, _, err := r.snapshot.horizon()
	if err != nil {
		return err
	}
	first, _, err := r.snapshot.momentAt(r.windowStart())
	if err == nil && epoch < max(horizon, first.epoch) {
		return r.outsideWindow(at, fmt.Sprint("checkpoint ", epoch))
	}
	return err
}

// findPast returns the relation that had a name, or else the one that has been given that name since.
func (r *resolver) findPast(at parse.Place, p *past, name []string) (pastRelation, error) {
	o := r.conn.lookup(p.catalog, name)
	if renamed := r.lookup(name); o == nil && renamed != nil {
		o = p.catalog.Get(renamed.ID)
	}
	if o == nil {
		return pastRelation{}, errorAt(at, "42P01", "the database had no relation %q at checkpoint %d", strings.Join(name, "."), p.epoch).
			Instead("choose a later time; streams and lake tables have their own options for time travel")
	}
	return pastRelation{p, o, len(o.Columns)}, nil
}

// inPast reports whether a name refers to the past, either by itself or because of the transaction.
func (r *resolver) inPast(name []string) bool {
	id, n := metadata.Referenced(name)
	return id == pastID && n <= len(r.travels.relations) || r.conn != nil && r.conn.txn.past != nil && r.job == nil
}

// pastRelation is [resolver.Relation] for a name for which [resolver.inPast] holds.
func (r *resolver) pastRelation(at parse.Place, name []string) (found session.Relation, err error) {
	var p pastRelation
	if id, n := metadata.Referenced(name); id == pastID && n <= len(r.travels.relations) {
		p = r.travels.relations[n-1]
	} else if p, err = r.findPast(at, r.conn.txn.past, name); err != nil {
		return found, err
	}
	if p.object.Kind != metadata.View {
		t, err := r.pastTable(at, p)
		if err == nil {
			found.Table = t
		}
		return found, err
	}
	q, tables, err := parse.ParseReferences(p.object.Query)
	if err != nil {
		return found, err
	}
	for _, t := range tables {
		id, width := metadata.Referenced(t.Name)
		if o := p.catalog.Get(id); o != nil {
			t.Name = r.travels.nameOf(pastRelation{p.past, o, min(width, len(o.Columns))}, t.Name)
		}
	}
	found.View = q
	if p.width < len(p.object.Columns) {
		found.View = parse.SelectColumns(&parse.Derived{Query: q}, (&table.Schema{Columns: p.object.TableColumns()[:p.width]}).Names())
	}
	return found, nil
}

// checkPast returns an error unless a relation could be read at its epoch, and its changes since then are known.
func (r *resolver) checkPast(at parse.Place, p pastRelation) error {
	was := p.object
	now := r.snapshot.catalog.Retained(was.ID)
	what := p.catalog.Describe(was)
	log := r.snapshot.stats.of(was.ID)
	switch failed := p.catalog.Failed(was); {
	case !was.IsRelation():
		return errorAt(at, "42809", "%s cannot be read", what)
	case was.Storage == 0:
		return errorAt(at, "0A000", "%s has no history, because the database did not store its rows", what).
			Instead("use CREATE SOURCE, or the connector's own options for time travel")
	case !was.Current():
		return errorAt(at, "55000", "%s was being backfilled at checkpoint %d", what, p.epoch).Instead("choose a later time")
	case failed != nil:
		return errorAt(at, "55000", "%s had failed at checkpoint %d: %s", p.catalog.Describe(failed), p.epoch, failed.Failure.Message).
			Instead("choose another time")
	case now == nil || was.HasConnector() && now.Storage != was.Storage:
		return errorAt(at, snapshotTooOld, "the rows of %s have been purged", what)
	case max(log.Floor, log.RowFloor) > p.epoch:
		return errorAt(at, snapshotTooOld, "the history of %s begins with checkpoint %d, which is after %d", what, max(log.Floor, log.RowFloor), p.epoch).
			Instead("choose a later time; its retention limits the history, and a new primary key or a replacement with other columns ends it")
	}
	return nil
}

func (r *resolver) pastTable(at parse.Place, p pastRelation) (*storedTable, error) {
	if err := r.checkPast(at, p); err != nil {
		return nil, err
	} else if r.conn != nil && r.conn.txn.unconfirmed != nil {
		return nil, r.conn.txn.unconfirmed
	}
	s := r.snapshot
	was := p.object
	t := &storedTable{d: r.d, snapshot: s, catalog: s.catalog, object: s.catalog.Retained(was.ID), columns: was.TableColumns()[:p.width]}
	for i, c := range was.Columns {
		if c.Padded {
			t.padded = append(t.padded, i)
		}
	}
	if was.Unique && (was.Kind == metadata.Table || was.Kind == metadata.Source) && slices.Max(was.Key) < p.width {
		t.primary = was.Key
	}
	if s.stats.of(was.ID).Changed > p.epoch {
		appended := layoutOf(was, &was.Version).Append && t.object.Storage == was.Storage && slices.Equal(t.object.Superseded, was.Superseded)
		t.past = &pastRows{epoch: p.epoch, appended: appended}
	}
	for _, source := range append(p.catalog.Upstream(was), was) {
		if isStale(source) {
			r.conn.notify("WARNING", "01000", "%s was out of date at checkpoint %d", p.catalog.Describe(source), p.epoch)
		}
	}
	if err := r.addHistory(t); err != nil {
		return nil, err
	} else if s.stats.of(was.ID).Expired > p.epoch && t.history == nil && r.conn.settings.value(historyLossParameter) == "off" {
		return nil, errorAt(at, snapshotTooOld, "rows that %s had at checkpoint %d have expired since", p.catalog.Describe(was), p.epoch).
			Instead("to read the others, run SET %s = on", historyLossParameter)
	}
	return t, nil
}

// setModes applies the modes of BEGIN or SET TRANSACTION.
func (c *Conn) setModes(ctx context.Context, s *parse.Transaction) error {
	t := c.txn
	if s.Access == "read write" && (s.AsOf != nil || t.past != nil) {
		return Errorf("25006", "a transaction with FOR SYSTEM_TIME AS OF is read-only").WithHint("write the clause after the relations instead")
	} else if err := t.setModes(s); err != nil || s.AsOf == nil {
		return err
	} else if len(t.edits)+len(t.writes)+len(t.savepoints) > 0 || t.past != nil {
		return Errorf("25001", "the time of a transaction must be set once, before any change or savepoint")
	}
	return c.withResolver(ctx, func(r *resolver) error {
		p, err := r.pastAt(ctx, s.AsOf)
		if err != nil {
			return err
		} else if t.pinned == nil { // The snapshot keeps the history, however long the transaction lasts.
			t.pinned = r.snapshot.retain()
		}
		t.past = p
		t.readOnly = true
		return nil
	})
}

// checkPresent returns an error for a statement that would ignore the time of its transaction.
func (c *Conn) checkPresent(command parse.Command) error {
	switch command.(type) {
	case *parse.Subscribe, *parse.Verify, *parse.Preview:
		if c.txn.past != nil {
			return errorAt(command.At(), "0A000", "this statement cannot run in a transaction with FOR SYSTEM_TIME AS OF").Instead("end the transaction first")
		}
	}
	return nil
}

package mysql

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/commitgroup"
)

// applier applies the changes of a checkpoint by key. It passes over the staged records several times, and stores two
// bits for each.
//
// A checkpoint has lost the order of the changes to different keys, and the server checks constraints after each row. So
// the applier works in rounds: it writes the upserts and then the deletions, and postpones each change that violates a
// unique index or a foreign key. Deletions come last, so that they do not cascade to rows that have got another parent.
type applier struct {
	*transaction
	records func(func(records reflect.Value, reject func(int, error) error) error) error
	turn    commitgroup.Turn

	// skipsRejected indicates that the transaction may commit although a row was rejected.
	skipsRejected bool
	// retrying indicates that each upsert has been tried.
	retrying bool
	// dangling counts the changes that the current pass has postponed because of a foreign key.
	dangling int
	// orphans indicates that the last round has postponed upserts because of a foreign key.
	orphans bool
	// stale is the number of stale rows that remain to be deleted.
	stale int64

	total, deletions int
	// live has the positions of the records that no later one is known to supersede, and pending those of them that have
	// not been applied.
	live, pending bitset
	// final indicates that a change is rejected instead of postponed, with advice after the server's error.
	final  bool
	advice flow.Remedy

	added   int64 // rows inserted, less those deleted
	updated int64 // the last value of updatedVariable
	pinged  time.Time
}

// updatedVariable counts the rows that upserts have found, because their affected-rows count is ambiguous.
const updatedVariable = "@weir_updated"

func (a *applier) apply(ctx context.Context, check resync.Check) (err error) {
	if err := a.survey(ctx); err != nil {
		return err
	}
	if a.stale, err = a.findStale(ctx, check); err != nil {
		return err
	}
	if err := a.upsertRound(ctx); err != nil {
		return err
	}
	if !a.turn.Refers && !a.turn.Referenced {
		return rounds{a}.finish(ctx)
	}
	a.linked = append(a.linked, a)
	if err := a.turn.Rest(); err != nil {
		return err
	}
	all := rounds(a.linked) // The last of the linked appliers finishes them all.
	a.linked = nil
	return all.finish(ctx)
}

// temporary returns the name of a temporary table, which lasts as long as the connection that all sinks share.
func (a *applier) temporary(kind string) string {
	return "weir_" + kind + "_" + strconv.Itoa(a.turn.Index)
}

// survey counts the records, and drops those that a deletion supersedes or that are superseded deletions.
func (a *applier) survey(ctx context.Context) error {
	err := a.scan(ctx, func(_ int, record reflect.Value) {
		a.total++
		if a.isDeletion(record) {
			a.deletions++
		}
	})
	a.live, a.pending = fullBitset(a.total), fullBitset(a.total)
	if err != nil || a.deletions == 0 {
		return err
	}
	return a.dropSuperseded(ctx, a.deletions, func(_ int, record reflect.Value) bool { return a.isDeletion(record) })
}

// pingInterval is well below the session's wait_timeout.
const pingInterval = 15 * time.Second

// each passes over the runs of records. first is the position of a run in the checkpoint.
func (a *applier) each(ctx context.Context, do func(first int, records reflect.Value, reject func(int, error) error) error) error {
	next := 0
	return a.records(func(records reflect.Value, reject func(int, error) error) error {
		if time.Since(a.pinged) > pingInterval {
			if err := a.do(ctx, "DO 0"); err != nil {
				return err
			}
			a.pinged = time.Now()
		}
		first := next
		next += records.Len()
		return do(first, records, reject)
	})
}

// scan passes over the records.
func (a *applier) scan(ctx context.Context, do func(at int, record reflect.Value)) error {
	return a.each(ctx, func(first int, records reflect.Value, _ func(int, error) error) error {
		for i := range records.Len() {
			do(first+i, records.Index(i))
		}
		return nil
	})
}

// recordFilter chooses records for a statement.
type recordFilter struct {
	chosen func(at int, record reflect.Value) bool
	form   rowForm
}

// rowsOf returns the literals of the chosen records of a run. A record that has none is rejected, once.
func (a *applier) rowsOf(s recordFilter, first int, records reflect.Value, reject func(int, error) error) (rows []row, _ error) {
	for i := range records.Len() {
		if !s.chosen(first+i, records.Index(i)) {
			continue
		}
		values, err := a.literals(records.Index(i), s.form)
		if err == nil {
			rows = append(rows, row{i, values})
		} else if a.pending.has(first + i) {
			a.pending.remove(first + i)
			if err := reject(i, err); err != nil {
				return nil, err
			}
		}
	}
	return rows, nil
}

// eachRows calls do with the literals of the chosen records of each run.
func (a *applier) eachRows(ctx context.Context, s recordFilter, do func(first int, rows []row, reject func(int, error) error) error) error {
	return a.each(ctx, func(first int, records reflect.Value, reject func(int, error) error) error {
		rows, err := a.rowsOf(s, first, records, reject)
		if err != nil || len(rows) == 0 {
			return err
		}
		return do(first, rows, reject)
	})
}

func (a *applier) pendingUpsert(at int, record reflect.Value) bool {
	return a.pending.has(at) && !a.isDeletion(record)
}

// upsertAll tries to apply the pending upserts.
func (a *applier) upsertAll(ctx context.Context) error {
	upsert, postponed := a.shape.upsert(a.changes), 0
	err := a.eachRows(ctx, recordFilter{chosen: a.pendingUpsert}, func(first int, rows []row, reject func(int, error) error) error {
		err := a.change(ctx, upsert, first, rows, reject, a.countUpserts)
		for _, r := range rows {
			if a.pending.has(first + r.index) {
				postponed++
			}
		}
		return err
	})
	if err != nil || postponed == 0 || a.retrying {
		return err
	}
	a.retrying = true
	return a.dropSuperseded(ctx, postponed, a.pendingUpsert) // A postponed change must not overwrite a later one.
}

// change runs a statement for some pending records. count is called after each execution, also a failed one.
func (a *applier) change(ctx context.Context, s statement, first int, rows []row, reject func(int, error) error,
	count func(ctx context.Context, rows int, result *gomysql.Result) error,
) error {
	for _, r := range rows {
		a.pending.remove(first + r.index)
	}
	s.executed = func(rows int, result *gomysql.Result) error { return count(ctx, rows, result) }
	return a.put(ctx, s, rows, func(i int, err error) error {
		if !violatesConstraint(err) {
			return reject(i, err)
		}
		if !a.final {
			a.pending.add(first + i)
			if violatesForeignKey(err) {
				a.dangling++
			}
			return nil
		}
		return reject(i, flow.Advise(explainConflict(err), a.advice))
	})
}

// errSubqueryRows is the error with which an upsert fails if it finds a row by an index other than that of the key.
const errSubqueryRows = 1242

var errConflict = errors.New("another row of the table has the same value in a unique index")

func explainConflict(err error) error {
	if hasCode(err, errSubqueryRows) {
		return errConflict
	}
	return err
}

// violatesConstraint reports whether a change has failed because of other rows: by a unique index or a foreign key.
func violatesConstraint(err error) bool {
	return hasCode(err, errSubqueryRows, 1062, 1586) || violatesForeignKey(err)
}

func (a *applier) countUpserts(ctx context.Context, rows int, result *gomysql.Result) error {
	if !a.changes {
		return nil
	}
	text, err := a.one(ctx, "SELECT "+updatedVariable)
	if err != nil {
		return err
	}
	before := a.updated
	a.updated, err = strconv.ParseInt(text, 10, 64)
	if result != nil {
		a.added += int64(rows) - (a.updated - before)
	}
	return err
}

func (a *applier) countDeletions(_ context.Context, _ int, result *gomysql.Result) error {
	if result != nil {
		a.added -= int64(result.AffectedRows)
	}
	return nil
}

// deleteAll applies the pending deletions.
//
// The job regards two spellings of a key as two keys, but the table's collation may not. A deletion must therefore spare
// a row that the checkpoint has written with another spelling. Only the server can compare keys, so it is asked which
// rows the deletions match, and which of those the upserts match.
func (a *applier) deleteAll(ctx context.Context) error {
	for from := 0; from < a.total; {
		to := a.total
		deletions := recordFilter{form: keyMatch, chosen: func(at int, record reflect.Value) bool {
			return from <= at && at < to && a.pending.has(at) && a.isDeletion(record)
		}}
		// the rows of each run, and whether an upsert matches them
		matched := map[int][]string{}
		written := map[string]bool{}
		if a.shape.collated && a.deletions < a.total {
			err := a.identify(ctx, deletions, func(first, end int, ids []string) {
				matched[first] = append(matched[first], ids...)
				for _, id := range ids {
					written[id] = false
				}
				if len(written) >= maxKeys/4 { // An id is larger than a hash.
					to = min(to, end)
				}
			})
			if err == nil && len(written) > 0 {
				err = a.markWritten(ctx, written)
			}
			if err != nil {
				return err
			}
		}
		err := a.eachRows(ctx, deletions, func(first int, rows []row, reject func(int, error) error) error {
			s := a.byKey("DELETE")
			if spared := slices.DeleteFunc(matched[first], func(id string) bool { return !written[id] }); len(spared) > 0 {
				s.tail += " AND " + a.rowID() + " NOT IN ('" + strings.Join(spared, "', '") + "')"
			}
			return a.change(ctx, s, first, rows, reject, a.countDeletions)
		})
		if err != nil {
			return err
		}
		from = to
	}
	return nil
}

// markWritten sets the entries of those rows that the checkpoint's upserts match.
func (a *applier) markWritten(ctx context.Context, rows map[string]bool) error {
	upserts := recordFilter{form: keyMatch, chosen: func(at int, record reflect.Value) bool { return a.live.has(at) && !a.isDeletion(record) }}
	return a.identify(ctx, upserts, func(_, _ int, ids []string) {
		for _, id := range ids {
			if _, ok := rows[id]; ok {
				rows[id] = true
			}
		}
	})
}

// rowID is an expression that identifies a row by the stored bytes of its key.
func (a *applier) rowID() string {
	return "SHA2(CONCAT_WS(',', " + eachName(a.keys, "HEX(CAST(%s AS BINARY))", ", ") + "), 256)"
}

// identify reports the ids of the rows that have the chosen keys, with the range of positions that they come from.
func (a *applier) identify(ctx context.Context, keys recordFilter, found func(first, end int, ids []string)) error {
	s := a.byKey("SELECT " + a.rowID())
	return a.eachRows(ctx, keys, func(first int, rows []row, _ func(int, error) error) error {
		s.executed = func(_ int, result *gomysql.Result) error {
			if result == nil {
				return nil
			}
			ids := make([]string, len(result.Values))
			for i, values := range result.Values {
				ids[i] = string(values[0].AsString())
			}
			found(first, first+rows[len(rows)-1].index+1, ids)
			return nil
		}
		return a.put(ctx, s, rows, func(int, error) error { return nil }) // An invalid key matches no row.
	})
}

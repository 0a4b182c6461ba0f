package mysql

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strconv"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/connector/internal/txsink"
	"github.com/weirflow/weir/flow"
)

// DeleteStaleRows declares that a [ChangeSink] is the only writer of its table. When the job starts from empty state, its
// first checkpoint then deletes all rows whose keys it does not have. By default the sink does so only for a new CDC
// snapshot, and only if its own count of the rows shows that it wrote all of them.
func DeleteStaleRows() Option { return option(func(s *sink) { s.staleRows = resync.Delete }) }

// KeepStaleRows declares that the table of a [ChangeSink] has other writers. The sink then deletes a row only when it
// receives its deletion, so rows that were deleted from the source before a new snapshot remain.
func KeepStaleRows() Option { return option(func(s *sink) { s.staleRows = resync.Keep }) }

// findStale counts the rows of the table whose keys are not in a complete checkpoint, and asks check for permission to
// delete them. It leaves the checkpoint's keys in a temporary table.
func (a *applier) findStale(ctx context.Context, check resync.Check) (stale int64, err error) {
	if check == nil {
		return 0, nil
	}
	table, keys := a.shape.table.String(), quotedAll(a.keys)
	total, err := a.count(ctx, table)
	if err != nil {
		return 0, err
	}
	if total == 0 {
		return 0, check(0, 0)
	}
	err = a.do(ctx, "CREATE TEMPORARY TABLE "+a.temporary("keys")+" (UNIQUE ("+keys+")) SELECT "+keys+" FROM "+table+" LIMIT 0")
	if deniesPrivilege(err) {
		return 0, &flow.Failure{Domain: flow.DomainUser, Cause: flow.CodeTargetRejected.Wrap(fmt.Errorf("%w: looking for them needs a "+
			"temporary table", resync.ErrUndecided),
			flow.Restart.Remedy().Prefix("%s", a.grantTemporary()))}
	} else if err != nil {
		return 0, err
	}
	all := recordFilter{form: keyValues, chosen: func(int, reflect.Value) bool { return true }}
	err = a.eachRows(ctx, all, func(_ int, rows []row, _ func(int, error) error) error {
		insert := statement{head: "INSERT IGNORE INTO " + a.temporary("keys") + " (" + keys + ") VALUES "}
		return a.put(ctx, insert, rows, func(_ int, err error) error { return err })
	})
	if err == nil {
		stale, err = a.count(ctx, table+a.whereStale())
	}
	if err != nil {
		return 0, err
	}
	return stale, check(total, stale)
}

// whereStale returns the WHERE clause of the rows that findStale has counted.
func (a *applier) whereStale() string { return " WHERE " + a.absentFrom(a.temporary("keys")) }

func (a *applier) count(ctx context.Context, from string) (int64, error) {
	text, err := a.one(ctx, "SELECT COUNT(*) FROM "+from)
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(text, 10, 64)
}

// deleteStale deletes the rows that findStale has counted.
func (a *applier) deleteStale(ctx context.Context, counted int64) error {
	deletion := "DELETE FROM " + a.shape.table.String() + a.whereStale()
	result, err := a.execute(ctx, deletion)
	if violatesForeignKey(err) { // The rows may refer to each other.
		var columns []string
		if columns, err = a.selfReferences(ctx); err == nil && len(columns) > 0 {
			err = a.do(ctx, a.setNull(columns)+a.whereStale())
		}
		if err == nil {
			result, err = a.execute(ctx, deletion)
		}
	}
	if err != nil {
		return err
	}
	if int64(result.AffectedRows) > counted { // The transaction is retried, and counts them again.
		return errors.New("another writer has inserted rows while the stale ones were being deleted")
	}
	return a.countDeletions(ctx, 0, result)
}

// markerTable implements [resync.Database].
type markerTable struct{ tableWriter }

// Record does not lock the row, which may be missing: the gap lock would make the sinks of other jobs deadlock.
func (t markerTable) Record(ctx context.Context, name claim.Origin) (string, error) {
	return t.one(ctx, "SELECT mark FROM "+t.epochs.String()+" WHERE name = "+textOf(name.String()))
}

func (t markerTable) MarkedEpoch(ctx context.Context, o claim.Origin) (flow.Epoch, error) {
	text, err := t.Record(ctx, o)
	m, _, _ := txsink.ParseMark(o, text) // The epoch of a missing marker is 0.
	return m.Epoch, err
}

func (t markerTable) HasRows(ctx context.Context) (bool, error) {
	text, err := t.one(ctx, "SELECT 1 FROM "+t.shape.table.String()+" LIMIT 1")
	return text != "", err
}

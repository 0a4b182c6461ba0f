package database

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// subscription is the result of SUBSCRIBE. It reads a snapshot and then the change log, at the pace of its client, and so delays nothing.
type subscription struct {
	d      *database
	object *metadata.Object
	// progress asks for a row after each checkpoint.
	progress bool
	// position is the last epoch that is complete in the rows so far, or that the snapshot has.
	position uint64
	rows     *zset.Decoder

	// snapshot is that of scanner or log, one of which is set while there are rows.
	snapshot *snapshot
	scanner  *scanner
	log      *logCursor
	// recovered is the epoch as which the log's earlier ones are returned; see [snapshot.lastRecovery].
	recovered uint64
	// unreported indicates that the progress row of position is due.
	unreported bool
}

func withDiff(columns []table.Column) []table.Column {
	all := append([]table.Column{{Name: "diff", Type: table.Int64.Of()}}, columns...)
	for i := range columns {
		all[i+1].Optional = true
	}
	return all
}

func subscriptionColumns(o *metadata.Object) []table.Column {
	return append([]table.Column{{Name: "checkpoint", Type: table.Int64.Of()}}, withDiff(o.TableColumns())...)
}

func (r *resolver) subscribe(ctx context.Context, s *parse.Subscribe) (*Result, error) {
	o, err := r.find(s.Place, s.Name)
	if err != nil {
		return nil, err
	} else if o = r.snapshot.catalog.Get(o.ID); o == nil || !o.IsRelation() || o.Storage == 0 {
		return nil, errorAt(s.Place, "42809", "%s has no stored changes", parse.QuoteName(s.Name...)).
			Instead("subscribe to a table, a source or a materialized view whose creation has committed")
	} else if err := cmp.Or(r.conn.txn.unconfirmed, failureOf(r.catalog, o)); err != nil {
		return nil, err
	} else if !o.Current() {
		return nil, errorAt(s.Place, "55000", "%s is being backfilled", r.catalog.Describe(o)).Instead("wait until its CREATE has returned")
	}
	l := layoutOf(o, &o.Version)
	sub := &subscription{d: r.d, object: o, position: r.snapshot.epoch, rows: zset.NewDecoder(l.Types, zset.All(len(l.Types)))}
	withSnapshot := s.After == nil
	for _, option := range s.Options {
		on, ok := connector.ParseBool(option.Value)
		switch {
		case !ok || option.Key != "progress" && option.Key != "snapshot":
			return nil, errorAt(option.Place, "22023", "the options of SUBSCRIBE are snapshot and progress, each true or false")
		case option.Key == "progress":
			sub.progress = on
		case on && s.After != nil:
			return nil, errorAt(option.Place, "22023", "a subscription that resumes has no snapshot").Instead("remove AFTER or the option")
		default:
			withSnapshot = on
		}
	}
	if s.After != nil {
		after, err := r.evaluate(ctx, s.After, table.Int64.Of())
		if err != nil {
			return nil, err
		} else if after.Null(0) || after.Integers[0] < 0 || uint64(after.Integers[0]) > r.snapshot.epoch {
			return nil, errorAt(s.After.At(), "22023", "the checkpoint must be between 0 and the latest one, which is %d", r.snapshot.epoch)
		}
		if sub.position = uint64(after.Integers[0]); sub.position < max(r.snapshot.stats.of(o.ID).Floor, o.Created) {
			return nil, sub.expired(r.snapshot)
		}
	}
	sub.unreported = sub.progress
	if withSnapshot {
		if o.HasConnector() && r.snapshot.hasExpiredRows(o) {
			r.conn.notify("WARNING", "01000", "the snapshot lacks the rows that %s has deleted after their retention", r.catalog.Describe(o))
		}
		t := &storedTable{snapshot: r.snapshot, catalog: r.catalog, object: o}
		a := t.plan(nil, nil)
		sub.snapshot = r.snapshot.retain()
		sub.scanner = t.newScanner(&a, a.ranges, zset.All(len(l.Types)), false)
	}
	return &Result{Tag: "SUBSCRIBE", Counted: true, Columns: subscriptionColumns(o), Rows: sub, Live: true}, nil
}

func (s *subscription) expired(at *snapshot) error {
	return Errorf("72000", "the changes of %s after checkpoint %d are not retained; they begin after checkpoint %d",
		s.object.Name, s.position, max(at.stats.of(s.object.ID).Floor, s.object.Created)).
		WithHint("subscribe without AFTER to start from a snapshot; ALTER … SET (retention = '1 d') keeps changes for longer")
}

func (s *subscription) Next(ctx context.Context) (*table.Chunk, error) {
	return s.next(ctx, time.Time{})
}

// next returns errNoRowsYet if there are none by a time, unless that is zero.
func (s *subscription) next(ctx context.Context, until time.Time) (*table.Chunk, error) {
	for ctx.Err() == nil {
		switch {
		case s.scanner != nil:
			if c, err := s.scanner.next(ctx, eval.RowsPerChunk); err != nil {
				return nil, err
			} else if c != nil {
				return s.chunk(s.position, slices.Repeat([]int64{1}, c.Rows), c), nil
			}
			s.Close()
		case s.unreported:
			s.unreported = false
			s.rows.Add("", false)
			return s.chunk(s.position, []int64{0}, s.rows.Take()), nil
		case s.log != nil && s.log.Valid():
			if c, err := s.readBlock(ctx); c != nil || err != nil {
				return c, err
			}
		case s.log != nil:
			if err := s.log.Error(); err != nil {
				return nil, err
			}
			s.Close()
		default:
			if err := s.wait(ctx, until); err != nil {
				return nil, err
			}
		}
	}
	return nil, context.Cause(ctx)
}

// readBlock returns the next block of the log, or nil if that is empty.
func (s *subscription) readBlock(ctx context.Context) (*table.Chunk, error) {
	epoch := max(s.log.epoch(), s.recovered)
	block, _, err := s.log.take(ctx)
	if err != nil {
		return nil, err
	}
	var weights []int64
	for block != "" {
		var e zset.Entry
		e, block = zset.Cut(block)
		s.rows.Add(e.Row, false)
		weights = append(weights, e.Weight)
	}
	if s.log.epoch() > epoch && s.log.Error() == nil {
		s.position = epoch
		s.unreported = s.progress
	}
	if weights == nil {
		return nil, nil
	}
	return s.chunk(epoch, weights, s.rows.Take()), nil
}

func (*subscription) chunk(epoch uint64, weights []int64, rows *table.Chunk) *table.Chunk {
	first := []table.Vector{{Integers: slices.Repeat([]int64{int64(epoch)}, rows.Rows)}, {Integers: weights}}
	return &table.Chunk{Rows: rows.Rows, Columns: append(first, rows.Columns...)}
}

// wait opens the log once it has changes after the position.
func (s *subscription) wait(ctx context.Context, until time.Time) (err error) {
	if !until.IsZero() {
		if s.d == s.d.reader { // An empty result says that there are no further changes.
			if err := s.d.confirm(ctx); err != nil {
				return err
			}
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadlineCause(ctx, until, errNoRowsYet)
		defer cancel()
	}
	id := s.object.ID
	s.snapshot, err = s.d.await(ctx, func(at *snapshot) (bool, error) {
		switch o := at.catalog.Get(id); {
		case o == nil || o.Storage == 0:
			return false, Errorf("42P01", "%s %s was dropped", s.object.Kind, s.object.Name)
		case !o.Extends(s.object.Columns):
			return false, Errorf("0A000", "the columns of %s have changed", at.catalog.Describe(o)).WithHint("subscribe again, without AFTER")
		default:
			return at.stats.of(id).Changed > s.position, failureOf(at.catalog, o)
		}
	})
	if err != nil {
		return err
	}
	s.recovered = s.snapshot.lastRecovery(s.snapshot.catalog.Get(id))
	if s.log, err = s.snapshot.openLog(id, s.position); errors.Is(err, errExpired) {
		err = s.expired(s.snapshot)
	}
	if err != nil {
		s.Close()
	}
	return err
}

// Close releases the snapshot. The subscription takes another when it is read again.
func (s *subscription) Close() {
	if s.scanner != nil {
		s.scanner.close()
	}
	if s.log != nil {
		_ = s.log.Close() // next has reported its error.
	}
	s.snapshot.release()
	s.snapshot = nil
	s.scanner = nil
	s.log = nil
}

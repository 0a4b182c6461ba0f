package database

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// An append-only source has no snapshot, so it is ready with its first checkpoint, whatever it has read by then. CREATE SOURCE also waits
// for the rows that its input already has, so that the next query sees them, and a bad record among them always fails the statement.
//
// [database.awaitInput] follows the job of a topic or of watched files. The backlog of a source does not reveal the end of its input if
// it follows growing files or begins with an archive, so a bounded query counts the rows of those.

const (
	// maxAwaitedRows limits the rows for which a server waits.
	maxAwaitedRows = 100_000
	// existingRowsPatience is how long a server counts, and how long a source may store no row while it is awaited.
	existingRowsPatience = 10 * time.Second
	awaitPoll            = 10 * time.Millisecond
)

// awaitExistingRows waits for the sources that a completed build has started. Unless keep is set, the object is dropped if one fails.
func (c *Conn) awaitExistingRows(ctx context.Context, storage metadata.ID, keep bool) error {
	current := c.d.catalog()
	o, _ := current.Stored(storage)
	if o == nil {
		return nil
	}
	for _, source := range append(current.Upstream(o), o) {
		started := source == o && o.Kind == metadata.Source || c.d.server.o.Embedded && source.Kind == metadata.External
		if !started || source.Since <= o.Created || canRefresh(source) {
			continue
		}
		complete, err := c.d.catchUp(ctx, current, source)
		if err != nil && !keep && source == o {
			_ = c.d.edit(c.d.ctx, true, func(c *metadata.Catalog) error { // The client needs the cause more than this error.
				if len(c.Dependents(o.ID)) == 0 {
					c.Delete(o.ID)
				}
				return nil
			})
		}
		if err != nil {
			return err
		} else if !complete {
			c.notify("NOTICE", "00000", "%s reads its input in the background, so queries may not see all of it yet", current.Describe(source))
		}
	}
	return nil
}

// catchUp waits until a new source has stored the rows that its input has, and reports whether it has all of them.
func (d *database) catchUp(ctx context.Context, c *metadata.Catalog, o *metadata.Object) (complete bool, _ error) {
	countable := d.boundedDefinition(o) != nil
	archived, _ := connector.ParseBool(o.Option(archiveOption))
	onlyTopic := o.AppendOnly && d.driverOf(o).Topic != nil && !archived && o.Option("history") == ""
	if onlyTopic || countable && d.watchesFiles(o) || !countable && d.server.o.Embedded {
		complete, err := d.awaitInput(ctx, o)
		if failed, ok := errors.AsType[*Error](err); ok && ctx.Err() == nil {
			err = storedError("the backfill of "+c.Describe(o)+" has failed: ", failed.stored())
		}
		return complete, err
	}
	wanted, all := d.countExistingRows(ctx, c, o)
	var stored int64
	for progressed := time.Now(); time.Since(progressed) < existingRowsPatience && d.ctx.Err() == nil; {
		s := d.acquire()
		rows := s.stats.of(o.Storage).Rows
		s.release()
		if rows != stored {
			stored = rows
			progressed = time.Now()
		}
		w := d.workerOf(&o.Version)
		stats, _ := d.monitorOf(o).sum()
		// Only the source skips rows because of their event times.
		if stored >= wanted || w == nil || stored+stats.BadRecords >= wanted && time.Since(progressed) > time.Second {
			return all, nil
		}
		if failing := w.failing.Load(); failing != nil {
			return false, storedError("the backfill of "+c.Describe(o)+" has failed: ", failing.err.stored())
		}
		if err := retry.Sleep(ctx, awaitPoll); err != nil {
			return false, context.Cause(ctx)
		}
	}
	return false, nil
}

// countExistingRows returns the number of rows to wait for, and whether the input has no others. If there is a bad record that the source
// does not skip, the number cannot be reached.
func (d *database) countExistingRows(ctx context.Context, c *metadata.Catalog, o *metadata.Object) (rows int64, all bool) {
	t := d.boundedDefinition(o)
	n, err := (&resolver{d: d, catalog: c, detached: true}).session(o.TimeZone, 1, true)
	if t == nil || err != nil {
		return 0, false
	}
	n.UseDateOrder(o.DateOrder)
	counter := &rowCounter{limit: math.MaxInt64}
	if !d.server.o.Embedded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, existingRowsPatience)
		defer cancel()
		counter.limit = maxAwaitedRows
	}
	if _, err := n.Define(ctx, t); err != nil {
		return 0, false
	}
	plan, err := n.Compile(ctx, parse.SelectAll(&parse.Table{Name: t.Name}))
	if err != nil { // For example, a directory has no files yet.
		return 0, false
	}
	err = n.RunPlan(ctx, plan, counter)
	// The last line of a followed file may be incomplete.
	if err != nil && counter.rows <= counter.limit && ctx.Err() == nil && !isTemporary(err) && o.Option("follow") == "" {
		return math.MaxInt64, false
	}
	return counter.rows, err == nil
}

// boundedDefinition returns a table with the rows that a source can read now, or nil if their number says nothing about its progress.
func (d *database) boundedDefinition(o *metadata.Object) *parse.CreateTable {
	t, err := d.definitionOf(o)
	driver := d.driverOf(o)
	inGroup := slices.ContainsFunc(o.Options, func(o metadata.Option) bool { return strings.Contains(o.Key, "group") }) // A query would commit offsets.
	expiresSoon := cmp.Or(o.Retention, time.Hour) < time.Minute
	if err != nil || !o.AppendOnly || inGroup || expiresSoon || driver.Topic == nil && driver.Name != "" {
		return nil
	}
	t.Watermark = nil
	t.Options = slices.DeleteFunc(t.Options, func(o parse.Option) bool {
		return slices.Contains([]string{"follow", "source.monitor-interval", "bad-records.table"}, o.Key) || strings.HasPrefix(o.Key, "scan.watermark.")
	})
	if o.Option("bad-records.table") != "" {
		t = catalog.WithOptions(t, []parse.Option{{Key: badRecordsOption, Value: "skip"}})
	}
	if driver.Topic != nil {
		t = catalog.WithOptions(t, []parse.Option{{Key: "scan.bounded.mode", Value: "latest-offset"}})
	}
	return t
}

// rowCounter is an output that ends its query above a limit.
type rowCounter struct{ rows, limit int64 }

func (*rowCounter) Begin([]table.Column) error { return nil }
func (*rowCounter) End() error                 { return nil }

func (c *rowCounter) Rows(chunk *table.Chunk) error {
	c.rows += int64(chunk.Rows)
	if c.rows > c.limit {
		return errors.New("enough rows were counted")
	}
	return nil
}

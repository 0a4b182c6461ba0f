package join

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// mostTable is how many bytes of memory a table's rows may take.
const mostTable = 512 << 20

// table reads a table once for all subtasks of a process, by a source's two sides in turn.
type table struct {
	enumerator func() (operator.Enumerator, error)
	reader     func(*operator.ReaderContext) (rowReader, error)
	turn       chan struct{} // holds one while somebody reads, or looks whether that was done
	// loaded is the reader that has read the whole table. Each read has a reader of its own, because a subtask whose
	// read has failed still describes the failing row while the next subtask reads.
	loaded rowReader
}

// rowReader is a reader that keeps what it reads.
type rowReader interface {
	Add(s operator.Split) error
	// next reads once. at is told the row whose key is asked for.
	next(at *operator.Cursor) (progress, error)
	Close() error
}

// progress is what a read has come to.
type progress struct {
	operator.Status
	done  bool  // with the split
	bytes int64 // of memory that it takes to keep what was read
}

func newTable(kind Kind, info operator.SourceInfo, enumerator func() (operator.Enumerator, error), reader func(*operator.ReaderContext) (rowReader, error)) (*table, error) {
	switch {
	case kind.keepsRight():
		return nil, errors.New("join: a full join with a table is not supported, because each subtask has all rows and cannot know which of them the others have matched; use sdk.Join")
	case info.Unbounded:
		return nil, errors.New("join: the table's source is unbounded, but the table must be read completely first; use sdk.TemporalJoin for a table that changes")
	}
	return &table{enumerator: enumerator, reader: reader, turn: make(chan struct{}, 1)}, nil
}

// load reads the table, unless another subtask has read it.
func (t *table) load(ctx *operator.Context, at *operator.Cursor) error {
	done := ctx.Task.Context()
	select {
	case t.turn <- struct{}{}:
	case <-done.Done():
		return context.Cause(done)
	}
	defer func() { <-t.turn }()
	if t.loaded != nil {
		return nil
	}
	r := reading{ctx: ctx, at: at, wake: make(chan struct{}, 1)}
	err := t.readAll(ctx, &r)
	if err == nil {
		t.loaded = r.reader
	}
	if err == nil || done.Err() != nil {
		return err
	}
	err = fmt.Errorf("reading the table: %w", err)
	if _, known := errors.AsType[*flow.Failure](err); known || errors.Is(err, operator.ErrBadRecord) {
		return err
	}
	return &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Message: err.Error(), Cause: err}
}

// readAll reads all splits to their ends, one after the other.
func (t *table) readAll(ctx *operator.Context, r *reading) (err error) {
	r.reader, err = t.reader(&operator.ReaderContext{
		Context: ctx.Task.Context(), Job: ctx.Job, Operator: ctx.Operator, Name: ctx.Name, Parallelism: 1, Log: ctx.Log, Metrics: ctx.Metrics,
		Wake: func() {
			select {
			case r.wake <- struct{}{}:
			default:
			}
		},
		Now: ctx.Task.Now,
		Bad: func(rec operator.BadRecord) error { return operator.BadPolicy{}.Check(rec, 1, 1) },
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.reader.Close()) }()
	splits, err := t.enumerator()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, splits.Close()) }()
	for {
		found, err := splits.Discover(ctx.Task.Context())
		if err != nil {
			return err
		}
		for _, s := range found.Splits {
			if err := r.split(s); err != nil {
				return err
			}
			splits.Finished([]string{s.ID})
		}
		if found.Done {
			return nil
		}
		if err := r.wait(ctx.Task.Now().Add(found.After)); err != nil {
			return err
		}
	}
}

// reading is one go at a table.
type reading struct {
	ctx    *operator.Context
	at     *operator.Cursor
	reader rowReader
	wake   chan struct{}
	bytes  int64 // that the rows take
}

func (r *reading) split(s operator.Split) error {
	if err := r.reader.Add(s); err != nil {
		return err
	}
	for {
		p, err := r.reader.next(r.at)
		if err != nil {
			return err
		}
		r.bytes += p.bytes
		if r.bytes > mostTable {
			return fmt.Errorf("its rows take more than %d MB, and all of them are held in memory: filter out the rows that are not needed, for example with file.Where, "+
				"or use sdk.Join or sdk.TemporalJoin", mostTable>>20)
		}
		if p.done {
			return nil
		}
		if p.Wait {
			if err := r.wait(p.Until); err != nil {
				return err
			}
		}
	}
}

// wait returns when there may be more to read: after a call of Wake, or at until if it is set.
func (r *reading) wait(until flow.Time) error {
	var due <-chan time.Time
	if until > 0 {
		t := time.NewTimer(time.Duration(max(until-r.ctx.Task.Now(), 0)) * time.Microsecond)
		defer t.Stop()
		due = t.C
	}
	done := r.ctx.Task.Context()
	select {
	case <-done.Done():
		return context.Cause(done)
	case <-r.wake:
	case <-due:
	}
	return nil
}

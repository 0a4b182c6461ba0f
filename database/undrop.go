package database

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/parse"
)

func (r *resolver) undrop(ctx context.Context, s *parse.Undrop) error {
	found, err := r.findDropped(s.Place, s.Kind, s.Name)
	if err != nil {
		return err
	}
	o := found[0]
	if o.Kind == metadata.Database {
		if err := r.conn.checkAutocommit("UNDROP DATABASE"); err != nil {
			return err
		}
		return r.d.server.undropDatabase(ctx, o, s.As)
	} else if committed := r.snapshot.catalog.Entry(o.ID); committed == nil || committed.Dropped == nil {
		return errorAt(s.Place, "55000", "the drop of %s has not committed", r.catalog.Describe(o)).Instead("use ROLLBACK")
	} else if err := checkSchemaName(s.As); err != nil && o.Kind == metadata.Schema {
		return err
	} else if err := r.restore(o, s.As); err != nil {
		return err
	}
	r.restoreDependents(o)
	return nil
}

// restoreDependents restores what the statement that has dropped an object has dropped because of it, and warns of what it cannot.
func (r *resolver) restoreDependents(of *metadata.Object) {
	reached := map[metadata.ID]bool{of.ID: true}
	var warnings []string
	for progress := true; progress; { // A replaced view may depend on an object with a greater id.
		progress = false
		warnings = nil
		for _, o := range r.catalog.Dropped() {
			depends := reached[o.Schema] || slices.ContainsFunc(o.Depends, func(id metadata.ID) bool { return reached[id] })
			if o.Dropped.Statement != of.Dropped.Statement || !depends {
				continue
			}
			progress = progress || !reached[o.ID]
			reached[o.ID] = true
			if o.Implicit { // Its reader restores it.
				continue
			} else if err := r.restore(o, ""); err != nil {
				warnings = append(warnings, fmt.Sprintf("%s stays dropped: %v", r.catalog.Describe(o), err))
				continue
			}
			progress = true
			r.conn.notify("NOTICE", "00000", "undrop cascades to %s", r.catalog.Describe(r.catalog.Get(o.ID)))
		}
	}
	for _, warning := range warnings {
		r.conn.notify("WARNING", "01000", "%s", warning)
	}
}

// restoration is the plan to restore one object.
type restoration struct {
	id, statement metadata.ID
	// name is the new name, or "".
	name string
	// spare is an unused id, for a new storage or a new job.
	spare metadata.ID
	// rebuild indicates that the job cannot continue from its checkpoint. history has the session's options for the backfill.
	rebuild bool
	history metadata.Version
}

// restore adds the edit that restores one object to the transaction, whose commit then waits until the object is current.
func (r *resolver) restore(dropped *metadata.Object, name string) error {
	p := restoration{id: dropped.ID, statement: dropped.Dropped.Statement, name: name, spare: r.d.newID()}
	r.conn.setHistoryOptions(&p.history)
	expired := func(id metadata.ID) bool { return r.snapshot.stats.of(id).Floor > dropped.Dropped.Position }
	p.rebuild = dropped.Ready && (dropped.Dropped.Outdated || slices.ContainsFunc(dropped.Inputs, expired))
	what := r.catalog.Describe(dropped)
	if p.rebuild && dropped.Kind == metadata.Sink {
		return Errorf(snapshotTooOld, "%s cannot continue, because its inputs no longer have all changes since its position", what).
			WithHint("delete its rows from the target, and create it again; SHOW DROPPED has its definition")
	} else if err := r.edit(p.apply); err != nil {
		return err
	}
	var awaited metadata.ID
	switch o := r.catalog.Get(dropped.ID); {
	case o.Next != nil:
		awaited = o.Next.Storage
		r.conn.notify("NOTICE", "00000", "%s cannot continue from its position, so it is built again", what)
	case o.Kind == metadata.Job:
		r.conn.notify("WARNING", "01000", "%s has lost its position, and starts again with a snapshot, as a new job would", what)
	case o.Stopped(), isCDC(o) && o.AppendOnly:
		r.conn.notify("WARNING", "01000", "%s does not run: %v", what, storedError("", cmp.Or(o.Failure, o.Load.Cause)))
	case isCDC(o):
		awaited = o.Storage
		r.conn.notify("NOTICE", "00000", "%s takes a new snapshot, and applies the difference", what)
	case o.Kind == metadata.MaterializedView, o.Kind == metadata.Index:
		awaited = o.Storage
	}
	if t := r.conn.txn; awaited != 0 {
		t.builds = append(t.builds, awaited)
		t.refreshed = append(t.refreshed, awaited)
	}
	return nil
}

// apply is an [edit].
func (p restoration) apply(c *metadata.Catalog) error {
	dropped := c.Entry(p.id)
	if dropped == nil || dropped.Dropped == nil || dropped.Dropped.Statement != p.statement {
		return errConcurrentDefinition
	} else if err := p.restoreNeeds(c, dropped); err != nil {
		return err
	}
	o := *dropped
	o.Dropped = nil
	o.Name = cmp.Or(p.name, o.Name)
	switch {
	case o.Kind == metadata.Index:
		o.Schema = c.Get(o.Inputs[0]).Schema
		o.Storage = p.spare
	case o.Kind == metadata.Job:
		o.Job = fmt.Sprint(p.spare)
	case isCDC(&o) && o.Storage != 0:
		p.reconnect(c, &o, dropped.Dropped.At)
	case o.Kind != metadata.MaterializedView:
	case o.Storage == 0:
		o.Storage = p.spare
	case p.rebuild || dropped.Dropped.Outdated:
		o.Failure = Errorf("55000", "it cannot follow the changes that were made while it was dropped").stored()
		o.Next = rebuilt(o.Version, p.spare)
		o.Next.AllowHistoryLoss = p.history.AllowHistoryLoss
		o.Next.SkipsHistory = p.history.SkipsHistory
	default:
		o.CatchingUp = len(o.Inputs) > 0 && !o.Stopped()
	}
	if schema := c.Entry(o.Schema); schema != nil && schema.Dropped != nil {
		return droppedToo(c, &o, schema)
	} else if c.Conflict(&o) != nil && p.name == "" && (o.Implicit || o.Kind == metadata.Index) { // No query needs their names.
		o.Name = fmt.Sprintf("%.200s_%d", o.Name, o.ID)
	}
	if existing := c.Conflict(&o); existing != nil {
		return Errorf("42710", "%s already exists", c.Describe(existing)).
			WithHint("restore it under another name, with %s AS new_name", undropStatement(c, dropped))
	}
	return create(&o)(c)
}

func undropStatement(c *metadata.Catalog, o *metadata.Object) string {
	return "UNDROP " + strings.ToUpper(strings.TrimPrefix(string(o.Kind), "external ")) + " " + c.QualifiedName(o)
}

func droppedToo(c *metadata.Catalog, o, needed *metadata.Object) error {
	return Errorf("55000", "%s depends on %s, which is dropped", c.Describe(o), c.Describe(needed)).WithHint("run %s first", undropStatement(c, needed))
}

// restoreNeeds checks what a dropped object depends on, restores its implicit tables, and resumes the ingestion of its inputs.
func (p restoration) restoreNeeds(c *metadata.Catalog, o *metadata.Object) error {
	for _, need := range o.Dropped.Needs {
		switch needed := c.Entry(need.ID); {
		case needed == nil:
			return Errorf("55000", "%s reads a relation that has been purged", c.Describe(o))
		case !c.Satisfies(o, need):
			return Errorf("55000", "%s depends on %s, which has changed since the drop", c.Describe(o), c.Describe(needed)).
				WithHint("undo that change, or create the %s again; SHOW DROPPED has its definition", o.Kind)
		case needed.Dropped != nil && !needed.Implicit:
			return droppedToo(c, o, needed)
		case needed.Dropped != nil:
			if err := (restoration{id: needed.ID, statement: needed.Dropped.Statement, spare: p.spare}).apply(c); err != nil {
				return err
			}
		}
		if c.IsParked(need.ID) && slices.Contains(o.Inputs, need.ID) {
			input := c.Retained(need.ID) // It is a copy.
			if isCDC(input) {
				p.reconnect(c, input, o.Dropped.At)
			}
			c.Put(input)
		}
	}
	return nil
}

// reconnect gives a CDC source a job again. A snapshot lacks the changes that an append-only one has missed, so that waits for consent.
func (p restoration) reconnect(c *metadata.Catalog, o *metadata.Object, droppedAt int64) {
	o.Job = jobFor(c, o, fmt.Sprint(p.spare))
	o.Failure = nil
	gap := Errorf("55000", "it has missed the changes since it was dropped").
		WithHint("run REFRESH SOURCE %s, which appends the table's rows again", c.QualifiedName(o))
	switch {
	case isCaptured(o) && o.AppendOnly:
		leaveOut(o, gap)
		recordGap(o, o.Load, time.UnixMicro(droppedAt))
	case isCaptured(o):
		leaveOut(o, nil)
		requestLoad(o, true)
	case o.AppendOnly:
		o.Failure = gap.stored()
	default:
		o.Resnapshot = o.Ready
	}
}

// resume brings a restored view up to date outside the loop, and then joins that. Its first step stores all the changes that it has
// missed at once, so its readers see no state in between.
func (f *follower) resume() (err error) {
	defer recoverAs(&err)
	s, err := f.d.await(f.ctx, func(s *snapshot) (bool, error) {
		return !slices.ContainsFunc(f.version.Inputs, func(id metadata.ID) bool {
			input := s.catalog.Get(id)
			return input == nil || input.CatchingUp && !input.Stopped()
		}), nil
	})
	if err != nil {
		return err
	}
	defer func() { s.release() }()
	f.ready.Store(true)
	if err := f.restore(s); err != nil {
		return err
	}
	err = repeatRounds(func() error {
		s.release()
		s = f.d.acquire()
		return f.catchUp(s)
	})
	if err != nil {
		return err
	}
	f.setFailing(nil)
	return f.join()
}

// recordCaughtUp makes a restored view readable in the epoch of its first step.
func (f *follower) recordCaughtUp(e *epoch) error {
	if !e.catalog.Get(f.object.ID).VersionIn(f.version.Storage).CatchingUp {
		return nil
	}
	return e.edit(update(f.object.ID, func(_ *metadata.Catalog, o *metadata.Object) error {
		o.CatchingUp = false
		return nil
	}))
}

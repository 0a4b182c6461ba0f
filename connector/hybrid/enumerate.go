package hybrid

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// enumerator runs the enumerator of the phase it is in.
type enumerator[T any] struct {
	source *Source[T]
	phase  int
	inner  operator.Enumerator // nil until the next Discover
	// all is true once all splits of the phase have been discovered.
	all bool
	// backfill is true if the phase is one; see [isBackfill].
	backfill bool
	// unfinished holds the phase's own ids of the splits that were discovered and have not finished.
	unfinished map[string]bool
	// restored is the snapshot from which inner will be restored, or nil.
	restored []byte
	// early holds the splits that finished before inner was created.
	early []string
	// read and reads are the table versions of the previous phase and of this one, if they have any.
	read, reads *table.Version
	// tail holds the newest rows of phase 0 until the initial splits of phase 1 have them. It is nil if no overlap is
	// skipped.
	tail *tail
}

// Discover looks for splits in the phase, and switches when there are none left.
func (e *enumerator[T]) Discover(ctx context.Context) (operator.Discovery, error) {
	for {
		last := e.phase == e.source.last()
		if e.all {
			if last || len(e.unfinished) > 0 {
				return operator.Discovery{Done: last, Sequel: !last, Backfill: e.backfill}, nil
			}
			if err := e.leave(); err != nil {
				return operator.Discovery{}, err
			}
			continue
		}
		if e.inner == nil {
			if err := e.enter(ctx); err != nil {
				return operator.Discovery{}, err
			}
		}
		d, err := e.inner.Discover(ctx)
		if err != nil {
			return operator.Discovery{}, inPhase(e.phase, err)
		}
		d.Splits = slices.Clone(d.Splits)
		if err := e.markOverlap(ctx, &d); err != nil {
			return operator.Discovery{}, err
		}
		e.all = d.Done
		if v, ok := e.inner.(Versioned); ok && e.all {
			version := v.Version()
			e.reads = &version
		}
		if len(d.Splits) == 0 && d.Done && !last && len(e.unfinished) == 0 {
			continue
		}
		d.Sequel, d.Backfill = d.Sequel || d.Partial || !last, d.Backfill || e.backfill
		for i := range d.Splits {
			e.unfinished[d.Splits[i].ID] = true
			d.Splits[i].ID = splitID(e.phase, d.Splits[i].ID)
		}
		if d.Done {
			// Only the last phase ends the source. Nothing can be discovered until the splits of this one finish.
			d.Done = last
			d.After = 0
		}
		return d, nil
	}
}

// markOverlap examines the splits of the archive, and attaches the result to the initial splits of the stream.
func (e *enumerator[T]) markOverlap(ctx context.Context, d *operator.Discovery) error {
	t, o := e.tail, e.source.overlap
	switch {
	case t == nil || o == nil:
		return nil
	case e.phase == 0 && t.Cut == flow.MaxTime:
		return nil
	case e.phase == 0:
		return o.examine(ctx, t, d.Splits)
	case d.Done || !d.Partial && d.After > 0: // The initial discovery is complete.
		e.tail = nil
	}
	return o.attach(t, d.Splits)
}

// enter creates the phase's enumerator.
func (e *enumerator[T]) enter(ctx context.Context) error {
	if e.read != nil {
		ctx = context.WithValue(ctx, readKey{}, *e.read)
	}
	src, err := e.source.enter(ctx, e.phase)
	if err != nil {
		return err
	}
	inner, err := src.Enumerator()
	if err != nil {
		return inPhase(e.phase, err)
	}
	if e.restored != nil {
		if err := inner.Restore(e.restored); err != nil {
			return errors.Join(inPhase(e.phase, err), inner.Close())
		}
	}
	e.inner = inner
	e.restored = nil
	e.backfill = isBackfill(src.Info())
	if len(e.early) > 0 {
		inner.Finished(e.early)
		e.early = nil
	}
	return nil
}

// leave ends the phase.
func (e *enumerator[T]) leave() error {
	err := e.Close()
	e.phase++
	e.all = false
	e.restored = nil
	e.early = nil
	e.read, e.reads = e.reads, nil
	return err
}

func (e *enumerator[T]) Finished(ids []string) {
	var inner []string
	for _, s := range ids {
		phase, id, err := parseID(s)
		if err == nil && phase == e.phase && e.unfinished[id] {
			delete(e.unfinished, id)
			inner = append(inner, id)
		}
	}
	switch {
	case len(inner) == 0:
	case e.inner == nil:
		e.early = append(e.early, inner...)
	default:
		e.inner.Finished(inner)
	}
}

// progress is the enumerator's snapshot.
type progress struct {
	Phase      int      `msgpack:"phase"`
	All        bool     `msgpack:"all"`
	Unfinished []string `msgpack:"unfinished"`
	// Begun says that Inner is a snapshot of the phase's enumerator.
	Begun bool   `msgpack:"begun"`
	Inner []byte `msgpack:"inner"`
	// Early are splits that finished and Inner was not told of.
	Early []string `msgpack:"early,omitempty"`
	// Read is the version that the phase before has read, and Reads that of this one.
	Read  *table.Version `msgpack:"read,omitempty"`
	Reads *table.Version `msgpack:"reads,omitempty"`
	// Backfill is true if the phase is one.
	Backfill bool `msgpack:"backfill,omitempty"`
	// Tail holds the newest rows of phase 0; see [Source.SkipOverlap].
	Tail *tail `msgpack:"tail,omitempty"`
}

func (e *enumerator[T]) Snapshot() ([]byte, error) {
	p := progress{
		Phase: e.phase, All: e.all, Unfinished: slices.Sorted(maps.Keys(e.unfinished)),
		Begun: e.restored != nil, Inner: e.restored, Early: e.early, Read: e.read, Reads: e.reads, Tail: e.tail,
		Backfill: e.backfill,
	}
	if e.inner != nil {
		var err error
		if p.Inner, err = e.inner.Snapshot(); err != nil {
			return nil, inPhase(e.phase, err)
		}
		p.Begun = true
	}
	return msgpack.Marshal(&p)
}

func (e *enumerator[T]) Restore(data []byte) error {
	var p progress
	if err := unpack.Unmarshal(data, &p); err != nil {
		return fmt.Errorf("hybrid: restoring the enumerator: %w", err)
	}
	if p.Phase < 0 || p.Phase > e.source.last() {
		return fmt.Errorf("hybrid: the job was in phase %d, but the phases are 0 to %d; resume with the phases that the job started with", p.Phase, e.source.last())
	}
	e.phase = p.Phase
	e.all = p.All
	e.early = p.Early
	e.read = p.Read
	e.reads = p.Reads
	e.backfill = p.Backfill
	if e.tail = p.Tail; e.tail != nil && len(e.tail.Times) != len(e.tail.Hashes) {
		return errors.New("hybrid: restoring the enumerator: the rows of the archive are incomplete")
	}
	if e.tail == nil && e.source.overlap != nil && p.Phase == 0 { // The snapshot is from a job without SkipOverlap.
		e.tail = newTail()
		if p.Begun {
			// Splits that have finished cannot be examined.
			e.tail.Truncated = true
			e.tail.Cut = flow.MaxTime
		}
	}
	for _, id := range p.Unfinished {
		e.unfinished[id] = true
	}
	if p.Begun {
		e.restored = append([]byte{}, p.Inner...)
	}
	return nil
}

func (e *enumerator[T]) Close() error {
	if e.inner == nil {
		return nil
	}
	inner := e.inner
	e.inner = nil
	if err := inner.Close(); err != nil {
		return inPhase(e.phase, err)
	}
	return nil
}

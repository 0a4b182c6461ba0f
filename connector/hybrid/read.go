package hybrid

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// reader has an inner reader for each phase of which it holds splits. Except during a switch, there is one.
type reader[T any] struct {
	source *Source[T]
	ctx    *operator.ReaderContext
	phases map[int]*phase[T]
	now    *phase[T] // the one that was read last

	measured measured
	trimmer  trimmer[T]
}

// phase is the state of a phase that is being read.
type phase[T any] struct {
	number   int
	inner    operator.Reader[T]
	backfill bool              // see isBackfill
	single   bool              // the inner reader takes one split at a time
	held     map[string]string // the ids of inner's splits, mapped to their hybrid ids
	// waiting holds the splits, with hybrid ids, that inner has not received yet.
	waiting []operator.Split
	paused  map[string]bool // by hybrid id, if single is set
}

func (r *reader[T]) Add(s operator.Split) error {
	number, _, err := parseID(s.ID)
	if err != nil {
		return err
	}
	p := r.phases[number]
	if p == nil {
		if p, err = r.enter(number); err != nil {
			return err
		}
	}
	b, err := detach(&s)
	if err != nil {
		return err
	}
	if b != nil && r.trimmer.Overlap != nil {
		r.trimmer.boundaries[s.ID] = b
	}
	p.waiting = append(p.waiting, s)
	return p.feed()
}

// enter creates the reader of a phase, and closes those of earlier phases.
func (r *reader[T]) enter(number int) (*phase[T], error) {
	r.measured.set(nil)
	for n, p := range r.phases {
		if n >= number || len(p.held)+len(p.waiting) > 0 {
			continue
		}
		delete(r.phases, n)
		if r.now == p {
			r.now = nil
		}
		if err := p.inner.Close(); err != nil {
			return nil, fmt.Errorf("hybrid: closing phase %d: %w", n, err)
		}
	}
	src, err := r.source.source(r.ctx.Context, number)
	if err != nil {
		return nil, err
	}
	inner, err := src.Reader(r.ctx)
	if err != nil {
		return nil, inPhase(number, err)
	}
	p := &phase[T]{
		number: number, inner: inner, single: src.Info().Assign == operator.AssignOnDemand,
		held: map[string]string{}, paused: map[string]bool{},
	}
	p.backfill = isBackfill(src.Info())
	r.phases[number] = p
	r.measured.set(inner)
	return p, nil
}

// feed passes waiting splits to inner, as many as it takes.
func (p *phase[T]) feed() error {
	for len(p.waiting) > 0 && (!p.single || len(p.held) == 0) {
		s := p.waiting[0]
		ours := s.ID
		_, id, err := parseID(ours)
		if err != nil {
			return err
		}
		s.ID = id
		if err := p.inner.Add(s); err != nil {
			return inPhase(p.number, err)
		}
		p.waiting = p.waiting[1:]
		p.held[id] = ours
	}
	if p.single {
		p.hold()
	}
	return nil
}

// hold applies a pause to the current split of a phase that reads one at a time. The pause is deferred while other
// splits wait, because they hold back the watermark that it waits for.
func (p *phase[T]) hold() {
	for id, ours := range p.held {
		p.inner.Pause(id, p.paused[ours] && len(p.waiting) == 0)
	}
}

func (r *reader[T]) Read(into *operator.Records[T], limit int) (operator.Status, error) {
	var p *phase[T]
	for _, other := range r.phases {
		if len(other.held) > 0 && (p == nil || other.number < p.number) {
			p = other
		}
	}
	if p == nil {
		return operator.WaitForWake, nil
	}
	r.now = p
	status, err := p.inner.Read(into, limit)
	if err != nil {
		return status, inPhase(p.number, err)
	}
	id := into.Split
	ours, ok := p.held[id]
	if ok {
		into.Split = ours
	}
	if len(r.trimmer.boundaries) > 0 {
		if err := r.trimmer.trim(into); err != nil {
			return status, err
		}
	}
	if ok && into.Done {
		delete(p.held, id)
		delete(p.paused, ours)
		if len(p.waiting) > 0 {
			status = operator.More
			err = p.feed()
		}
	}
	return status, err
}

func (r *reader[T]) Where() string {
	if r.now == nil {
		return "between phases"
	}
	return fmt.Sprintf("phase %d, %s", r.now.number, r.now.inner.Where())
}

// Place implements [operator.PlaceReader] if the phase's reader does.
func (r *reader[T]) Place(i int) string {
	if r.now == nil {
		return ""
	}
	p, ok := r.now.inner.(operator.PlaceReader)
	if !ok {
		return ""
	}
	if at := p.Place(i); at != "" {
		return fmt.Sprintf("phase %d, %s", r.now.number, at)
	}
	return ""
}

func (r *reader[T]) Snapshot() ([]operator.Split, error) {
	var all []operator.Split
	for _, number := range slices.Sorted(maps.Keys(r.phases)) {
		p := r.phases[number]
		splits, err := p.inner.Snapshot()
		if err != nil {
			return nil, inPhase(number, err)
		}
		for _, s := range splits {
			s.ID = splitID(number, s.ID)
			all = append(all, s)
		}
		all = append(all, p.waiting...)
	}
	for i := range all {
		if b := r.trimmer.boundaries[all[i].ID]; b != nil {
			var err error
			if all[i].Data, err = b.encode(all[i].Data); err != nil {
				return nil, fmt.Errorf("hybrid: encoding the position of split %q: %w", all[i].ID, err)
			}
		}
	}
	return all, nil
}

// Committed notifies the readers that implement [operator.EpochReader].
func (r *reader[T]) Committed(e flow.Epoch, splits []operator.Split) error {
	of := map[int][]operator.Split{}
	for _, s := range splits {
		number, id, err := parseID(s.ID)
		if err != nil {
			return err
		}
		if _, err := detach(&s); err != nil {
			return err
		}
		s.ID = id
		of[number] = append(of[number], s)
	}
	for number, p := range r.phases {
		if inner, ok := p.inner.(operator.EpochReader); ok {
			if err := inner.Committed(e, of[number]); err != nil {
				return inPhase(number, err)
			}
		}
	}
	return nil
}

func (r *reader[T]) Pause(split string, paused bool) {
	number, id, err := parseID(split)
	if err != nil {
		return
	}
	p := r.phases[number]
	switch {
	case p == nil:
	case p.single:
		p.paused[split] = paused
		p.hold()
	default:
		p.inner.Pause(id, paused)
	}
}

// Queued reports whether a split waits for others of its phase.
func (r *reader[T]) Queued(split string) bool {
	number, id, err := parseID(split)
	p := r.phases[number]
	return err == nil && p != nil && p.held[id] == ""
}

// isBackfill reports whether a phase is a fixed set of splits in no particular order.
func isBackfill(info operator.SourceInfo) bool {
	return !info.Unbounded && info.Assign == operator.AssignOnDemand
}

// Backfill implements [operator.BackfillReader].
func (r *reader[T]) Backfill(split string) bool {
	number, id, err := parseID(split)
	p := r.phases[number]
	if err != nil || p == nil {
		return false
	}
	inner, ok := p.inner.(operator.BackfillReader)
	return p.backfill || ok && inner.Backfill(id)
}

// Empty asks the reader of the split's phase.
func (r *reader[T]) Empty(split string) (unseen time.Duration, ok bool) {
	if number, id, err := parseID(split); err == nil && r.phases[number] != nil {
		if inner, ok := r.phases[number].inner.(operator.FetchReader); ok {
			return inner.Empty(id)
		}
	}
	return -1, true
}

func (r *reader[T]) Close() error {
	var errs []error
	for _, p := range r.phases {
		errs = append(errs, p.inner.Close())
	}
	return errors.Join(errs...)
}

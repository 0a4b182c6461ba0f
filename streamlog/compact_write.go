package streamlog

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
)

// compactionWriter collects the output for one or more partitions, and commits it in one command. From begin until the
// commit it excludes maintenance, so that the spans which it replaces stay as they are.
//
// Locations still cover every offset, so a gap always means a lost file: the location of a batch includes the removed
// offsets before it, and an empty batch stands for those at the end.
type compactionWriter struct {
	log      *Log
	segments *segmentWriter // nil before begin
	steps    []compactionStep
	// cuts is computed from the committed references, so a commit has at most one step for each partition.
	cuts referenceCuts
	// firstFile is at most the number of the first segment, and above those of all inputs.
	firstFile uint64
	// work is the number of bytes that have been read since begin.
	work int64
	// due is the uptime at which the output is committed in any case, so that a leader that does not last loses little work.
	due time.Duration

	partition partitionID
	// removed covers the offsets that have been passed, and that no location includes yet.
	removed location
}

// begin first frees the space that the previous commit has left unused, if that is needed.
func (w *compactionWriter) begin(ctx context.Context) (err error) {
	l := w.log
	if w.segments != nil {
		return nil
	}
	l.maintaining.Lock()
	w.segments = &segmentWriter{log: l, listed: map[string][]spanInfo{}}
	w.work = 0
	w.due = max(l.uptime()*3/2, time.Second)
	if need := 2 * l.o.ExtentSize; l.store.Free() < need+l.o.MinFree {
		if err = errors.Join(l.reclaim(ctx), l.reviewPacks(ctx)); err == nil && l.store.Free() < need {
			err = fmt.Errorf("%w: compaction needs %d free bytes; free disk space", ErrUnavailable, need)
		}
	}
	w.firstFile = l.lastFile.Load() + 1
	return err
}

func (w *compactionWriter) full() bool {
	return w.segments != nil && (w.work >= w.log.o.ExtentSize || w.log.uptime() > w.due)
}

func (w *compactionWriter) beginStep(id partitionID, start int64) {
	w.partition = id
	w.removed = location{offset: start}
}

// add writes the batch that replaces a location. It is nil if no record remains.
func (w *compactionWriter) add(b batch.Batch, at location) error {
	if at.end()-w.removed.offset > math.MaxInt32 {
		if err := w.coverRemoved(); err != nil {
			return err
		}
	}
	at.offset, at.count = w.removed.offset, int32(at.end()-w.removed.offset)
	if b == nil {
		w.removed = at
		return nil
	}
	at.size, at.prefixChecksum, w.removed = uint32(len(b)), b.PrefixChecksum(), location{offset: at.end()}
	w.segments.batch = b
	return w.segments.add(span{spanInfo: spanInfo{Partition: w.partition}}, at)
}

func (w *compactionWriter) coverRemoved() error {
	w.removed.maxTimestamp = noTimestamp
	if w.removed.count == 0 {
		return nil
	}
	return w.add(batch.AppendEmpty(nil, w.removed.offset, w.removed.count), w.removed)
}

// endStep commits if enough has been read. The commit sets the step's TombstonesTime, unless that is 0.
func (w *compactionWriter) endStep(ctx context.Context, step compactionStep) error {
	step.Range.File = w.firstFile
	w.steps = append(w.steps, step)
	if err := w.coverRemoved(); err != nil || !w.full() {
		return err
	}
	return w.commit(ctx)
}

func (w *compactionWriter) commit(ctx context.Context) error {
	defer w.release()
	if len(w.steps) == 0 {
		return nil
	}
	l, segments := w.log, w.segments
	if err := segments.seal(); err != nil {
		return err
	}
	return l.execute(context.WithoutCancel(ctx), func(s *state) (*command, error) { // maintenance must wait for the outcome
		for i := range w.steps {
			step := &w.steps[i]
			if p := s.partition(step.Partition); p != nil && (!p.leads() || p.moves.Tenure != step.tenure) {
				return nil, ErrNotLeader // The segments have the batches of all steps, so none can be committed.
			}
			if st := s.streams[step.Partition.Stream]; st != nil && !st.policy.compacts && step.Horizon != 0 {
				return nil, fmt.Errorf("%w: the cleanup.policy of stream %q has changed", ErrConflict, st.Name)
			} else if step.TombstonesTime != 0 {
				step.TombstonesTime = l.appendTimeLocked()
			}
		}
		l.mu.pending.applied = append(l.mu.pending.applied, func(s *state) { l.mu.stats.RewrittenBytes += segments.attach(s) })
		return &command{Swap: &swap{Add: segments.sealed, Compacted: w.steps, Packs: w.cuts.change()}}, nil
	})
}

// release discards what has not been committed.
func (w *compactionWriter) release() {
	if w.segments != nil {
		w.segments.close()
		w.segments = nil
		w.steps = nil
		w.cuts = referenceCuts{}
		w.log.maintaining.Unlock()
	}
}

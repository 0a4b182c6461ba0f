package lsm

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// changelog has the cuts that are not yet in Pebble, one file for each. See the package comment.
//
// A merge reads the files, and not the tables of the states, although those have the same entries without duplicates.
// It can thus run beside the task, deleted entries need not stay in memory, and a restore is the same operation, which
// needs neither the types of the states nor the memory that they had.
type changelog struct {
	// These fields belong to the task's goroutine.
	mode
	// unbudgeted indicates that entries were modified without regard to the dirty budget since the last cut. There may be
	// no memory to sort them, so the next cut passes through a file in either mode.
	unbudgeted bool
	writer     *logWriter // nil until the cut that is being drained has an entry
	nextFile   uint64
	sequence   pebble.SeqNum

	merges sync.WaitGroup
	mu     struct {
		sync.Mutex
		files   []*logFile    // oldest first
		live    int64         // entries of all states at the last cut
		replay  time.Duration // the store's part of Env.replay
		merging chan struct{} // closed when the running merge ends; nil if none is running
	}
}

func (l *changelog) size() logSize {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sizeLocked()
}

func (l *changelog) sizeLocked() (z logSize) {
	for _, f := range l.mu.files {
		z.files++
		z.entries += f.entries
		z.deletions += f.deletions
		z.bytes += f.Size
	}
	return z
}

// retain returns the files, which stay on disk until the caller releases them.
func (l *changelog) retain() []*logFile {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.mu.files {
		f.refs.Add(1)
	}
	return slices.Clone(l.mu.files)
}

// setLogLocked replaces the files of the changelog.
func (s *Store) setLogLocked(files []*logFile) {
	l := &s.log
	l.mu.files = files
	replay := l.sizeLocked().replayTime(l.mu.live)
	s.env.replay.Add(int64(replay - l.mu.replay))
	l.mu.replay = replay
}

func (s *Store) logFullness() float64 {
	l := &s.log
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sizeLocked().fullness(l.mu.live, s.env.recoveryBudget(l.mu.replay))
}

// appendLog adds a drained cut to the changelog, and returns when the changelog is within its bounds.
func (s *Store) appendLog(j *job) error {
	if j.file != nil {
		j.file.refs.Store(1)
		s.log.mu.Lock()
		s.log.mu.live = j.live
		s.setLogLocked(append(s.log.mu.files, j.file))
		s.log.mu.Unlock()
	}
	if !j.staysInLog {
		return s.mergeAll(context.Background())
	}
	for !s.failed() && s.logFullness() > 1 {
		if done := s.startMerge(); done != nil {
			<-done
		}
	}
	return s.Err()
}

// startMerge starts to merge the changelog into Pebble, unless a merge is running. It returns a channel that is closed
// when the merge ends, or nil if there is nothing to merge. An error of the merge fails the store.
func (s *Store) startMerge() <-chan struct{} {
	l := &s.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.merging == nil && len(l.mu.files) > 0 && !s.failed() {
		files := slices.Clone(l.mu.files)
		entries := l.sizeLocked().entries
		l.mu.merging = make(chan struct{})
		l.merges.Go(func() { s.merge(files, entries) })
	}
	return l.mu.merging
}

// merge moves the oldest files of the changelog into Pebble.
func (s *Store) merge(files []*logFile, entries int64) {
	err := s.guarded(func() error {
		if err := s.mergeFiles(context.Background(), s.db, files, s.opts.KeyGroups); err != nil {
			return err
		}
		s.compact(int(entries))
		return nil
	})
	if err != nil {
		s.fail(s.wrap("merging the changelog", err))
		files = nil
	}
	l := &s.log
	l.mu.Lock()
	s.setLogLocked(slices.Delete(l.mu.files, 0, len(files)))
	done := l.mu.merging
	l.mu.merging = nil
	l.mu.Unlock()
	release(s.fs, files)
	close(done)
	s.wake()
}

// mergeAll returns when the changelog is empty.
func (s *Store) mergeAll(ctx context.Context) error {
	for done := s.startMerge(); done != nil; done = s.startMerge() {
		select {
		case <-done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return s.Err()
}

// needPebble makes the next cuts go to Pebble, and starts the merge that they and any lookups would wait for.
func (s *Store) needPebble() {
	if s.log.logging() {
		s.startMerge()
	}
	s.log.needPebble()
}

// prepareRead returns when Pebble has all settled cuts of the state, and reports whether it can be read.
func (d *disk) prepareRead() bool {
	s := d.s
	if d.inLog && s.startMerge() != nil {
		s.log.stalls++
		if s.mergeAll(context.Background()) != nil {
			return false
		}
	}
	d.inLog = false
	s.needPebble()
	return !s.failed()
}

// closeLog waits for the merge, which stops because the store is closed.
func (s *Store) closeLog() {
	s.log.merges.Wait()
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	s.setLogLocked(nil)
}

// logging reports whether the cut of the next checkpoint would stay in the changelog.
func (s *Store) logging() bool { return s.log.logging() && s.env.opts.Recovery > 0 }

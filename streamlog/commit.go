package streamlog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/journal"
)

// Commit is the future outcome of a group commit.
type Commit struct {
	done chan struct{}
	err  error
}

// Wait returns nil once the writes are durable and visible. After an error it is unknown whether they will be stored.
func (c *Commit) Wait(ctx context.Context) error {
	if c.Done() {
		return c.err
	}
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Done reports whether Wait would return immediately.
func (c *Commit) Done() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

func (c *Commit) finish(err error) {
	c.err = err
	close(c.done)
}

// groupCommit is a journal entry and those who wait for it.
type groupCommit struct {
	journal.Entry
	commit *Commit
	// taken finishes when the entry stops being the pending one.
	taken *Commit
	// seal asks the writer to start a new extent after the entry.
	seal bool
	// applied runs in the critical section that applies the entry.
	applied []func(*state)
}

func newGroupCommit(reused journal.Entry) *groupCommit {
	reused.Reset()
	return &groupCommit{Entry: reused, commit: &Commit{done: make(chan struct{})}, taken: &Commit{done: make(chan struct{})}}
}

// awaitLocked releases the lock while it waits.
func (l *Log) awaitLocked(ctx context.Context, c *Commit) error {
	l.mu.Unlock()
	defer l.mu.Lock()
	return c.Wait(ctx)
}

// awaitRoomLocked returns nil when an operation may be added to the pending entry. It may release the lock meanwhile.
func (l *Log) awaitRoomLocked(ctx context.Context) error {
	for l.mu.failure == nil && l.mu.pending.Size() >= maxEntry {
		if err := l.awaitLocked(ctx, l.mu.pending.taken); err != nil {
			return err
		}
	}
	return l.mu.failure
}

func (l *Log) requestCommitLocked() *Commit {
	signal(l.wake)
	return l.mu.pending.commit
}

// queueLocked adds a command to the pending entry.
func (l *Log) queueLocked(c *command) *Commit {
	l.mu.pending.Metadata = append(l.mu.pending.Metadata, c.encode()...)
	return l.requestCommitLocked()
}

// awaitDefinitionsLocked is like awaitRoomLocked, and also waits until no change to a definition is in flight.
func (l *Log) awaitDefinitionsLocked(ctx context.Context) error {
	for {
		if err := l.awaitRoomLocked(ctx); err != nil || l.mu.defining == nil || l.mu.defining.Done() {
			return err
		}
		if err := l.awaitLocked(ctx, l.mu.defining); err != nil {
			return err
		}
	}
}

// execute commits the command that build returns, unless that is nil. build runs with the lock held, and never while
// a change to the definition of a stream is in flight, so the definitions that it sees are those that its command meets.
func (l *Log) execute(ctx context.Context, build func(*state) (*command, error)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitDefinitionsLocked(ctx); err != nil {
		return err
	}
	c, err := build(l.mu.state)
	if c == nil || err != nil {
		return err
	}
	if l.o.Shard != Root && (c.isCopied() || c.Commit != nil) {
		return errNotRoot
	}
	if !c.isCopied() {
		return l.awaitLocked(ctx, l.queueLocked(c))
	}
	if err := l.awaitLocked(ctx, l.decideLocked(c)); err != nil {
		return err
	}
	_ = l.awaitCopiesLocked(ctx) // The command has succeeded, and its copies arrive in any case.
	return nil
}

// runWriter commits the pending entry whenever there is one. It needs no timer: the operations that arrive during one
// sync form the next entry, so entries grow with the load.
func (l *Log) runWriter(ctx context.Context) {
	var spare journal.Entry
	var err error
	for err == nil {
		select {
		case <-l.wake:
			spare, err = l.commitPending(ctx, spare)
		case <-ctx.Done():
			err = ErrClosed
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.failure = err
	l.mu.pending.taken.finish(err)
	l.mu.pending.commit.finish(err)
}

// commitPending replaces the pending entry by spare, commits it, and returns its memory.
func (l *Log) commitPending(ctx context.Context, spare journal.Entry) (journal.Entry, error) {
	l.mu.Lock()
	g := l.mu.pending
	l.mu.pending, l.mu.writing = newGroupCommit(spare), g
	extentSize := l.quotaPartLocked(l.o.ExtentSize, 8)
	l.mu.Unlock()
	g.taken.finish(nil)

	position, started := l.extent.Size(), time.Now()
	err := l.retry(ctx, func() error { return l.extent.Append(&g.Entry) })
	written := l.extent.Size() - position
	if written > 0 {
		l.extent.entries++
	}
	full := g.seal || l.extent.Size()-l.extent.snapshotSize >= extentSize || l.o.ExtentEntries > 0 && l.extent.entries >= l.o.ExtentEntries
	if err == nil {
		l.inspect(func(s *state) {
			l.awaitResumeLocked(ctx)
			if err = s.apply(position, g.Metadata, (*partition).notify); err == nil {
				for _, f := range g.applied {
					f(s)
				}
			}
			s.active.Size = l.extent.Size()
			l.mu.writing = nil
			l.publishStateLocked()
			full = full || s.activeBatches >= maxExtentBatches
			if written > 0 {
				l.noteUse()
				l.mu.free -= written
				l.mu.stats.Commits++
				l.mu.stats.CommitTime += time.Since(started)
				l.mu.stats.WrittenBytes += written
			}
		})
	}
	g.commit.finish(err)
	if err == nil && full && (g.seal || !l.postponesRoll(ctx, extentSize)) {
		err = l.roll(ctx)
	}
	if err == nil && (written > 0 || full) {
		l.markEnd()
	}
	if l.o.CommitInterval > 0 && written > 0 && written < maxEntry/2 {
		// Producers limit their requests in flight, and send their backlog only now. Without a pause, it would just miss the next commit.
		select {
		case <-time.After(max(l.o.CommitInterval-time.Since(started), l.o.CommitInterval/6)):
		case <-ctx.Done():
		}
	}
	return g.Entry, err
}

func (l *Log) markEnd() {
	if err := l.extent.MarkEnd(); err != nil {
		l.o.Log.Warn("cannot write the end marker of the stream journal", "err", err)
	}
}

// retry repeats a write until it succeeds or the log is closed, and rejects new writes meanwhile. Abandoning an entry is
// no option: it may be on the disk, and later entries continue its offsets.
func (l *Log) retry(ctx context.Context, write func() error) error {
	err := write()
	if err == nil {
		return nil
	}
	var logged time.Time
	backoff := retry.Backoff{Min: 50 * time.Millisecond, Max: time.Second}
	for failures := 1; err != nil; failures++ {
		if errors.Is(err, journal.ErrFenced) {
			return fmt.Errorf("%w: %w", ErrClosed, err)
		}
		if !errors.Is(err, journal.ErrUnreachable) {
			err = fmt.Errorf("%w; check the agent's disk", err)
		}
		if time.Since(logged) > 10*time.Second {
			l.o.Log.Error("cannot write the stream journal; writes are rejected until a retry succeeds", "err", err)
			logged = time.Now()
		}
		l.inspect(func(*state) { l.mu.failure = fmt.Errorf("%w: %w", ErrUnavailable, err) })
		if retry.Sleep(ctx, backoff.Limit(failures)) != nil {
			return ErrClosed
		}
		err = write()
	}
	l.o.Log.Info("the stream journal accepts writes again")
	l.inspect(func(*state) { l.mu.failure = nil })
	return nil
}

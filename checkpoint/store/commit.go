package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
)

func (j *Job) entryKey(number uint64) string { return fmt.Sprintf("%slog/%020d", j.root, number) }

// numbers lists the log. What else is in its folder is left alone.
func (j *Job) numbers(ctx context.Context) ([]uint64, error) {
	var out []uint64
	prefix := j.root + "log/"
	for info, err := range j.st.List(ctx, prefix) {
		if err != nil {
			return nil, fmt.Errorf("store: list the log of job %s: %w", j.id, err)
		}
		if n, err := strconv.ParseUint(strings.TrimPrefix(info.Key, prefix), 10, 64); err == nil && info.Key == j.entryKey(n) {
			out = append(out, n)
		}
	}
	slices.Sort(out) // Not every storage has an order.
	return out, nil
}

// readAll reads what is under a key. Entries are small: a manifest names files.
func (j *Job) readAll(ctx context.Context, key string) ([]byte, error) {
	r, err := j.st.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// view reads the whole log. An entry that goes away meanwhile was pruned.
func (j *Job) view(ctx context.Context) (View, error) {
	v, damaged, err := j.viewDamaged(ctx)
	if err != nil {
		return v, err
	}
	for i := len(v.Entries) - 1; i >= 0 && v.Entries[i].Kind != Fresh; i-- {
		err := damaged[v.Entries[i].Number]
		if errors.Is(err, checkpoint.ErrVersion) {
			return v, fmt.Errorf("%w; start the job with that release or a newer one", err)
		}
		if err != nil {
			return v, fmt.Errorf("%w; restore from a savepoint, or start the job with empty state", err)
		}
	}
	return v, nil
}

// viewDamaged is view that goes on past entries that cannot be read.
//
// What is listed and gone when it is read was pruned meanwhile, and then there are newer entries: the
// log is read once more. Where it says the same again, and only then, somebody has removed entries.
func (j *Job) viewDamaged(ctx context.Context) (View, map[uint64]error, error) {
	var before []uint64
	for try := 1; ; try++ {
		numbers, err := j.numbers(ctx)
		if err != nil {
			return View{}, nil, err
		}
		all, damaged, err := j.entries(ctx, numbers)
		if err != nil {
			return View{}, nil, err
		}
		newest := len(all) > 0 && all[len(all)-1].Number == numbers[len(numbers)-1]
		if len(all) == len(numbers) || newest && slices.Equal(numbers, before) {
			return Read(all), damaged, nil
		}
		before = numbers
		if try >= j.opts.Retry.Tries {
			return View{}, nil, fmt.Errorf("%w: the storage lists %s but reports that it does not exist, %d times in a row",
				ErrTemporary, j.entryKey(numbers[len(numbers)-1]), try)
		}
		if err := j.opts.Retry.wait(ctx, try); err != nil {
			return View{}, nil, fmt.Errorf("store: read the log of job %s: %w", j.id, err)
		}
	}
}

// entries reads those of numbers that are still there.
func (j *Job) entries(ctx context.Context, numbers []uint64) (all []Numbered, damaged map[uint64]error, err error) {
	damaged = map[uint64]error{}
	for _, n := range numbers {
		b, err := j.readAll(ctx, j.entryKey(n))
		if errors.Is(err, ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, nil, fmt.Errorf("store: read log entry %d of job %s: %w", n, j.id, err)
		}
		e, err := DecodeEntry(b)
		if err != nil {
			damaged[n] = fmt.Errorf("store: log entry %s of job %s: %w", j.entryKey(n), j.id, err)
			// A stand-in that keeps its number taken. What it said is lost, so attempt and epoch
			// are chosen to be above all that it can have said.
			e = &Entry{Kind: Removed, Attempt: 1, Epoch: lostEpochs}
			if k := len(all); k > 0 {
				e.Attempt, e.Epoch = all[k-1].Attempt+1, all[k-1].Epoch+lostEpochs
			}
		}
		all = append(all, Numbered{n, e})
	}
	return all, damaged, nil
}

// lostEpochs is more than the epochs that can lie between two entries of a log.
const lostEpochs = 1 << 20

// putEntry puts an entry of the job under a number. Lost answers are settled: nil means
// that the entry is in the log, ErrExists that another one has the number.
func (j *Job) putEntry(ctx context.Context, number uint64, e *Entry) error {
	data := AppendEntry(nil, e)
	key := j.entryKey(number)
	return j.opts.Retry.Do(ctx, 0, func(ctx context.Context) error {
		err := j.st.PutIfAbsent(ctx, key, data)
		if !errors.Is(err, ErrExists) {
			return err
		}
		// It may be the one that an earlier try has put, here or within a client or proxy.
		there, gerr := j.readAll(ctx, key)
		switch {
		case errors.Is(gerr, ErrNotFound):
			return err // Another's, and pruned since then.
		case gerr != nil:
			return fmt.Errorf("read back %s: %w", key, gerr)
		case bytes.Equal(there, data):
			return nil
		}
		return err
	})
}

func (j *Job) newEntry(kind Kind, c *claim, e flow.Epoch) *Entry {
	host, _ := os.Hostname() // For people; an empty one will do.
	return &Entry{Kind: kind, Attempt: uint64(c.attempt), Writer: c.writer, Epoch: uint64(e),
		Created: j.opts.Now().UnixMicro(), Host: host, PID: os.Getpid(), Version: j.opts.Version, Deltas: c.deltas}
}

// Begun reports whether the log records an attempt started by the given version of the job or a later one. It does not
// require a claim.
func (j *Job) Begun(ctx context.Context, version uint64) (bool, error) {
	v, _, err := j.viewDamaged(ctx)
	return slices.ContainsFunc(v.Entries, func(e Numbered) bool { return e.Version >= version }), err
}

// Claim starts an attempt of the job and fences all older attempts. at is the attempt number, or 0 for one more than
// the latest. Claim returns the manifest to restore from, or nil if nothing has been committed.
func (j *Job) Claim(ctx context.Context, at flow.Attempt) (flow.Attempt, *checkpoint.Manifest, error) {
	return j.claim(ctx, at, Begins)
}

// ClaimFresh is like Claim, for a job that starts with empty state. Existing checkpoints are no longer used, and are
// removed after the first commit. Attempt and checkpoint numbers continue to increase: see [Job.LastEpoch].
func (j *Job) ClaimFresh(ctx context.Context, at flow.Attempt) (flow.Attempt, error) {
	a, _, err := j.claim(ctx, at, Fresh)
	return a, err
}

func (j *Job) claim(ctx context.Context, at flow.Attempt, kind Kind) (flow.Attempt, *checkpoint.Manifest, error) {
	j.commits.Lock()
	defer j.commits.Unlock()
	j.setClaim(nil)
	var taken uint64 // The last number that was found taken, and how often.
	times := 0
	for {
		read := j.view
		if kind == Fresh {
			// Nothing is taken over from it, so it may be damaged.
			read = func(ctx context.Context) (View, error) {
				v, _, err := j.viewDamaged(ctx)
				return v, err
			}
		}
		v, err := read(ctx)
		if err != nil {
			return 0, nil, err
		}
		if kind == Begins && v.Lost() {
			return 0, nil, fmt.Errorf("%w: the log of job %s records checkpoint %d, but its manifest is missing; restore from a savepoint, or start the job with empty state",
				checkpoint.ErrCorrupt, j.id, v.LastEpoch())
		}
		c := &claim{attempt: max(at, v.Attempt()+1), writer: rand.Uint64(), epoch: v.LastEpoch()}
		c.deltas = kind == Fresh || len(v.Entries) == 0 || v.Entries[len(v.Entries)-1].Deltas
		if at != 0 && c.attempt != at {
			return 0, nil, fmt.Errorf("%w: cannot start attempt %d of job %s, because the commit log has attempt %d", ErrFenced, at, j.id, v.Attempt())
		}
		number := v.Next()
		err = j.putEntry(ctx, number, j.newEntry(kind, c, c.epoch))
		if errors.Is(err, ErrExists) {
			// Somebody was faster; it is decided by what the log says now.
			if number != taken {
				taken = number
				times = 0
			}
			times++
			if times > j.opts.Retry.Tries {
				return 0, nil, fmt.Errorf("%w: begin attempt %d of job %s: the storage has an object at %s but does not list it",
					ErrTemporary, c.attempt, j.id, j.entryKey(number))
			}
			if err := j.opts.Retry.wait(ctx, times); err != nil {
				return 0, nil, fmt.Errorf("store: begin attempt %d of job %s: %w", c.attempt, j.id, err)
			}
			continue
		}
		if err != nil {
			return 0, nil, fmt.Errorf("store: begin attempt %d of job %s: %w", c.attempt, j.id, err)
		}
		c.next = number + 1
		if err := j.tryOut(ctx, number, c); err != nil {
			return 0, nil, err
		}
		err = j.behind(ctx, c)
		if at == 0 && errors.Is(err, errSlept) {
			continue // Entries that view had listed were pruned before it could read them.
		}
		if err != nil {
			return 0, nil, err
		}
		var m *checkpoint.Manifest
		if ms := v.Manifests(); kind == Begins && len(ms) > 0 {
			if m, err = j.manifest(ctx, ms[len(ms)-1]); err != nil {
				return 0, nil, err
			}
			j.trust(m)
		}
		j.setClaim(c)
		return c.attempt, m, nil
	}
}

// ErrUnconditional is wrapped by the error of a claim if the storage does not enforce conditional writes.
var ErrUnconditional = errors.New("store: the storage ignores conditional writes")

// tryOut puts something else under a number that is taken. A server that ignores the
// condition, as some that speak S3's protocol do, could not tell attempts apart, and
// a job would lose results without a sign.
func (j *Job) tryOut(ctx context.Context, number uint64, c *claim) error {
	if r, ok := j.st.(*retrying); ok {
		if _, local := r.Storage.(*Dir); local {
			return nil
		}
	}
	other := *c
	other.writer++
	key := j.entryKey(number)
	err := j.opts.Retry.Do(ctx, 0, func(ctx context.Context) error {
		return j.st.PutIfAbsent(ctx, key, AppendEntry(nil, j.newEntry(Begins, &other, c.epoch)))
	})
	if err == nil {
		return fmt.Errorf("%w: %s was written twice; use a storage that supports If-None-Match", ErrUnconditional, key)
	}
	if !errors.Is(err, ErrExists) {
		return fmt.Errorf("store: begin attempt %d of job %s: %w", c.attempt, j.id, err)
	}
	// Who may write and not read would find out when the job is to go on after a failure.
	if _, err := j.readAll(ctx, key); err != nil && !errors.Is(err, ErrNotFound) {
		return fmt.Errorf("store: begin attempt %d of job %s: read what was written: %w", c.attempt, j.id, err)
	}
	return nil
}

func (j *Job) setClaim(c *claim) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.claim = c
	j.mu.collect = collector{}
}

// errSlept is the error of an entry that was put under an old number, free again since its
// entry was pruned. It does not count.
var errSlept = errors.New("the log has since grown")

// behind looks at what is behind the entry that the claim has just put. Most often there is
// nothing. Another attempt may have begun there since: the entry counts, and so it stays where
// it is, as what the other goes on from; but this attempt has ended. Or the entry is a
// sleeper's, which nobody reads.
func (j *Job) behind(ctx context.Context, c *claim) error {
	own := c.next - 1
	numbers, err := j.numbers(ctx)
	if err != nil {
		return err
	}
	if len(numbers) == 0 || numbers[len(numbers)-1] <= own {
		return nil
	}
	v, _, err := j.viewDamaged(ctx)
	if err != nil {
		return err
	}
	mine := func(e Numbered) bool { return e.Number == own && e.Writer == c.writer }
	if slices.ContainsFunc(v.Stray, mine) {
		_ = j.st.Delete(ctx, j.entryKey(own)) // It need not lie around.
		return fmt.Errorf("%w: attempt %d of job %s: %w to entry %d", ErrFenced, c.attempt, j.id, errSlept, v.Next()-1)
	}
	return fmt.Errorf("%w: attempt %d of job %s is over, attempt %d has begun", ErrFenced, c.attempt, j.id, v.Attempt())
}

// LastEpoch returns the latest checkpoint that the job has committed, either in older attempts or since this attempt
// was claimed. The next checkpoint has a higher number, even after ClaimFresh, because sinks store checkpoint numbers.
func (j *Job) LastEpoch() flow.Epoch {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.mu.claim == nil {
		return 0
	}
	return j.mu.claim.epoch
}

// Commit commits a checkpoint by appending its manifest to the log. All files that the manifest references must already
// be durable. The attempt must end after ErrFenced, and also after any other error, because it is unknown until the
// next Claim whether the checkpoint was committed.
func (j *Job) Commit(ctx context.Context, m *checkpoint.Manifest) error {
	j.commits.Lock()
	defer j.commits.Unlock()
	j.mu.Lock()
	c := j.mu.claim
	j.mu.Unlock()
	switch {
	case c == nil:
		return fmt.Errorf("%w: commit checkpoint %d of job %s", ErrUnclaimed, m.Epoch, j.id)
	case flow.Attempt(m.Attempt) != c.attempt:
		return fmt.Errorf("%w: checkpoint %d of job %s belongs to attempt %d, but this is attempt %d", ErrFenced, m.Epoch, j.id, m.Attempt, c.attempt)
	case m.Job != string(j.id) || flow.Epoch(m.Epoch) <= c.epoch:
		return fmt.Errorf("store: commit of checkpoint %d of job %q: checkpoint %d of %q is the latest", m.Epoch, m.Job, c.epoch, j.id)
	}
	e := j.newEntry(Committed, c, flow.Epoch(m.Epoch))
	j.setClaimOnly(nil)
	base, err := j.setManifest(ctx, e, m, c.base)
	if err != nil {
		return err
	}
	err = j.putEntry(ctx, c.next, e)
	if errors.Is(err, ErrExists) {
		return fmt.Errorf("%w: checkpoint %d of attempt %d of job %s was not committed", ErrFenced, m.Epoch, c.attempt, j.id)
	}
	if err != nil {
		return fmt.Errorf("store: commit checkpoint %d of job %s: it is unknown whether it was committed: %w", m.Epoch, j.id, err)
	}
	done := *c
	done.base = base
	done.next = c.next + 1
	done.epoch = flow.Epoch(m.Epoch)
	if err := j.behind(ctx, &done); err != nil {
		return fmt.Errorf("store: commit checkpoint %d of job %s: %w", m.Epoch, j.id, err)
	}
	j.setClaimOnly(&done)
	j.keep(c.next, e, m)
	j.trust(m)
	return nil
}

// CheckClaim is for an attempt that has nothing to commit, and only reads. Its error wraps ErrFenced if a newer attempt has
// begun, and ErrNotFound if the attempt's last entry has been deleted.
func (j *Job) CheckClaim(ctx context.Context) error {
	j.commits.Lock()
	defer j.commits.Unlock()
	j.mu.Lock()
	c := j.mu.claim
	j.mu.Unlock()
	if c == nil {
		return fmt.Errorf("%w: job %s", ErrUnclaimed, j.id)
	}
	numbers, err := j.numbers(ctx)
	switch own := c.next - 1; {
	case err != nil:
		return err
	case len(numbers) == 0 || slices.Max(numbers) < own:
		return fmt.Errorf("%w: %s", ErrNotFound, j.entryKey(own))
	case slices.Max(numbers) > own:
		return j.behind(ctx, c)
	}
	return nil
}

func (j *Job) setClaimOnly(c *claim) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.claim = c
}

// trust notes a manifest that counts; see Files.
func (j *Job) trust(m *checkpoint.Manifest) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if t := time.UnixMicro(m.Created); t.After(j.mu.trusted) {
		j.mu.trusted = t
	}
}

package store

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/fencedlog"
)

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
func (j *Job) viewDamaged(ctx context.Context) (View, map[uint64]error, error) {
	v, damaged, err := j.viewMarked(ctx)
	if e, ok := v.mark(); ok {
		return View{}, nil, fmt.Errorf("store: job %s: %w", j.id, e.Moved)
	}
	return v, damaged, err
}

// viewMarked also reads a log that has the mark of a move.
//
// What is listed and gone when it is read was pruned meanwhile, and then there are newer entries: the
// log is read once more. Where it says the same again, and only then, somebody has removed entries.
func (j *Job) viewMarked(ctx context.Context) (View, map[uint64]error, error) {
	var before []uint64
	for try := 1; ; try++ {
		numbers, err := j.log.List(ctx)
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
				ErrTemporary, j.log.Key(numbers[len(numbers)-1]), try)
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
		b, err := ReadAll(ctx, j.st, j.log.Key(n))
		if errors.Is(err, ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, nil, fmt.Errorf("store: read log entry %d of job %s: %w", n, j.id, err)
		}
		e, err := DecodeEntry(b)
		if err != nil {
			damaged[n] = fmt.Errorf("store: log entry %s of job %s: %w", j.log.Key(n), j.id, err)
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

// appendEntry writes the next entry of a claim. Its error wraps ErrFenced if another attempt has begun.
func (j *Job) appendEntry(ctx context.Context, c *claim, e *Entry) error {
	data := AppendEntry(nil, e)
	tries := 0
	err := j.opts.Retry.Do(ctx, 0, func(ctx context.Context) error {
		tries++
		return j.log.Append(ctx, c.next, data)
	})
	if tries > 1 {
		j.noteRepeated(c.next)
	}
	switch {
	case errors.Is(err, fencedlog.ErrTaken):
		return fmt.Errorf("%w: %w", ErrFenced, err)
	case errors.Is(err, fencedlog.ErrOvertaken):
		return j.overtaken(ctx, c, c.next)
	}
	return err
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
		c.next = number
		err = j.appendEntry(ctx, c, j.newEntry(kind, c, c.epoch))
		if errors.Is(err, fencedlog.ErrTaken) {
			// Somebody was faster; it is decided by what the log says now.
			if number != taken {
				taken = number
				times = 0
			}
			times++
			if times > j.opts.Retry.Tries {
				return 0, nil, fmt.Errorf("%w: begin attempt %d of job %s: the storage has an object at %s but does not list it",
					ErrTemporary, c.attempt, j.id, j.log.Key(number))
			}
			if err := j.opts.Retry.wait(ctx, times); err != nil {
				return 0, nil, fmt.Errorf("store: begin attempt %d of job %s: %w", c.attempt, j.id, err)
			}
			continue
		}
		if at == 0 && errors.Is(err, errSlept) {
			continue // Entries that view had listed were pruned before it could read them.
		}
		if err == nil {
			err = j.probe(ctx, c)
		}
		if err != nil {
			return 0, nil, fmt.Errorf("store: begin attempt %d of job %s: %w", c.attempt, j.id, err)
		}
		c.next++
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
var ErrUnconditional = fencedlog.ErrUnconditional

// probe checks that the storage protects the entry of a new claim, and that it can be read.
func (j *Job) probe(ctx context.Context, c *claim) error {
	if _, local := withoutRetries(j.st).(*Dir); local {
		return nil
	}
	other := j.newEntry(Begins, c, c.epoch)
	other.Writer++
	err := j.opts.Retry.Do(ctx, 0, func(ctx context.Context) error { return j.log.Probe(ctx, c.next, AppendEntry(nil, other)) })
	if errors.Is(err, fencedlog.ErrOvertaken) {
		return j.overtaken(ctx, c, c.next)
	} else if err != nil {
		return err
	}
	// Missing read permission would otherwise show only when the job must recover.
	if _, err := ReadAll(ctx, j.st, j.log.Key(c.next)); err != nil && !errors.Is(err, ErrNotFound) {
		return fmt.Errorf("read what was written: %w", err)
	}
	return nil
}

func (j *Job) currentClaim() *claim {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.mu.claim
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

// overtaken returns the error for a claim whose entry with the number own is not the last. If another attempt has begun after it, the
// entry counts. Otherwise it has taken a freed number, and is ignored.
func (j *Job) overtaken(ctx context.Context, c *claim, own uint64) error {
	v, _, err := j.viewMarked(ctx)
	if err != nil {
		return err
	}
	if e, ok := v.mark(); ok {
		return fmt.Errorf("%w: job %s: %w", ErrFenced, j.id, e.Moved)
	}
	mine := func(e Numbered) bool { return e.Number == own && e.Writer == c.writer }
	if slices.ContainsFunc(v.Stray, mine) {
		_ = j.st.Delete(ctx, j.log.Key(own)) // It need not lie around.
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
	c := j.currentClaim()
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
	err = j.appendEntry(ctx, c, e)
	if errors.Is(err, ErrFenced) {
		return fmt.Errorf("store: commit checkpoint %d of attempt %d of job %s: %w", m.Epoch, c.attempt, j.id, err)
	}
	if err != nil {
		return fmt.Errorf("store: commit checkpoint %d of job %s: it is unknown whether it was committed: %w", m.Epoch, j.id, err)
	}
	done := *c
	done.base = base
	done.next = c.next + 1
	done.epoch = flow.Epoch(m.Epoch)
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
	c := j.currentClaim()
	if c == nil {
		return fmt.Errorf("%w: job %s", ErrUnclaimed, j.id)
	}
	own := c.next - 1
	err := j.log.ConfirmLast(ctx, own)
	switch {
	case errors.Is(err, fencedlog.ErrMissing):
		return fmt.Errorf("%w: %s", ErrNotFound, j.log.Key(own))
	case errors.Is(err, fencedlog.ErrOvertaken):
		return j.overtaken(ctx, c, own)
	}
	return err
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

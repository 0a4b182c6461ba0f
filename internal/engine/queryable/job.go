package queryable

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/retry"
)

// Executor answers requests. An error says that it can't be reached; all else is in the Reply.
type Executor interface {
	Do(ctx context.Context, q *Request) (*Reply, error)
}

// Executors are those of a job.
type Executors interface {
	// List is the addresses of those that run.
	List() ([]string, error)
	// At is the one at an address.
	At(ctx context.Context, addr string) (Executor, error)
	// Ready is the one at an address, if it is connected and can be asked without waiting; else nil.
	Ready(addr string) Beginner
}

// alone is the executors of a job that runs in this process.
type alone struct{ Executor }

func (alone) List() ([]string, error)                        { return []string{""}, nil }
func (a alone) At(context.Context, string) (Executor, error) { return a.Executor, nil }

func (a alone) Ready(string) Beginner {
	b, _ := a.Executor.(Beginner)
	return b
}

// Alone is a job whose tasks all run here.
func Alone(name string, of Process) *Job { return NewJob(name, alone{NewNode(of)}) }

// Job asks a job that runs for its keyed state.
type Job struct {
	name    string
	at      Executors
	layouts Layouts
	mu      struct {
		sync.Mutex
		table    *Table
		fetching *fetch
	}
}

// NewJob makes one.
func NewJob(name string, at Executors) *Job { return &Job{name: name, at: at} }

const (
	// patience is how long a job that restarts is asked again.
	patience = 5 * time.Second
	// oneTry is how long an executor may take before another way is tried.
	oneTry    = 2 * time.Second
	firstWait = 5 * time.Millisecond
	lastWait  = 250 * time.Millisecond
	// tableAge is how old a table must be to be doubted when something is not found by it.
	tableAge = time.Second
	// maxFound is how many bytes the entries of one answer have at most.
	maxFound = 32 << 20
)

// again is why something is to be asked once more. It is never what users are told, but its text is.
type again struct {
	stale bool // the table is to be fetched anew
	why   string
}

func (a *again) Error() string { return a.why }

// stall is the reply of a task that is blocked in an operator. The lookup fails at once instead of being repeated.
type stall struct{ why string }

func (s *stall) Error() string { return s.why }

// Table is what is known of the job now.
func (j *Job) Table(ctx context.Context) (t *Table, err error) {
	err = j.try(ctx, func(ctx context.Context, now *Table) error {
		t = now
		return nil
	})
	return t, err
}

// try calls f with the job's table, until it gives no [again].
func (j *Job) try(ctx context.Context, f func(context.Context, *Table) error) error {
	ctx, stop := context.WithTimeout(ctx, patience)
	defer stop()
	var last error
	began := time.Now()
	backoff := retry.Backoff{Min: firstWait, Max: lastWait}
	for {
		t, err := j.table(ctx)
		if err == nil {
			one, done := context.WithTimeout(ctx, oneTry)
			err = f(one, t)
			done()
		}
		if s, ok := errors.AsType[*stall](err); ok {
			return api.Errorf(api.CodeUnavailable, "the state of job %q is temporarily unavailable: %v", j.name, s).
				WithHint("lookups are answered between batches; weir job flame shows where the operator is blocked")
		}
		var repeat *again
		told := (*api.Error)(nil)
		final := errors.As(err, &told) && !told.Retryable
		switch {
		case err == nil:
			return nil
		case final && told.Code == api.CodeNotFound && t != nil && t.partial && time.Since(began) < tableAge:
			last = err
			j.forget(t) // an executor that begins a little later may know it
		case final:
			if t == nil || time.Since(t.made) < tableAge || told.Code != api.CodeNotFound && told.Code != api.CodeInvalid {
				return err
			}
			j.forget(t) // a newer version of the program may know it
			continue
		case errors.As(err, &repeat):
			last = err
			if repeat.stale {
				j.forget(t)
			}
		case ctx.Err() == nil:
			last = err
			j.forget(t)
		}
		if cause := backoff.Wait(ctx); cause != nil {
			return api.Errorf(api.CodeUnavailable, "the state of job %q is temporarily unavailable: %v", j.name, cmp.Or(last, cause)).
				WithHint("try again in a moment")
		}
	}
}

// fetch is a table on its way.
type fetch struct {
	done  chan struct{}
	table *Table
	err   error
}

// table is the newest one.
func (j *Job) table(ctx context.Context) (*Table, error) {
	j.mu.Lock()
	if j.mu.table != nil {
		defer j.mu.Unlock()
		return j.mu.table, nil
	}
	f, mine := j.mu.fetching, false
	if f == nil {
		f = &fetch{done: make(chan struct{})}
		mine = true
		j.mu.fetching = f
	}
	j.mu.Unlock()
	if mine {
		f.table, f.err = j.ask(ctx)
		j.mu.Lock()
		j.mu.table = f.table
		j.mu.fetching = nil
		j.mu.Unlock()
		close(f.done)
	}
	select {
	case <-f.done:
		return f.table, f.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// forget has the next call fetch a table, unless somebody has.
func (j *Job) forget(t *Table) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.mu.table == t {
		j.mu.table = nil
	}
}

// ask asks all executors what they run.
func (j *Job) ask(ctx context.Context) (*Table, error) {
	all, err := j.at.List()
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, &again{stale: true, why: "it has no running executor"}
	}
	replies := make([]*Reply, len(all))
	errs := make([]error, len(all))
	var asked sync.WaitGroup
	for i, addr := range all {
		asked.Go(func() { replies[i], errs[i] = j.do(ctx, addr, &Request{Tell: true}) })
	}
	asked.Wait()
	var newest uint64
	for _, r := range replies {
		if r != nil && r.Plan != nil {
			newest = max(newest, r.Attempt)
		}
	}
	var at []string
	var plans []*Plan
	for i, r := range replies {
		if r != nil && r.Plan != nil && r.Attempt == newest {
			at = append(at, all[i])
			plans = append(plans, r.Plan)
		}
	}
	if len(plans) == 0 {
		if i := slices.IndexFunc(errs, func(err error) bool { return errors.Is(err, ErrProtocol) }); i >= 0 {
			return nil, api.Errorf(api.CodeConflict, "job %q: %v", j.name, errs[i])
		}
		if s, ok := errors.AsType[*stall](errors.Join(errs...)); ok {
			return nil, s
		}
		if err := errors.Join(errs...); err != nil {
			return nil, &again{stale: true, why: strings.ReplaceAll(err.Error(), "\n", "; ")}
		}
		return nil, &again{stale: true, why: "none of its tasks is running: it is starting or restarting"}
	}
	t, err := newTable(newest, at, plans)
	if err == nil {
		t.applyLayouts(j.layouts)
	}
	return t, err
}

// do asks one executor. Its problems are errors.
func (j *Job) do(ctx context.Context, addr string, q *Request) (*Reply, error) {
	e, err := j.at.At(ctx, addr)
	if err != nil {
		return nil, err
	}
	if until, ok := ctx.Deadline(); ok {
		q.Within = max(time.Until(until).Microseconds(), 1)
	}
	r, err := e.Do(ctx, q)
	if err != nil {
		return nil, &again{stale: true, why: err.Error()}
	}
	switch r.Problem {
	case "":
		return r, nil
	case Moved:
		return nil, &again{stale: true, why: r.Text}
	case Stalled:
		return nil, &stall{r.Text}
	case Busy, Unkept:
		return nil, &again{why: r.Text}
	case Epochs:
		return nil, api.Errorf(api.CodeConflict, "job %q has no checkpoints to read: it has no state directory", j.name).WithHint("query its current state instead")
	case Invalid:
		return nil, api.Errorf(api.CodeInvalid, "%s", r.Text)
	case TooLarge:
		return nil, tooLarge("%s", r.Text)
	}
	return nil, api.Errorf(api.CodeInternal, "%s", r.Text)
}

func tooLarge(format string, args ...any) error {
	return api.Errorf(api.CodeTooLarge, format, args...).WithHint("request fewer keys, request single map keys or namespaces, or use a scan")
}

// Found is the entries of states, and what they are of.
type Found struct {
	Attempt uint64
	Epoch   uint64 // 0: now
	Time    int64
	// Entries are by Keys, and there by the number of the key, which is their Key.
	Entries [][]Entry
}

// Look looks up keys, at Now or Newest. which says what is asked for, by the types that the job has; it is called
// again when the job has begun anew.
func (j *Job) Look(ctx context.Context, at int64, which func(*Table) ([]Keys, error)) (found *Found, err error) {
	err = j.try(ctx, func(ctx context.Context, t *Table) error {
		keys, err := which(t)
		if err != nil {
			return err
		}
		found, err = j.look(ctx, t, at, keys, nil)
		return err
	})
	return found, err
}

// look asks once for all. Executors may have different epochs, just after one was committed: then it asks again
// for the newest of them.
func (j *Job) look(ctx context.Context, t *Table, at int64, keys []Keys, strays map[[2]int]int) (*Found, error) {
	parts := t.route(keys, strays)
	replies := make([]*Reply, len(parts))
	ask := func(i int, at int64) (err error) {
		replies[i], err = j.do(ctx, parts[i].at, &Request{Attempt: t.Attempt, At: at, Gets: parts[i].gets})
		return err
	}
	if err := each(len(parts), func(i int) error { return ask(i, at) }); err != nil {
		return nil, err
	}
	found := &Found{Attempt: t.Attempt, Time: time.Now().UnixMicro(), Entries: make([][]Entry, len(keys))}
	more := map[[2]int]int{}
	for i, r := range replies {
		for _, s := range r.Strays {
			if s.Get < len(parts[i].from) && s.Key < len(parts[i].from[s.Get].numbers) {
				from := parts[i].from[s.Get]
				more[[2]int{from.keys, from.numbers[s.Key]}] = s.Group
			}
		}
		found.Epoch = max(found.Epoch, r.Epoch)
	}
	if len(more) > 0 {
		if strays != nil {
			return nil, &again{stale: true, why: "its tasks disagree on which of them owns a key"}
		}
		for at, group := range more {
			if group < 0 || group >= t.MaxParallelism {
				return nil, api.Errorf(api.CodeInternal, "key %d is in key group %d of %d", at[1], group, t.MaxParallelism)
			}
		}
		return j.look(ctx, t, at, keys, more)
	}
	if err := each(len(parts), func(i int) error {
		if replies[i].Epoch == found.Epoch {
			return nil
		}
		return ask(i, int64(found.Epoch))
	}); err != nil {
		return nil, err
	}
	if err := found.take(parts, replies); err != nil {
		return nil, err
	}
	return found, nil
}

// take puts together what executors have answered.
func (f *Found) take(parts []*routed, replies []*Reply) error {
	size := 0
	for i, r := range replies {
		if r.Problem != "" || len(r.Strays) > 0 || r.Epoch != f.Epoch {
			return &again{why: "its tasks are at different checkpoints"}
		}
		f.Time = min(f.Time, r.Time)
		for _, e := range r.Entries {
			if e.Get >= len(parts[i].from) || e.Key >= len(parts[i].from[e.Get].numbers) {
				return api.Errorf(api.CodeInternal, "an executor's response does not match the request")
			}
			from := parts[i].from[e.Get]
			size += len(e.Part) + len(e.Value)
			if size > maxFound {
				return tooLarge("the result is larger than %d MB", maxFound>>20)
			}
			e.Key = from.numbers[e.Key]
			f.Entries[from.keys] = append(f.Entries[from.keys], e)
		}
	}
	for _, all := range f.Entries {
		slices.SortStableFunc(all, func(a, b Entry) int { return a.Key - b.Key })
	}
	return nil
}

// each calls f for 0 to n-1, side by side, and returns the first error by number.
func each(n int, f func(int) error) error {
	if n == 1 {
		return f(0)
	}
	errs := make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { errs[i] = f(i) })
	}
	all.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

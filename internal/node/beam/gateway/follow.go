package gateway

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/beam/jobservice"
	"github.com/weirflow/weir/internal/base/retry"
)

// followed is a job whose client's side wants to know what becomes of it.
type followed struct {
	id     string
	sink   jobservice.Sink
	listen bool // messages are wanted
	told   jobservice.State
	// there says that the job was seen in the cluster: one that was just submitted may be missing from
	// what was read before, or by a server that has not heard of it yet.
	there, ended bool
	// logs are the executors that are listened to; readers end with the logs.
	logs    map[api.AllocID]bool
	readers sync.WaitGroup
}

// follow has a sink told of a job from now on.
func (g *Gateway) follow(id string, sink jobservice.Sink, listen bool) *running {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.mu.closed {
		g.mu.followed[id] = &followed{id: id, sink: sink, listen: listen, logs: map[api.AllocID]bool{}}
	}
	delete(g.mu.taken, id)
	select {
	case g.wake <- struct{}{}:
	default:
	}
	return &running{g, id}
}

// mark notes that a job is taken to the cluster by this gateway: it is not to be found there
// before it is known here.
func (g *Gateway) mark(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.taken[id] = true
}

func (g *Gateway) unmark(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.mu.taken, id)
}

func (g *Gateway) taken(id string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.mu.taken[id]
}

const (
	// lookAgain is the wait after an error, and before a program is looked for again that has not
	// come to this server yet.
	lookAgain = time.Second
	// restBetween bounds how often a busy cluster is looked at.
	restBetween = 10 * time.Millisecond
)

// watch follows the cluster until ctx ends.
func (g *Gateway) watch(ctx context.Context) {
	defer g.readers.Wait()
	seen := map[string]bool{} // programs that were looked at, by their jobs' names
	var index uint64
	for {
		next, missing, err := g.look(ctx, index, seen)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			g.o.Log.Warn("cannot read the cluster's state", "err", err, "again in", lookAgain)
			missing = true
		default:
			index = next
		}
		rest := restBetween
		if missing {
			rest = lookAgain
			index = 0
		}
		if retry.Sleep(ctx, rest) != nil {
			return
		}
	}
}

// look waits for news of the cluster, or for somebody who wants to follow a job, and tells them.
func (g *Gateway) look(ctx context.Context, after uint64, seen map[string]bool) (index uint64, missing bool, err error) {
	wctx, cancel := context.WithCancelCause(ctx)
	over := make(chan struct{})
	go func() {
		defer close(over)
		select {
		case <-g.wake:
			cancel(errWoken)
		case <-wctx.Done():
		}
	}()
	l, err := g.c.Jobs(wctx, after)
	woken := errors.Is(context.Cause(wctx), errWoken)
	cancel(nil)
	<-over
	if woken {
		l, err = g.c.Jobs(ctx, 0)
	}
	if err != nil {
		return 0, false, err
	}
	there := map[string]bool{}
	for i := range l.Items {
		j := &l.Items[i]
		name := j.Spec.Name
		there[name] = true
		if f := g.followed(name); f != nil {
			g.tell(ctx, f, j)
			continue
		}
		if seen[name] || g.taken(name) {
			continue
		}
		r, err := g.record(ctx, j)
		if err == nil && r != nil {
			err = g.jobs.Found(ctx, r)
		}
		if err != nil {
			missing = true
			g.o.Log.Debug("retrying the lookup of a Beam job", "job", name, "err", err)
			continue
		}
		seen[name] = true
	}
	for name := range seen {
		if !there[name] {
			delete(seen, name)
		}
	}
	g.lost(there)
	return l.Index, missing, nil
}

// errWoken ends a wait for news.
var errWoken = errors.New("a client has started following a job")

func (g *Gateway) followed(id string) *followed {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.mu.followed[id]
}

// lost tells those who follow jobs that the cluster has forgotten.
func (g *Gateway) lost(there map[string]bool) {
	g.mu.Lock()
	var gone []*followed
	for id, f := range g.mu.followed {
		if f.there && !there[id] && !f.ended {
			gone = append(gone, f)
			delete(g.mu.followed, id)
		}
	}
	g.mu.Unlock()
	for _, f := range gone {
		f.sink.Ended(jobservice.End{State: failed, Cause: errors.New("the cluster no longer has the job, so its final state is unknown")})
	}
}

// tell tells a sink what is new of its job.
func (g *Gateway) tell(ctx context.Context, f *followed, j *api.JobInfo) {
	if f.ended {
		return
	}
	f.there = true
	now := stateOf(j)
	if f.listen {
		g.listen(ctx, f)
	}
	if !now.over {
		if now.state != f.told {
			f.told = now.state
			f.sink.State(now.state)
		}
		return
	}
	f.ended = true
	g.readers.Go(func() {
		// What was said before the end is told before it.
		f.wait(ctx)
		end := jobservice.End{State: now.state}
		if now.cause != "" {
			end.Cause = errors.New(now.cause)
		}
		m, err := g.left(ctx, f.id)
		if err != nil {
			g.o.Log.Warn("cannot collect a job's metrics", "job", f.id, "err", err)
		}
		end.Metrics = m
		f.sink.Ended(end)
		g.mu.Lock()
		delete(g.mu.followed, f.id)
		g.mu.Unlock()
	})
}

// lastWords is how long the end of a job waits for what its executors have said.
const lastWords = 5 * time.Second

// wait returns when all logs are read, or it takes too long.
func (f *followed) wait(ctx context.Context) {
	read := make(chan struct{})
	go func() {
		f.readers.Wait()
		close(read)
	}()
	t := time.NewTimer(lastWords)
	defer t.Stop()
	select {
	case <-read:
	case <-t.C:
	case <-ctx.Done():
	}
}

// listen reads the logs of executors that are new.
func (g *Gateway) listen(ctx context.Context, f *followed) {
	j, err := g.c.Job(ctx, f.id)
	if err != nil {
		g.o.Log.Debug("cannot list a job's executors", "job", f.id, "err", err)
		return
	}
	for i := range j.Allocs {
		id := j.Allocs[i].Alloc.ID
		// One that has not begun has no log.
		if f.logs[id] || j.Allocs[i].Status.State == api.AllocPending {
			continue
		}
		f.logs[id] = true
		f.readers.Add(1)
		g.readers.Go(func() {
			defer f.readers.Done()
			err := g.c.Log(ctx, f.id, id, func(l api.LogLine) error {
				if i, text, ok := message(l.Text); ok {
					f.sink.Message(i, text)
				}
				return nil
			})
			if err != nil && ctx.Err() == nil {
				g.o.Log.Debug("cannot read an executor's log to the end", "job", f.id, "executor", id, "err", err)
			}
		})
	}
}

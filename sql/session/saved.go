package session

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/scheduler"
	"github.com/weirflow/weir/sql/internal/legacy"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
)

// text stands for an INSERT with all that it may refer to. It does not show them: there may be passwords among the options.
func (n *Session) text(s *parse.Insert) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(n.views)) {
		if t := n.tables[name]; t != nil {
			b.WriteString(parse.Print(t) + ";\n")
		} else {
			b.WriteString(parse.Print(n.views[name]) + ";\n")
		}
	}
	sum := sha256.Sum256([]byte(b.String() + parse.Print(s)))
	return hex.EncodeToString(sum[:])
}

// planKey is where the plan of a job is in the storage of its state.
func planKey(job flow.JobID) string { return "sql/" + url.PathEscape(string(job)) }

// follow has a job go on with the plan that it has kept, if that was made of the same text, and otherwise with what the two have in common. The plan is kept
// with the first epoch that the job commits.
func (n *Session) follow(ctx context.Context, text string, steps logical.Node, w *Job) (logical.Node, map[logical.Node]string, error) {
	streams := legacy.IDs(steps)
	st, err := store.Open(ctx, w.Options.State.Location)
	if err != nil {
		return nil, nil, err
	}
	key := planKey(w.Options.Job)
	last, err := savedPlan(ctx, st, key)
	if err = errors.Join(err, st.Close()); err != nil {
		return nil, nil, err
	}
	if last != nil {
		if last.Text == text {
			if err := last.Find(ctx, n); err != nil {
				return nil, nil, fmt.Errorf("the job can't go on with what it has kept: %w; give another --state to begin anew", err)
			}
			steps = last.Root
		}
		var anew []string
		streams, anew = legacy.Follow(steps, last)
		for _, what := range anew {
			w.Notes = append(w.Notes, what+" begins anew: the text has changed there")
		}
	}
	w.Options.State.AllowDropped = true // what nobody keeps any more has a name that nobody else takes
	data, err := legacy.Save(streams, text, steps)
	if err != nil {
		return steps, streams, nil //nolint:nilerr // a plan with such a step is made anew
	}
	location := w.Options.State.Location
	w.keeping = &keeping{
		put: func(ctx context.Context) error { return keep(ctx, location, key, data) },
		failed: func(err error) {
			n.say("the job's plan could not be kept beside its checkpoints, which is tried again with each: %v", err)
		},
	}
	w.Options.Listener = scheduler.Listener{Committed: func(flow.Barrier) { w.keeping.begin(ctx) }}.And(w.Options.Listener)
	return steps, streams, nil
}

// keepingTakes is how long it may take to keep a plan before it is given up.
const keepingTakes = 10 * time.Second

// keeping writes a job's plan beside its checkpoints once. It does so apart from the job, which goes on while storage hangs.
type keeping struct {
	put    func(context.Context) error
	failed func(error) // is told of the first failure

	mu struct {
		sync.Mutex
		told  bool
		ended chan struct{} // closed by the last try; nil where there was none, or it has failed
	}
}

// begin tries it, if it was not done and nobody is at it. What is begun is brought to its end, also where the job is not.
func (k *keeping) begin(ctx context.Context) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.mu.ended != nil {
		return
	}
	ended := make(chan struct{})
	k.mu.ended = ended
	go func() {
		defer close(ended)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), keepingTakes)
		defer cancel()
		err := k.put(ctx)
		k.mu.Lock()
		defer k.mu.Unlock()
		if err == nil {
			return
		}
		if k.mu.ended = nil; !k.mu.told {
			k.mu.told = true
			k.failed(err)
		}
	}()
}

// wait returns when what has begun is at its end, or has taken too long.
func (k *keeping) wait() {
	if k == nil {
		return
	}
	k.mu.Lock()
	ended := k.mu.ended
	k.mu.Unlock()
	if ended == nil {
		return
	}
	late := time.NewTimer(keepingTakes)
	defer late.Stop()
	select {
	case <-ended:
	case <-late.C:
	}
}

// savedPlan reads the plan that a job has kept, nil where it has none.
func savedPlan(ctx context.Context, st store.Storage, key string) (*legacy.Saved, error) {
	r, err := st.Get(ctx, key)
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading the plan that the job has kept: %w", err)
	}
	data, err := io.ReadAll(r)
	if err = errors.Join(err, r.Close()); err != nil {
		return nil, fmt.Errorf("reading the plan that the job has kept: %w", err)
	}
	last, err := legacy.Load(data)
	if err != nil {
		return nil, fmt.Errorf("the job can't go on with the plan that it has kept: %w; give another --state to begin anew", err)
	}
	return last, nil
}

func keep(ctx context.Context, location, key string, data []byte) error {
	st, err := store.Open(ctx, location)
	if err != nil {
		return err
	}
	return errors.Join(st.Put(ctx, key, bytes.NewReader(data), int64(len(data))), st.Close())
}

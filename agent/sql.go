package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/node/sqljob"
	"github.com/weirflow/weir/runtime/executor"
	"github.com/weirflow/weir/web"
)

// queries runs the SQL scripts of the web UI. Each script runs in an unscheduled executor for the duration of its
// request, so it has the permissions of a job, and cannot crash the server.
type queries struct {
	options executor.Options
	free    chan int // the numbers of the unused directories
}

const (
	// maxQueries bounds the concurrent queries, and queryMemory the memory of each.
	maxQueries  = 4
	queryMemory = 1 << 30
	// The interval at which a query's result is polled doubles from firstView to viewEvery.
	firstView, viewEvery = 20 * time.Millisecond, 250 * time.Millisecond
)

func (qs *queries) open(o executor.Options) {
	// Queries use no slots, and do not connect to other executors.
	o.Memory = 0
	o.Configure = nil
	qs.options = o
	qs.free = make(chan int, maxQueries)
	for i := range maxQueries {
		qs.free <- i
	}
}

// RunSQL implements web.SQL.
func (qs *queries) RunSQL(ctx context.Context, r *api.SQLRequest, show func(*api.SQLView) error) (err error) {
	o := qs.options
	select {
	case i := <-qs.free:
		defer func() { qs.free <- i }()
		o.Dir = filepath.Join(o.Dir, strconv.Itoa(i))
	default:
		return api.Errorf(api.CodeTooMany, "%d queries are already running on this server", maxQueries).WithHint("stop a query, or submit this one as a job")
	}
	q := &queryExecutor{answers: make(chan api.Answer, 1), ended: make(chan api.AllocStatus, 1)}
	o.Answer = func(a api.Answer) { offer(q.answers, a) }
	o.Report = func(s api.AllocStatus) {
		if s.State.Ended() {
			offer(q.ended, s)
		}
	}
	if q.manager, err = executor.New(o); err != nil {
		return fmt.Errorf("creating a directory for a query: %w", err)
	}
	defer func() { err = errors.Join(err, q.manager.Close(), os.RemoveAll(o.Dir)) }()
	job := sqljob.ViewSpec(r)
	job.Memory = queryMemory
	job.By = web.Caller(ctx)
	q.id = api.AllocID(job.Name + "." + randomText())
	if err := q.manager.Apply([]api.Assignment{{Alloc: api.Alloc{ID: q.id, Job: job.Name, Slots: 1}, Job: job, Wish: api.WishRun}}); err != nil {
		return err
	}
	return q.follow(ctx, show)
}

// offer sends v unless the channel is full.
func offer[T any](to chan T, v T) {
	select {
	case to <- v:
	default:
	}
}

// queryExecutor is the executor of one query. It has at most one pending request.
type queryExecutor struct {
	manager *executor.Manager
	id      api.AllocID
	answers chan api.Answer
	ended   chan api.AllocStatus
}

// follow polls the query's result, and shows it whenever it has changed.
func (q *queryExecutor) follow(ctx context.Context, show func(*api.SQLView) error) error {
	next := time.NewTimer(0)
	defer next.Stop()
	last := ""
	asked := uint64(0)
	poll := retry.Backoff{Min: firstView, Max: viewEvery}
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case s := <-q.ended:
			return api.Errorf(api.CodeInvalid, "the query's process exited: %s", exitVerdict(&s, true).Refused)
		case <-next.C:
			asked++
			q.manager.Ask(api.Request{ID: asked, Alloc: q.id, Ask: api.AskView})
		case a := <-q.answers:
			next.Reset(poll.Limit(int(asked)))
			if a.Error != "" || a.Answer == last { // After an error, the exit status follows with the cause.
				continue
			}
			last = a.Answer
			var v api.SQLView
			if err := json.Unmarshal([]byte(last), &v); err != nil {
				return fmt.Errorf("the result of a query: %w", err)
			}
			if err := show(&v); err != nil || v.Done {
				return err
			}
		}
	}
}

package queryable

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/frames"
	"github.com/weirflow/weir/state"
)

// Most look-ups are of a few keys as they are now, which one executor has that is known. They go from connection to connection, and through the
// task, without a goroutine that waits for them, since handing over from one to the next would be most of their time. All others, and those of
// which something goes wrong, take the way on which one can wait: [Job.Call] and [Node.Do].

// Beginner is an [Executor] that may be asked without waiting.
type Beginner interface {
	// Begin reports false, and has done nothing, where it would have to wait. Otherwise tell is called once, by any goroutine, and must not
	// wait; it gets what makes the reply, nil if the executor can't be reached. It need not call Flush of r, the request that is answered by
	// it.
	Begin(r *frames.Request, q *Request, tell func(reply func() *Reply)) bool
}

// Begin is of [Beginner].
func (n *Node) Begin(of *frames.Request, q *Request, tell func(reply func() *Reply)) bool {
	run, keys := n.of.Running(), 0
	for i := range q.Gets {
		keys += len(q.Gets[i].Keys)
	}
	if run == nil || q.Attempt != uint64(run.Attempt) || q.Tell || q.Scan != nil || q.At != Now || keys == 0 || keys > atOnce {
		return false
	}
	spare.want()
	r := &Reply{Attempt: q.Attempt, Time: time.Now().UnixMicro()}
	all, err := run.prepareNow(q, r)
	if err != nil {
		return false
	}
	if len(r.Strays) > 0 {
		tell(func() *Reply { return r })
		return true
	}
	var left atomic.Int32 // tasks that have not answered; below 0 when nobody waits for them any more
	left.Store(int32(len(all)))
	var late atomic.Pointer[time.Timer]
	for _, a := range all {
		a.at = r.Time
		done := func(err error) {
			a.err = err
			if left.Add(-1) != 0 {
				return
			}
			if timer := late.Load(); timer != nil {
				timer.Stop()
			}
			tell(func() *Reply {
				var err error
				for _, a := range all {
					err = errors.Join(err, a.err)
				}
				if err == nil {
					err = collect(all, r)
				}
				if err != nil {
					return problem(q, err)
				}
				return r
			})
		}
		look := func(state.Store) error {
			if left.Load() < 0 {
				return context.DeadlineExceeded
			}
			return a.each(of, a.lookups, (*state.Lookup).Run)
		}
		if err := a.task.Post(look, done, of.Flush); err != nil {
			done(err)
		}
	}
	if left.Load() == 0 {
		return true
	}
	// A task that is held up must not keep the places of the connection, which others are asked over.
	late.Store(time.AfterFunc(q.within(), func() {
		for n := left.Load(); n > 0; n = left.Load() {
			if left.CompareAndSwap(n, math.MinInt32/2) {
				tell(func() *Reply { return problem(q, context.DeadlineExceeded) })
				of.Flush()
			}
		}
	}))
	if left.Load() == 0 {
		late.Load().Stop()
	}
	return true
}

// prepareNow is prepare without waiting.
func (run *Running) prepareNow(q *Request, r *Reply) (all []*asked, err error) {
	defer caught(&err)
	return run.prepare(nil, q, r) //nolint:staticcheck // see there
}

// Begin is of [Beginner].
func (p *Peer) Begin(of *frames.Request, q *Request, tell func(reply func() *Reply)) bool {
	return p.Caller.Begin(of, oneTry, func(dst []byte) []byte { return requests().AppendNamed(dst, q) }, func(data []byte, err error) {
		r := &Reply{}
		if err == nil {
			var rest []byte
			if rest, err = replies().Decode(data, r); len(rest) > 0 {
				err = ErrProtocol
			}
		}
		if err != nil {
			tell(nil)
			return
		}
		tell(func() *Reply { return r })
	})
}

// Answer replies to a request that is an encoded api.StateCall: with a 0 and what Call appends, or with a 1 and, as JSON, what told makes of
// its error. It does not wait.
func (j *Job) Answer(r *frames.Request, spend func(keys int) error, told func(error) any) {
	slowly := func(spend func(int) error) {
		r.Apart(frames.OrError(func(ctx context.Context, body, dst []byte) ([]byte, error) { return j.Call(ctx, dst, body, spend) }, told))
	}
	var c api.StateCall
	if rest, err := calls().Decode(r.Body, &c); err != nil || len(rest) > 0 || !j.begin(r, &c, spend, func() { slowly(free) }) {
		slowly(spend)
	}
}

func free(int) error { return nil }

// begin answers a call, or reports that it has done nothing. Where something goes wrong once the keys are paid for, it leaves the rest to slowly.
func (j *Job) begin(r *frames.Request, c *api.StateCall, spend func(keys int) error, slowly func()) bool {
	t := j.known()
	if when, err := moment(c.At); err != nil || when != Now || t == nil || len(c.Keys) == 0 || len(c.Keys) > atOnce || len(c.Parts) > 0 && len(c.Parts) != len(c.Keys) {
		return false
	}
	k, err := t.Find(c.State)
	if err != nil {
		return false
	}
	parts := t.route([]Keys{{Of: k, Keys: c.Keys, Parts: c.Parts}}, nil)
	if len(parts) != 1 {
		return false
	}
	e := j.at.Ready(parts[0].at)
	if e == nil || spend(len(c.Keys)) != nil {
		return false
	}
	if !e.Begin(r, &Request{Attempt: t.Attempt, Within: oneTry.Microseconds(), Gets: parts[0].gets}, func(reply func() *Reply) {
		found := &Found{Attempt: t.Attempt, Time: time.Now().UnixMicro(), Entries: make([][]Entry, 1)}
		if reply == nil || found.take(parts, []*Reply{reply()}) != nil {
			slowly()
			return
		}
		r.Reply(func(dst []byte) []byte { return answers().AppendNamed(append(dst, 0), found.reply(k, c)) })
	}) {
		slowly()
	}
	return true
}

// known is the newest table, nil if there is none.
func (j *Job) known() *Table {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.mu.table
}

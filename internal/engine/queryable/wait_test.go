package queryable

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/frames"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/memory"
)

// stuck is a task that has told of its states, and then works on one batch for ever.
type stuck struct{ *still }

func (*stuck) Post(func(state.Store) error, func(error), func()) error { return nil }

func (s *stuck) Running() *Running {
	r := s.still.Running()
	for id := range r.Tasks {
		r.Tasks[id] = s
	}
	return r
}

// once runs one attempt.
type once struct{ run *Running }

func (o once) Running() *Running { return o.run }

// TestStuck: who asks a task that is held up is told so in time, and does not keep a place of the connection.
func TestStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		task := &stuck{&still{store: memory.New(memory.Options{})}}
		defer task.store.Close()
		_, stored := cells[uint64](t, task.store, "values")
		here, there := net.Pipe()
		end := make(chan error)
		go func() {
			hello := make([]byte, len(Preamble()))
			_, err := there.Read(hello)
			end <- errors.Join(err, Answer(t.Context(), there, NewNode(once{task.Running()})))
		}()
		p, err := NewPeer(here)
		if err != nil {
			t.Fatal(err)
		}
		if r, err := p.Do(t.Context(), &Request{Tell: true}); err != nil || r.Problem != "" {
			t.Fatal(r, err)
		}
		began := time.Now()
		r, err := p.Do(t.Context(), &Request{Attempt: 1, Within: time.Second.Microseconds(), Gets: []Get{{Chain: "o", Operator: "o", Name: "values", Keys: [][]byte{stored(1)}}}})
		if err != nil || r.Problem != Busy || time.Since(began) != time.Second {
			t.Errorf("after %v: %+v, %v", time.Since(began), r, err)
		}
		_ = p.Close()
		<-end
	})
}

// unhurried is an executor that has to be waited for.
type unhurried struct{ *Node }

func (unhurried) Begin(*frames.Request, *Request, func(func() *Reply)) bool { return false }

// TestPaidOnce: keys are counted once, also where the quick way to them turns out to be none.
func TestPaidOnce(t *testing.T) {
	task := &still{store: memory.New(memory.Options{})}
	defer task.store.Close()
	_, stored := cells[uint64](t, task.store, "values")
	j := NewJob("j", alone{unhurried{NewNode(task)}})
	if _, err := j.Table(t.Context()); err != nil {
		t.Fatal(err)
	}
	var paid atomic.Int32
	here, there := net.Pipe()
	end := make(chan error)
	go func() {
		end <- frames.Answer(t.Context(), there, frames.NewReader(there), func(r *frames.Request) {
			j.Answer(r, func(keys int) error { paid.Add(int32(keys)); return nil }, func(err error) any { return err.Error() })
		})
	}()
	p := frames.NewCaller(here, frames.NewReader(here))
	reply, err := p.Call(t.Context(), func(dst []byte) []byte {
		return calls().AppendNamed(dst, &api.StateCall{At: api.AtNow, State: "values", Keys: [][]byte{stored(1), stored(2)}})
	})
	if err != nil || len(reply) == 0 || reply[0] != 0 || paid.Load() != 2 {
		t.Errorf("%d keys were paid for: %q, %v", paid.Load(), reply, err)
	}
	_ = p.Close()
	<-end
}

// beginning is two executors, of which one begins later than the other, which knows no state.
type beginning struct {
	later *Node
	asked atomic.Int32
}

func (*beginning) List() ([]string, error) { return []string{"a", "b"}, nil }
func (*beginning) Ready(string) Beginner   { return nil }

func (b *beginning) At(_ context.Context, addr string) (Executor, error) {
	return executorFunc(func(ctx context.Context, q *Request) (*Reply, error) {
		if addr == "a" {
			return &Reply{Attempt: 1, Plan: &Plan{MaxParallelism: 1, Chains: []Chain{{ID: "o", Places: []string{"b"}}}}}, nil
		}
		if b.asked.Add(1) == 1 {
			return &Reply{Problem: Moved, Text: "attempt 1 does not run here"}, nil
		}
		return b.later.Do(ctx, q)
	}), nil
}

type executorFunc func(context.Context, *Request) (*Reply, error)

func (f executorFunc) Do(ctx context.Context, q *Request) (*Reply, error) { return f(ctx, q) }

// TestBeginning: a job whose executors begin one after the other has all of its states.
func TestBeginning(t *testing.T) {
	task := &still{store: memory.New(memory.Options{})}
	defer task.store.Close()
	cells[uint64](t, task.store, "values")
	j := NewJob("j", &beginning{later: NewNode(task)})
	if a, err := j.GetOne(t.Context(), "", "values", "1", ""); err != nil {
		t.Errorf("%+v, %v", a, err)
	}
}

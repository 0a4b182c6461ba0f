package sortop

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/extsort"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state/memory"
)

type task struct{ operator.Task }

func (task) Context() context.Context { return context.Background() }

func newContext() *operator.Context {
	return &operator.Context{Operator: "sort", Task: task{}, Metrics: &obs.Operator{}, State: memory.New(memory.Options{})}
}

type blocks []Block

func (b *blocks) Receive(batch *flow.Batch[Block]) error {
	*b = append(*b, batch.Values...)
	return nil
}

// produce sorts one run of keys, each with the given value.
func produce(t *testing.T, value string, keys ...string) (run blocks) {
	t.Helper()
	var p Producer
	p.Open(newContext())
	if err := p.Out.Attach(&run); err != nil {
		t.Fatal(err)
	}
	for _, key := range keys {
		if err := p.Add([]byte(key), []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	if err := p.EndInput(); err != nil {
		t.Fatal(err)
	}
	return run
}

func receive(t *testing.T, checkpointed bool, all blocks) *Merger {
	t.Helper()
	m := &Merger{}
	if err := m.Open(newContext(), checkpointed); err != nil {
		t.Fatal(err)
	}
	if err := m.Receive(&flow.Batch[Block]{Values: all}); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestStateFormat(t *testing.T) {
	m := receive(t, true, slices.Concat(produce(t, "v", "b", "a"), produce(t, "", "cd")))
	for key, want := range map[int64]string{0: "\x01\x01av\x01\x01bv", 1 << 32: "\x02\x00cd"} {
		if got := m.stored.Find(hashKey(key), key, struct{}{}); got == nil || string(*got) != want || m.stored.Len() != 2 {
			t.Errorf("key %x has %v, want %q", key, got, want)
		}
	}
	first, again := m.HasFormat([]byte("one")), m.HasFormat([]byte("one")) // the first call records the format
	if !first || !again || m.HasFormat([]byte("another")) {
		t.Error("a changed format is not detected")
	}
	// The state is empty afterwards even if the consumer stops early, so that a restart emits nothing again.
	if err := m.Emit(func(*extsort.Entry) (bool, error) { return false, nil }); err != nil || m.stored.Len() > 0 {
		t.Errorf("%d values are left, %v", m.stored.Len(), err)
	}
}

func TestBlocksArriveInAnyOrder(t *testing.T) {
	want := make([]string, 3000)
	for i := range want {
		want[i] = fmt.Sprintf("%0100d", i)
	}
	for _, checkpointed := range []bool{false, true} {
		run := produce(t, "", want...)
		if len(run) < 4 {
			t.Fatalf("the run has only %d blocks", len(run))
		}
		var got []string
		err := receive(t, checkpointed, slices.Concat(run[2:], run[:2])).Emit(func(e *extsort.Entry) (bool, error) {
			got = append(got, string(e.Key))
			return true, nil
		})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("checkpointed: %v; %d entries, sorted: %v, %v", checkpointed, len(got), slices.IsSorted(got), err)
		}
	}
}

package scheduler

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// accountant is a committer whose total are the epochs that it has committed.
type accountant struct{ total *[]byte }

func (a accountant) Commit(_ context.Context, e flow.Epoch, _ [][]byte) error {
	*a.total = append(*a.total, byte(e))
	return nil
}
func (a accountant) Total() ([]byte, error)    { return *a.total, nil }
func (a accountant) Resume(total []byte) error { *a.total = append([]byte(nil), total...); return nil }
func (a accountant) Close() error              { return nil }

// What a committer has committed in all is known to the next process, with each epoch once: whether the last one
// has died before or after sinks had committed the newest, or the job has finished.
func TestTotals(t *testing.T) {
	life := func(v *vault, total *[]byte, more ...func(*Options)) *crew {
		return keeping(t, v, setup{discover: all("a"), interval: time.Second, sink: &operator.SinkImpl{
			Committer: func(*operator.CommitterContext) (operator.Committer, error) { return accountant{total}, nil }}}, more...)
	}
	bubble(t, "lives", func(t *testing.T) {
		v, total := newVault(), []byte("of another job")
		c := life(v, &total)
		c.hold["split"] = true
		ctx, die := context.WithCancel(t.Context())
		died := make(chan error, 1)
		go func() { died <- c.run(ctx) }()
		time.Sleep(2500 * time.Millisecond)
		synctest.Wait()
		die()
		<-died
		for range 2 {
			total = nil
			v = v.other()
			if err := life(v, &total).run(t.Context()); err != nil || !bytes.Equal(total, []byte{1, 2, 3}) {
				t.Errorf("%v, %v", total, err)
			}
		}
		// A job that begins from a savepoint has committed nothing.
		saved := published(v.log[1])
		if err := life(newVault(), &total, func(o *Options) { o.From = func(context.Context) (*checkpoint.Manifest, error) { return saved, nil } }).run(t.Context()); err != nil || !bytes.Equal(total, []byte{3}) {
			t.Errorf("%v, %v", total, err)
		}
	})
}

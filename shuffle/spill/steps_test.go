package spill

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/shuffle/local"
)

// TestSteps: each step brings all records of its sub-partitions, and no other, before the next begins.
func TestSteps(t *testing.T) {
	s := openStore(t, vfs.NewMem(), StoreOptions{})
	const producers, each, parts = 3, 2000, 20
	var ids []ID
	for p := range producers {
		if _, _, err := write(s.fs, s, idOf(p, 1), Options{Partitions: parts, Memory: 4 << 10}, each, 50); err != nil {
			t.Fatal(err)
		}
		ids = append(ids, idOf(p, 1))
	}
	for _, steps := range []int{1, 2, 7, 100} {
		rd := NewReader(typeOf[order](), s, ids, Range{3, 19}, ReaderOptions{Steps: steps, Gate: local.Options{Credit: 1 << 20}})
		c := &stepped{}
		if err := rd.Gate().Attach(c); err != nil {
			t.Fatal(err)
		}
		over := slices.Repeat([]flow.Time{flow.MinTime}, producers)
		err := drain(t, rd, func(e shuffle.Event) {
			if e.Records > 0 {
				for _, p := range c.parts {
					if first := slices.Min(over); flow.MinTime+flow.Time(p) < first || over[e.Channel] > first {
						t.Fatalf("%d steps: a record of sub-partition %d when %v were told", steps, p, over)
					}
				}
			} else if e.Control.Kind == flow.ControlWatermark {
				over[e.Channel] = e.Control.Time
			}
			c.parts = c.parts[:0]
		})
		if err != nil {
			t.Fatal(err)
		}
		if over[0] != flow.MaxTime || c.n == 0 || c.n >= producers*each {
			t.Errorf("%d steps: %v, %d records", steps, over, c.n)
		}
		rd.Gate().Close()
	}
	// Who waits for the consumer ends with the context, and with the gate.
	for _, closed := range []bool{false, true} {
		rd := NewReader(typeOf[order](), s, ids, Range{0, parts}, ReaderOptions{Steps: 4, Gate: local.Options{Credit: 1 << 20}})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- rd.Run(ctx) }()
		if closed {
			rd.Gate().Close()
		} else {
			cancel()
		}
		if err := <-done; !errors.Is(err, context.Canceled) && !errors.Is(err, shuffle.ErrClosed) {
			t.Error(err)
		}
		cancel()
		rd.Gate().Close()
	}
}

type stepped struct {
	parts []int
	n     int
}

func (c *stepped) Receive(b *flow.Batch[order]) error {
	for _, v := range b.Values {
		c.parts = append(c.parts, flow.SubtaskOf(flow.KeyGroupOf(hashOf(v.Key), flow.DefaultMaxParallelism), flow.DefaultMaxParallelism, 20))
	}
	c.n += len(b.Values)
	return nil
}

// drain runs a reader and takes all that it gives.
func drain(t *testing.T, rd *Reader, see func(shuffle.Event)) error {
	t.Helper()
	wake, done := make(chan struct{}, 1), make(chan error, 1)
	rd.Gate().Notify(func() {
		select {
		case wake <- struct{}{}:
		default:
		}
	})
	go func() { done <- rd.Run(t.Context()) }()
	for ended := 0; ended < rd.Gate().Channels(); {
		e, ok, err := rd.Gate().Next()
		if err != nil {
			return err
		}
		if !ok {
			<-wake
			continue
		}
		see(e)
		if e.Records == 0 && e.Control.Kind == flow.ControlEnd {
			ended++
		}
	}
	return <-done
}

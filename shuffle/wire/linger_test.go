package wire

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/shuffle/local"
	"github.com/weirflow/weir/shuffle/shuffletest"
)

func TestLinger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		consumer := New(Options{})
		defer consumer.Close()
		consumer.running.Go(func() { _ = consumer.serve(there, false) })
		producer := New(Options{Dial: func(context.Context, string) (net.Conn, error) { return here, nil }})
		defer producer.Close()
		typ := shuffletest.TypeOf[pair](t)
		gate, inlets := local.NewGate(typ, 1, local.Options{})
		_, err := Attach(consumer, typ, one, inlets[0], AttachOptions{Credit: 1000})
		check(t, err)
		s, err := NewSender(producer, typ, "consumer", one)
		check(t, err)
		send := func(charge int) {
			check(t, s.Send(t.Context(), flow.RowsOf(&flow.Batch[pair]{Values: []pair{{}}}), charge))
		}
		arrived := func(when string, want int) {
			synctest.Wait()
			if got := gate.Queued(); got != want {
				t.Fatalf("%s: %d bytes have arrived, want %d", when, got, want)
			}
		}
		send(100)
		arrived("while the task is busy", 0)
		time.Sleep(linger)
		arrived("after the linger", 100)
		send(100)
		check(t, shuffle.NewForward(t.Context(), typ, s, shuffle.RouterOptions{}).Flush())
		arrived("when the task is idle", 200)
		send(100)
		s.Control(flow.Watermark(1))
		arrived("with a control record", 300)
		send(400)
		arrived("below half of the credit", 300)
		send(100)
		arrived("at half of the credit", 800)
		send(100)
		time.Sleep(linger)
		arrived("after another linger", 900)
		send(100)
		arrived("without credit", 1000)
	})
}

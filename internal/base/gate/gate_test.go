package gate

import (
	"testing"
	"testing/synctest"
)

func TestGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Gate
		entered := make(chan error, 2)
		entered <- g.Enter(t.Context())
		drained, open := g.Close()
		_, openAgain := g.Close()
		go func() { entered <- g.Enter(t.Context()) }()
		select {
		case <-drained:
			t.Error("the gate is drained while an operation is inside")
		default:
		}
		g.Leave()
		<-drained
		open()
		open()
		synctest.Wait()
		if len(entered) != 1 {
			t.Error("an operation has passed a gate that is still closed")
		}
		openAgain()
		synctest.Wait()
		if len(entered) != 2 {
			t.Error("an operation is waiting at an open gate")
		}
	})
}

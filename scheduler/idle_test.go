package scheduler

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
)

func TestIdleJob(t *testing.T) {
	// during returns what a job does in a period.
	during := func(c *crew, d time.Duration) string {
		c.take()
		time.Sleep(d) // The clock is the bubble's.
		synctest.Wait()
		return c.take()
	}
	idle := func(t *testing.T, v *vault) (*crew, <-chan error) {
		c := keeping(t, v, setup{discover: all("a"), interval: time.Second})
		c.hold["split"] = true
		c.idle.Store(true)
		done := c.begin(t)
		during(c, idleAfter+5500*time.Millisecond)
		return c, done
	}
	bubble(t, "it writes only when there is output", func(t *testing.T) {
		v := newVault()
		c, done := idle(t, v)
		v.Lock()
		v.fail["check"] = errors.New("no route to host")
		v.Unlock()
		told := during(c, time.Minute)
		if strings.Contains(told, "manifest") || strings.Contains(told, "collect") || strings.Count(told, "committed") != 60 || strings.Count(told, "check") != 6 {
			t.Error(told)
		}
		c.idle.Store(false)
		if told := during(c, time.Second); !strings.Contains(told, "manifest 86") || !strings.Contains(told, "commit 86") || v.newest().Reserved != 0 {
			t.Error(told)
		}
		c.Cancel()
		<-done
	})
	bubble(t, "a restart uses no number again", func(t *testing.T) {
		c, done := idle(t, newVault())
		c.state(api.Failed, &api.Failure{Operator: "src", Retryable: true, Message: "gone"}, api.Task{Chain: "src"})
		if told := during(c, 2500*time.Millisecond); !strings.Contains(told, "manifest 100022") {
			t.Error(told)
		}
		c.Cancel()
		<-done
	})
	bubble(t, "a suspension is stored", func(t *testing.T) {
		v := newVault()
		c, done := idle(t, v)
		c.Suspend("")
		<-done
		if m := v.newest(); m.Epoch != 26 || m.Reserved != 0 {
			t.Errorf("%+v", m)
		}
	})
	bubble(t, "a deleted manifest is written again", func(t *testing.T) {
		v := newVault()
		c, done := idle(t, v)
		v.Lock()
		v.fail["check"] = store.ErrNotFound
		v.Unlock()
		if told := during(c, claimCheckInterval); !strings.Contains(told, "manifest") {
			t.Error(told)
		}
		c.Cancel()
		<-done
	})
	bubble(t, "it is fenced", func(t *testing.T) {
		v := newVault()
		_, done := idle(t, v)
		v.Lock()
		v.at++
		v.Unlock()
		wantFailure(t, <-done, "", "another process has taken over this job")
	})
}

func TestIdleDetectorSeesEachChange(t *testing.T) {
	commit := func(epoch flow.Epoch) pendingCommit {
		return pendingCommit{sources: []checkpoint.SourceSnapshot{{Enumerator: []byte{1}}}, Commit: checkpoint.Commit{
			Barrier: flow.Barrier{Epoch: epoch},
			Snapshots: []checkpoint.TaskSnapshot{{Took: int64(epoch), Books: []checkpoint.Entry{{Records: 1}},
				Keyed: &checkpoint.Keyed{Files: []checkpoint.File{{Blob: "a"}}}, Operators: []checkpoint.OperatorState{{Items: [][]byte{{1}}}}}},
		}}
	}
	for name, c := range map[string]struct {
		change func(*pendingCommit)
		want   storageStep
	}{
		"nothing":              {func(*pendingCommit) {}, checkClaim},
		"last reserved number": {func(e *pendingCommit) { e.Barrier.Epoch = 11 }, checkClaim},
		"unreserved number":    {func(e *pendingCommit) { e.Barrier.Epoch = 12 }, writeReservation},
		"record count":         {func(e *pendingCommit) { e.Snapshots[0].Books[0].Records++ }, writeManifest},
		"keyed state":          {func(e *pendingCommit) { e.Snapshots[0].Keyed.Files[0].Blob = "b" }, writeManifest},
		"operator state":       {func(e *pendingCommit) { e.Snapshots[0].Operators[0].Items[0][0]++ }, writeManifest},
		"enumerator":           {func(e *pendingCommit) { e.sources[0].Enumerator[0]++ }, writeManifest},
		"clock":                {func(e *pendingCommit) { e.Barrier.Clock = 1 }, writeManifest},
		"savepoint":            {func(e *pendingCommit) { e.Barrier.Kind = flow.BarrierSavepoint }, writeManifest},
		"suspension":           {func(e *pendingCommit) { e.last = true }, writeManifest},
		"output":               {func(e *pendingCommit) { e.Operators = make([]checkpoint.OperatorCommit, 1) }, writeManifest},
	} {
		var d idleDetector
		first, second := commit(1), commit(2)
		d.stored(&checkpoint.Manifest{Epoch: 1, Reserved: 10, Tasks: first.Snapshots, Sources: first.sources}, 0)
		c.change(&second)
		if got := d.next(second, flow.Span(time.Hour)); got != c.want {
			t.Errorf("%s: step %d, want %d", name, got, c.want)
		}
	}
}

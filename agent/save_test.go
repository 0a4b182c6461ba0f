package agent

import (
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/web"
)

// TestSave asks for savepoints of a job whose coordinator leaves the answer to the test.
func TestSave(t *testing.T) {
	a, _ := startAgent(t, "alone", func(c *config.Config) { c.Server.Enabled, c.Server.BootstrapExpect = true, 1 })
	decide(t, &registry.SubmitJob{Spec: api.JobSpec{Name: "clicks", Parallelism: 1, Submitted: time.Now().UnixMicro()}, Request: "1"}, a)
	await(t, a, "the job runs", func(v *registry.View) bool { return running(v, "clicks") })
	type told struct {
		api.Done
		err error
	}
	save := func(where string) <-chan told {
		c := make(chan told, 1)
		go func() {
			d, err := (&backend{a}).Save(t.Context(), "clicks", api.SaveRequest{Location: where})
			c <- told{d, err}
		}()
		return c
	}
	answer := func(where, why string) {
		t.Helper()
		v := await(t, a, "a savepoint is asked for in "+where, func(v *registry.View) bool { return v.Job("clicks").Save.Where == where })
		decide(t, &registry.AddSavepoint{Job: "clicks", Request: v.Job("clicks").Save.Request, Savepoint: registry.Savepoint{Where: where, Epoch: 3}, Error: why}, a)
	}
	first := save("/saved/1")
	answer("/saved/1", "")
	if d := <-first; d.err != nil || d.Location != "/saved/1" {
		t.Error(d)
	}
	// What was there before is no new savepoint.
	again := save("/saved/1")
	answer("/saved/1", "it exists already")
	if d := <-again; d.err == nil || !strings.Contains(d.err.Error(), "it exists already") {
		t.Errorf("an old savepoint passes for a new one: %+v", d)
	}
	// Who asks meanwhile takes nobody else's away.
	one := save("/saved/2")
	await(t, a, "the first is asked for", func(v *registry.View) bool { return v.Job("clicks").Save.Where == "/saved/2" })
	other := save("/saved/3")
	answer("/saved/2", "")
	answer("/saved/3", "")
	for _, c := range []<-chan told{one, other} {
		if d := <-c; d.err != nil {
			t.Error(d.err)
		}
	}
	// All are listed, also page by page: without a checkpoint location, epoch numbers restart with each attempt.
	var listed []string
	for p := (web.Page{Limit: 1}); ; {
		l, err := (&backend{a}).Savepoints(t.Context(), "clicks", p)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range l.Items {
			listed = append(listed, s.Location)
		}
		p.Cursor = l.Next
		if l.Next == "" {
			break
		}
	}
	if got := strings.Join(listed, " "); got != "/saved/1 /saved/2 /saved/3" {
		t.Errorf("listed are %s", got)
	}
}

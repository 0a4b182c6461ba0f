package agent

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
)

// TestRescaleAbove: a job is given no parallelism that its program refuses, for that would end it.
func TestRescaleAbove(t *testing.T) {
	rate := filepath.Join(t.TempDir(), "rate")
	if err := os.WriteFile(rate, []byte("1"), 0o600); err != nil {
		t.Fatal(err)
	}
	a, _ := startAgent(t, "alone", func(c *config.Config) { c.Server.Enabled, c.Server.BootstrapExpect = true, 1 })
	b := &backend{a}
	decide(t, &registry.SubmitJob{Spec: api.JobSpec{Name: "clicks", Parallelism: 1, Args: []string{rate}, Submitted: time.Now().UnixMicro()}, Request: "1"}, a)
	await(t, a, "the job runs", func(v *registry.View) bool { return running(v, "clicks") })
	for _, dry := range []bool{true, false} {
		_, err := b.Rescale(t.Context(), "clicks", api.RescaleRequest{Parallelism: 9, DryRun: dry})
		if e, ok := errors.AsType[*api.Error](err); !ok || e.Code != api.CodeConflict || !strings.Contains(e.Message, "8 key groups") {
			t.Errorf("dry run %v: %v", dry, err)
		}
	}
	if d, err := b.Rescale(t.Context(), "clicks", api.RescaleRequest{Parallelism: 2}); err != nil || !strings.Contains(d.Message, "it has no checkpoint location") {
		t.Errorf("%+v %v", d, err)
	}
	// Every endpoint reports the current state of a running job.
	for late := time.After(30 * time.Second); ; {
		j, err := b.Job(t.Context(), "clicks")
		if err != nil {
			t.Fatal(err)
		}
		if j.Epoch == 5 {
			break
		}
		select {
		case <-late:
			t.Fatalf("epoch %d", j.Epoch)
		case <-time.After(5 * time.Millisecond):
		}
	}
	if s, err := b.Stats(t.Context(), "clicks"); err != nil || s.Epoch != 5 {
		t.Errorf("epoch %d, %v", s.Epoch, err)
	}
}

// TestSubmitAgain: a submission that comes twice makes one version.
func TestSubmitAgain(t *testing.T) {
	a, _ := startAgent(t, "alone", func(c *config.Config) { c.Server.Enabled, c.Server.BootstrapExpect = true, 1 })
	decide(t, &registry.AddEvent{Kind: registry.EventNode, Text: "somebody leads"}, a)
	for _, c := range []struct {
		request string
		version uint64
	}{{"first", 1}, {"first", 1}, {"second", 2}, {"first", 1}, {"", 3}, {"", 4}} {
		s, err := (&backend{a}).Submit(t.Context(), &api.JobSpec{Name: "clicks", Parallelism: 1}, c.request, false)
		if err != nil || s.Version != c.version {
			t.Errorf("request %q is version %d: %v", c.request, s.Version, err)
		}
	}
}

package agent

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
)

// TestRollbackSkipsRestartedFreshVersion checks that a restart, which only drops the fresh start, is no other program.
func TestRollbackSkipsRestartedFreshVersion(t *testing.T) {
	r := registry.New()
	good := api.JobSpec{Name: "j", Parallelism: 1, State: "/state", Args: []string{"good"}}
	bad := withEnv(good, api.FreshEnv, "2")
	bad.Args = []string{"bad"}
	applyAll(t, r, &registry.SubmitJob{Spec: good}, &registry.SubmitJob{Spec: bad}, &registry.SubmitJob{Spec: bad.Again()})
	if to := rollbackTarget(r.View().Job("j"), 0); to == nil || to.Spec.Version != 1 {
		t.Errorf("the rollback goes to %+v, want version 1", to)
	}
}

// TestNoRollbackToAnotherRun checks that one scheduled run never resumes from the checkpoint of another.
func TestNoRollbackToAnotherRun(t *testing.T) {
	a, _ := startAgent(t, "alone", func(c *config.Config) { c.Server.Enabled, c.Server.BootstrapExpect = true, 1 })
	for _, at := range []string{"2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"} {
		spec := api.JobSpec{Name: "j", Parallelism: 1, Zone: "nowhere"}
		decide(t, &registry.SubmitJob{Spec: withEnv(spec, api.ScheduledTimeEnv, at)}, a)
	}
	b := &backend{a}
	for _, version := range []uint64{0, 1} {
		_, err := b.Rollback(t.Context(), "j", api.RollbackRequest{Version: version, DryRun: true})
		if err == nil || !strings.Contains(err.Error(), "scheduled time") {
			t.Errorf("rollback to version %d: %v", version, err)
		}
	}
}

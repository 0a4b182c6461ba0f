package agent

import (
	"testing"
	"time"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/test/kit/scrape"
)

// TestFindingsAreExported gives the leader a job's findings, and expects one series for each kind and operator.
func TestFindingsAreExported(t *testing.T) {
	a, _ := startAgent(t, "alone", func(c *config.Config) { c.Server.Enabled, c.Server.BootstrapExpect = true, 1 })
	// The job's executor cannot read this file, and reports no statistics that would replace the findings below.
	spec := api.JobSpec{Name: "clicks", Parallelism: 1, Args: []string{t.TempDir()}, Submitted: time.Now().UnixMicro()}
	decide(t, &registry.SubmitJob{Spec: spec, Request: "1"}, a)
	v := await(t, a, "the job runs", func(v *registry.View) bool { return running(v, "clicks") })
	p := a.history.historyOf(v.Job("clicks"))
	a.history.mu.Lock()
	p.points = []api.JobPoint{{}}
	p.findings = []api.Finding{{Kind: "slow", Operator: "enrich", Text: "one"}, {Kind: "slow", Operator: "enrich", Text: "two"}, {Kind: "unsaved"}}
	a.history.mu.Unlock()
	for _, labels := range [][]string{{`kind="slow"`, `operator="enrich"`}, {`kind="unsaved"`}} {
		if got, err := scrape.Sum(a.node.HTTP, "weir_cluster_job_finding", append(labels, `job_name="clicks"`)...); err != nil || got != 1 {
			t.Errorf("%s: %v, %v", labels, got, err)
		}
	}
}

//go:build integration

package chaos

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// TestSQLOnCluster runs sqlScript on three agents, and kills an executor, the coordinator and an agent. The surviving
// executors fetch the plan from each new coordinator.
func TestSQLOnCluster(t *testing.T) {
	j, ctx := newSQLJob(t, 2), t.Context()
	c, err := localcluster.Start(ctx, localcluster.Options{Binary: j.weir, Dir: t.TempDir(), Workers: 3})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	weir := func(args ...string) error {
		_, err := c.Run(ctx, args...)
		return err
	}
	check := func(what, why string) {
		t.Helper()
		if why != "" {
			events, _ := c.Run(ctx, "job", "events", "orders")
			logs, _ := c.Run(ctx, "job", "logs", "orders")
			t.Fatalf("%s: %s\n%s\n%s", what, why, events, tail([]byte(logs), 6000))
		}
	}
	// hit applies a fault to the job's coordinator, or to another of its executors.
	hit := func(coordinator bool, fault func(api.AllocInfo) error) error {
		info, err := c.Client(token.Read).Job(ctx, "orders", client.Wait{})
		for _, a := range info.Allocs {
			if a.Status.State == api.AllocRunning && !a.Alloc.Stop && a.Alloc.Coordinator == coordinator {
				return fault(a)
			}
		}
		return errors.Join(err, fmt.Errorf("no such executor is running: %+v", info.Allocs))
	}
	killExecutor := func(a api.AllocInfo) error {
		p, err := os.FindProcess(a.Status.PID)
		if err != nil || c.Processes()[a.Status.PID] == "" {
			return errors.Join(err, fmt.Errorf("process %d does not belong to the cluster", a.Status.PID))
		}
		return p.Kill()
	}
	submit := []string{"sql", "--submit", filepath.Join(j.dir, "job.sql"), "--state", filepath.Join(j.dir, "state"), "--parallelism=3"}
	for _, step := range []struct {
		name string
		do   func() error
	}{
		{"submitting", func() error { return weir(submit...) }},
		{"killing an executor", func() error { return hit(false, killExecutor) }},
		{"killing the coordinator", func() error { return hit(true, killExecutor) }},
		{"rescaling", func() error { return weir("job", "rescale", "orders", "4") }},
		{"killing an agent", func() error { return hit(true, func(a api.AllocInfo) error { return c.Node(a.NodeName).Kill() }) }},
		{"submitting again", func() error { return weir(submit...) }},
	} {
		if err := step.do(); err != nil {
			check(step.name, err.Error())
		}
		j.feed() // Rows of this round show that the job has recovered.
		check("after "+step.name, j.await(nil, j.missing))
		check("after "+step.name, j.awaitProgress(nil))
	}
	check("at the end", j.await(nil, j.differences))
}

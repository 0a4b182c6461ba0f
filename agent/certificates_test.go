package agent

import (
	"bufio"
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/runtime/executor"
)

// TestRenew adds a CA to an agent's file, the guide's first step of a rotation. A running executor must receive it.
func TestRenew(t *testing.T) {
	files := trusted(t, t.TempDir(), certs.Server)
	old, err := os.ReadFile(files.CA)
	if err != nil {
		t.Fatal(err)
	}
	_, other, err := certs.NewAuthority("new", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	a, _ := startAgent(t, "alone", func(c *config.Config) {
		c.Server.Enabled, c.Server.BootstrapExpect = true, 1
		c.TLS.CA, c.TLS.Cert, c.TLS.Key = files.CA, files.Cert, files.Key
	})
	decide(t, &registry.SubmitJob{Spec: api.JobSpec{Name: "clicks", Parallelism: 1, Submitted: time.Now().UnixMicro()}, Request: "1"}, a)
	v := await(t, a, "the job runs", func(v *registry.View) bool { return running(v, "clicks") })
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	log, err := a.executors.Logs(ctx, v.AllocsOf("clicks")[0].Alloc.ID, executor.LogOptions{Follow: true})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	if err := os.WriteFile(files.CA, append(old, other.Cert...), 0o644); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if strings.HasSuffix(lines.Text(), "trusts 2") {
			return
		}
	}
	t.Error("the executor was not told")
}

//go:build integration

package upgrade

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/test/localcluster"
)

// rollSQL upgrades the server and then each worker while a SQL job of the release runs on several workers. The job must
// never span two releases, and its totals must stay exact. A job with today's syntax is submitted halfway.
func rollSQL(t *testing.T, release, now version) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	c, err := localcluster.Start(ctx, localcluster.Options{Binary: release.weir, Dir: t.TempDir(), Workers: 3, Slots: 2})
	if err != nil {
		t.Fatal(err)
	}
	r, w := &rolling{t: t, c: c}, workspace{t: t, weir: now.weir, dir: t.TempDir()}
	defer func() {
		if t.Failed() {
			r.tell()
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	target := func(name string) string {
		return fmt.Sprintf("CREATE TABLE %s (k bigint, n bigint, PRIMARY KEY (k) NOT ENFORCED) WITH (connector = 'iceberg', path = '%s');\n",
			name, w.path(name))
	}
	submit := func(cli version, name, statement string, parallelism int) {
		script := fmt.Sprintf("CREATE TABLE ev (k bigint) WITH (connector = 'file', path = '%s', format = 'json', "+
			"'source.monitor-interval' = '100 ms');\n", w.path("in")) + target(name) +
			fmt.Sprintf(statement, "INSERT INTO "+name+" SELECT k, count(*) FROM ev GROUP BY k")
		cmd := c.CLI(ctx, "sql", "--submit", "--state", w.path("state"), fmt.Sprint("--parallelism=", parallelism), "-e", script)
		cmd.Path = cli.weir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("submitting with %s: %v\n%s", cli.name, err, out)
		}
		r.jobs = append(r.jobs, &running{name: "insert-into-" + name})
	}
	rounds := 0
	feed := func() {
		rounds++
		w.write("next", "{\"k\":1}\n{\"k\":2}\n{\"k\":3}\n")
		w.must(os.MkdirAll(w.path("in"), 0o755))
		w.must(os.Rename(w.path("next"), w.path(fmt.Sprintf("in/%d.jsonl", rounds))))
	}
	check := func() {
		feed()
		want := fmt.Sprintf("k,n\n1,%d\n2,%[1]d\n3,%[1]d\n", rounds)
		for _, j := range r.jobs {
			name := strings.TrimPrefix(j.name, "insert-into-")
			r.await(ctx, j, func(i api.JobInfo) bool {
				if slices.ContainsFunc(i.Allocs, func(a api.AllocInfo) bool { return strings.Contains(a.Status.Exit, "rejected this executor") }) {
					t.Fatalf("job %s was placed on two releases: %+v", j.name, i.Allocs)
				}
				out, _ := w.command(w.weir, "sql", "-o", "csv", "-e", target(name)+"SELECT * FROM "+name+" ORDER BY k").Output()
				return string(out) == want
			})
		}
	}
	feed()
	submit(release, "old", "%s", 3)
	check()
	for i, n := range c.Nodes() {
		r.replace(ctx, n, now)
		if i == 1 {
			submit(now, "new", "EXECUTE STATEMENT SET BEGIN %s; END", 1)
		}
		check()
	}
}

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// rolesCluster is a cluster of real agents with tokens, where SQL may access dir, which contains the cluster's files.
type rolesCluster struct {
	*localcluster.Cluster
	t   *testing.T
	ctx context.Context
	dir string
}

func startRolesCluster(t *testing.T, o localcluster.Options, executorUser string) *rolesCluster {
	if testing.Short() {
		t.Skip("it starts a real cluster")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	c := &rolesCluster{t: t, ctx: ctx, dir: t.TempDir()}
	weir, err := exec.LookPath("weir") // this test, by that name
	c.must(err)
	o.Binary, o.Dir, o.Secure = weir, filepath.Join(c.dir, "cluster"), true
	if executorUser != "" { // who must be able to reach the program
		o.Binary = filepath.Join(c.dir, "weir")
		program, err := os.ReadFile(weir)
		c.must(errors.Join(err, os.WriteFile(o.Binary, program, 0o755), os.Chmod(c.dir, 0o755), os.Chmod(filepath.Dir(c.dir), 0o755)))
	}
	o.Configure = func(_ int, m map[string]any) {
		m["sql"] = map[string]any{"locations": []string{c.dir}}
		if executorUser != "" {
			m["executor_user"], m["data_dir"] = executorUser, filepath.Join(c.dir, "agent-data")
		}
	}
	c.Cluster, err = localcluster.Start(ctx, o)
	c.must(err)
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

func (c *rolesCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// plant writes a file below the directory that SQL may access, and returns its path.
func (c *rolesCluster) plant(name, content string, mode os.FileMode) string {
	c.t.Helper()
	c.must(os.WriteFile(filepath.Join(c.dir, name), []byte(content), mode))
	return filepath.Join(c.dir, name)
}

// ask sends one request, without retries: a POST if there is a body.
func (c *rolesCluster) ask(n *localcluster.Node, role token.Role, path string, body any) (status int, response string) {
	method, data := http.MethodGet, []byte(nil)
	if body != nil {
		method = http.MethodPost
		data, _ = json.Marshal(body)
	}
	r := httptest.NewRequestWithContext(c.ctx, method, path, strings.NewReader(string(data)))
	r.RequestURI = ""
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	n.Client(role).Proxy().ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

// wants sends a request to the first server and requires a text in the response.
func (c *rolesCluster) wants(want string, role token.Role, path string, body any) string {
	c.t.Helper()
	_, got := c.ask(c.Servers()[0], role, path, body)
	if !strings.Contains(got, want) {
		c.t.Errorf("%s %s %+v: want %q in %s", role, path, body, want, got)
	}
	return got
}

// until polls until done reports true.
func (c *rolesCluster) until(done func() (bool, string)) {
	c.t.Helper()
	for {
		ok, state := done()
		if ok {
			return
		}
		if retry.Sleep(c.ctx, 20*time.Millisecond) != nil {
			c.t.Fatalf("waited in vain: %s", state)
		}
	}
}

// run submits SQL as a job with the token submit and waits for a status.
func (c *rolesCluster) run(spec api.JobSpec, text string, status api.JobStatus) {
	c.t.Helper()
	spec.Args, spec.Parallelism = []string{"sql", text}, 1
	_, err := c.Client(token.Submit).Submit(c.ctx, spec, false)
	c.must(err)
	c.until(func() (bool, string) {
		_, got := c.ask(c.Servers()[0], token.Data, "/v1/jobs/"+spec.Name, nil)
		var j api.JobInfo
		return json.Unmarshal([]byte(got), &j) == nil && j.Status == status, got
	})
}

func selectFrom(path string) api.SQLRequest {
	return api.SQLRequest{Text: "SELECT * FROM '" + path + "'"}
}

func TestRoles(t *testing.T) {
	c := startRolesCluster(t, localcluster.Options{Servers: 3, ServerSlots: 2}, "")
	const blackhole = "CREATE TABLE out (n int) WITH (connector = 'blackhole'); INSERT INTO out "

	// SQL reads below its locations, but not elsewhere, and not the agent's files that are there.
	cards := c.plant("cards.csv", "card\nCARD-4111\n", 0o600)
	c.wants("CARD-4111", token.Submit, "/v1/sql", selectFrom(cards))
	elsewhere := filepath.Join(t.TempDir(), "elsewhere.csv")
	c.must(os.WriteFile(elsewhere, []byte("n\n1\n"), 0o600))
	c.wants("sql.locations", token.Submit, "/v1/sql", selectFrom(elsewhere))
	c.wants("sql.locations", token.Submit, "/v1/jobs", api.JobSpec{Name: "copy", Parallelism: 1, Args: []string{"sql", blackhole + "SELECT n FROM '" + elsewhere + "'"}})
	for _, path := range []string{filepath.Join(c.Dir(), "tokens.json"), filepath.Join(c.Dir(), "gossip.key"), c.Files("server1").Key,
		c.plant("cluster/secrets/planted.csv", "a\nb\n", 0o600), c.plant("cluster/server1/data/planted.csv", "a\nb\n", 0o600)} {
		c.wants("cannot access the agent's", token.Submit, "/v1/sql", selectFrom(path))
	}

	// A secret is masked, and only the listed tokens may use it.
	c.plant("cluster/secrets/RATE", "planted-secret", 0o600)
	const generated = "CREATE TABLE t (n int) WITH (connector = 'datagen', 'rows-per-second' = '${RATE}'); "
	query := api.SQLRequest{Text: generated + "SELECT * FROM t LIMIT 1"}
	if got := c.wants("***", token.Submit, "/v1/sql", query); strings.Contains(got, "planted-secret") {
		t.Error(got)
	}
	c.plant("cluster/secrets/RATE", "10", 0o600)
	c.plant("cluster/secrets/RATE.tokens", "submit\n", 0o600)
	c.wants(`"count":1`, token.Submit, "/v1/sql", query)
	c.wants("may not use the secret", token.Admin, "/v1/sql", query)
	c.run(api.JobSpec{Name: "ticks", Secrets: map[string]string{"RATE": "RATE"}}, generated+blackhole+"SELECT n FROM t", api.JobRunning)
	c.wants("may not use the secret", token.Admin, "/v1/jobs/ticks/restart", struct{}{})
	c.wants(`"version":1`, token.Read, "/v1/jobs/ticks", nil)
	c.wants(`"schedule":"leap"`, token.Submit, "/v1/schedules", api.ScheduleSpec{Cron: "0 0 29 2 *", Job: api.JobSpec{Name: "leap", Parallelism: 1,
		Secrets: map[string]string{"RATE": "RATE"}, Args: []string{"sql", generated + blackhole + "SELECT n FROM t"}}})
	c.wants("may not use the secret", token.Admin, "/v1/schedules/leap/run", api.RunRequest{})
	c.wants("not_found", token.Read, "/v1/jobs/leap", nil)

	// A failure quotes a record to the role data, and not to the role read.
	c.run(api.JobSpec{Name: "cards"}, blackhole+"SELECT card::int FROM '"+cards+"'", api.JobFailed)
	for _, path := range []string{"/v1/jobs", "/v1/jobs/cards", "/v1/jobs/cards/events"} {
		c.wants("CARD-4111", token.Data, path, nil)
		if got := c.wants("require the data role", token.Read, path, nil); strings.Contains(got, "CARD-4111") {
			t.Error(got)
		}
	}
	c.wants("forbidden", token.Read, "/v1/jobs/cards/logs", nil)

	// The audit log has statements and data access.
	c.ask(c.Servers()[0], token.Data, "/v1/jobs/ticks/state?state=totals&key=a", nil)
	for _, want := range []string{selectFrom(cards).Text, "SELECT card::int", `"what":"getState","about":"ticks","detail":"state totals","who":"data"`} {
		c.wants(want, token.Admin, "/v1/audit?limit=1000", nil)
	}

	// A restarted server answers 503, not 404, until it knows the job, and is not healthy before that.
	leader, err := c.Leader(c.ctx)
	c.must(err)
	n := c.Servers()[1]
	if n == leader {
		n = c.Servers()[2]
	}
	c.must(n.Kill())
	c.run(api.JobSpec{Name: "later"}, blackhole+"SELECT 1", api.JobFinished)
	// The longer a server is down, the longer the leader takes to resume replication, but not heartbeats.
	c.until(func() (bool, string) {
		_, got := c.ask(leader, token.Read, "/v1/members", nil)
		return strings.Contains(got, `"failed"`), got
	})
	c.must(n.Start(c.ctx))
	c.until(func() (bool, string) {
		health, _ := c.ask(n, token.Read, "/v1/health", nil)
		status, got := c.ask(n, token.Read, "/v1/jobs/later?stale", nil)
		if status != http.StatusOK && (health == http.StatusOK || status != http.StatusServiceUnavailable) {
			t.Fatalf("health %d, and then %d %s", health, status, got)
		}
		return health == http.StatusOK, got
	})

	// Without a quorum it cannot catch up at all.
	for _, s := range c.Servers() {
		c.must(s.Kill())
	}
	c.must(n.Start(c.ctx))
	c.until(func() (bool, string) {
		status, got := c.ask(n, token.Data, "/v1/jobs/ticks/state?key=a", nil)
		if status != http.StatusServiceUnavailable {
			t.Fatalf("%d %s", status, got)
		}
		return strings.Contains(got, "has not caught up"), got
	})
}

func TestExecutorUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can start a process as another user")
	}
	c := startRolesCluster(t, localcluster.Options{}, "54321:54321")
	c.wants("permission denied", token.Submit, "/v1/sql", selectFrom(c.plant("private.csv", "n\n1\n", 0o600)))
	out := filepath.Join(c.dir, "out")
	c.must(errors.Join(os.Mkdir(out, 0o700), os.Chown(out, 54321, 54321)))
	c.run(api.JobSpec{Name: "copy", State: out + "/state"}, fmt.Sprintf("CREATE TABLE out (n int) WITH (connector = 'file', path = '%s/rows', format = 'json'); "+
		"INSERT INTO out SELECT sum(n) FROM '%s'", out, c.plant("public.csv", "n\n41\n1\n", 0o644)), api.JobFinished)
	c.wants(`[["42"]]`, token.Submit, "/v1/sql", selectFrom(out+"/rows"))

	// An uploaded program runs, and cannot read the agent's key.
	program := c.plant("program", "#!/bin/sh\ncat "+c.Files("server1").Key+" >/dev/null 2>&1 || echo user $(id -u) has no key >&2\nexit 64\n", 0o755)
	got, err := c.CLI(c.ctx, "submit", program, "--job", "reads").CombinedOutput()
	if err == nil || !strings.Contains(string(got), "user 54321 has no key") {
		t.Errorf("%v: %s", err, got)
	}
}

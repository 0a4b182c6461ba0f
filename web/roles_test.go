package web_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/web"
	"github.com/weirflow/weir/web/token"
	"github.com/weirflow/weir/web/webtest"
)

const hidden = "[details require the data role]"

func (b *bench) submitted(t *testing.T) {
	t.Helper()
	if w := b.ask(token.Submit, "POST", "/v1/jobs", wordcount); w.Code != http.StatusOK {
		t.Fatalf("submit: %d %s", w.Code, w.Body)
	}
}

// TestReadSeesNoRecords plants a record wherever a job's program can put text.
func TestReadSeesNoRecords(t *testing.T) {
	const record = "CARD-4111"
	const failure, ended = `task book/1: operator "check \"it\"" (check): `, "executor wordcount.1 on host1-abc has ended: exit code 2: "
	events := []struct{ kind, public, private string }{
		{"submitted", "version 1", ""},
		{"status", "running", ""},
		{"status", "pending: wants 2 slots, 1 is free: host1", ""},
		{"placed", "1 executors placed, 0 told to stop; term 1", ""},
		{"executor", "executor wordcount.1 on host1-abc has ended: stopped by the scheduler: exit code 0", ""},
		{"status", "failed: " + failure, `it begins "{Note:` + record + `}"`},
		{"status", "failed: ", "needs 3 slots for " + record},
		{"status", "pending: " + ended, "panic: " + record + "; another is started"},
		{"placed", ended, record + ": exit code 1"},
		{"executor", "executor wordcount.1 on host1-abc has failed: killed by SIGSEGV: ", record},
		{"back", "version 2 could not start, and version 1 was restored: " + failure, record},
		{"savepoint", "no savepoint: ", record},
		{"task", "", "duplicate key " + record},
		{"kind-of-a-later-release", "", record},
	}
	b := newBench(t, nil)
	b.submitted(t)
	b.cluster.Update(func(s *webtest.State, _ uint64) {
		j := s.Jobs["wordcount"]
		j.Info.Status, j.Info.Reason, j.Info.Result = api.JobFailed, failure+record, record
		j.Info.Allocs = []api.AllocInfo{{Status: api.AllocStatus{State: api.AllocFailed, Exit: "exit code 2: " + record, Lines: []string{record}}}}
		j.Logs, j.Events = []api.LogLine{{Alloc: "wordcount.1", Stream: "stdout", Text: record}}, nil
		for i, e := range events {
			j.Events = append(j.Events, api.JobEvent{Seq: uint64(i + 1), Kind: e.kind, Message: e.public + e.private})
		}
		s.Schedules = map[string]api.ScheduleInfo{"wordcount": {Spec: api.ScheduleSpec{Job: j.Info.Spec}, Runs: []api.ScheduledRun{{Status: "failed", Reason: record}}}}
	})
	for _, path := range []string{"jobs", "jobs/wordcount", "jobs/wordcount/events", "jobs/wordcount/events/stream", "jobs/wordcount/logs",
		"schedules", "schedules/wordcount"} {
		want := http.StatusOK
		if strings.HasSuffix(path, "logs") {
			want = http.StatusForbidden
		}
		if w := b.ask(token.Read, "GET", "/v1/"+path, ""); w.Code != want || strings.Contains(w.Body.String(), record) {
			t.Errorf("read, %s: %d %s", path, w.Code, w.Body)
		}
		if w := b.ask(token.Submit, "GET", "/v1/"+path, ""); !strings.Contains(w.Body.String(), record) || strings.Contains(w.Body.String(), hidden) {
			t.Errorf("submit, %s: %d %s", path, w.Code, w.Body)
		}
	}
	var list api.JobEventList
	if err := json.Unmarshal(b.ask(token.Read, "GET", "/v1/jobs/wordcount/events", "").Body.Bytes(), &list); err != nil || len(list.Items) != len(events) {
		t.Fatalf("%v, %+v", err, list)
	}
	for i, e := range events {
		if e.private != "" {
			e.public += hidden
		}
		if got := list.Items[i].Message; got != e.public {
			t.Errorf("got  %s\nwant %s", got, e.public)
		}
	}

	b.Server = web.New(crashing{b.cluster}, b.options)
	if got := b.ask(token.Read, "GET", "/v1/jobs/wordcount/stats", "").Body.String(); !strings.Contains(got, "exit code 2: "+hidden) {
		t.Error(got)
	}
}

// crashing is a cluster whose executors end when they are asked for metrics.
type crashing struct{ *webtest.Cluster }

func (crashing) Stats(context.Context, string) (api.JobStats, error) {
	return api.JobStats{}, api.Errorf(api.CodeUnavailable, "the executor has ended: exit code 2: panic: CARD-4111")
}

func TestNotCaughtUp(t *testing.T) {
	var now, ever bool
	b := newBench(t, func(o *web.Options) { o.CaughtUp = func() (bool, bool) { return now, ever } })
	b.submitted(t)
	for _, c := range []struct {
		now, ever      bool
		known, unknown int
	}{
		{false, false, http.StatusServiceUnavailable, http.StatusServiceUnavailable},
		{false, true, http.StatusOK, http.StatusServiceUnavailable},
		{true, true, http.StatusOK, http.StatusNotFound},
	} {
		now, ever = c.now, c.ever
		for target, want := range map[string]int{"wordcount/states": c.known, "wordcount?stale": c.known,
			"other/states": c.unknown, "other/state?key=a": c.unknown, "other/state/scan": c.unknown, "other?stale": c.unknown} {
			w := b.ask(token.Submit, "GET", "/v1/jobs/"+target, "")
			if w.Code != want || want == http.StatusServiceUnavailable && !strings.Contains(w.Body.String(), `"retryable":true`) {
				t.Errorf("%+v: %s: %d %s", c, target, w.Code, w.Body)
			}
		}
	}
}

// sqlFunc runs SQL by calling itself.
type sqlFunc func()

func (f sqlFunc) RunSQL(_ context.Context, _ *api.SQLRequest, show func(*api.SQLView) error) error {
	f()
	return show(&api.SQLView{Done: true})
}

// entries returns the audit entries of a route.
func (b *bench) entries(t *testing.T, what string) (all []api.AuditEntry) {
	t.Helper()
	for line := range strings.Lines(b.audit.String()) {
		var e struct {
			Time string `json:"time"`
			api.AuditEntry
		}
		if err := json.Unmarshal([]byte(line), &e); err != nil || len(line) > 64<<10 {
			t.Fatalf("%v: a line of %d bytes: %.200s", err, len(line), line)
		}
		if e.What == what {
			all = append(all, e.AuditEntry)
		}
	}
	return all
}

func TestAuditStatements(t *testing.T) {
	text := "/* " + strings.Repeat("\x01ü", 20_000) + " */ SELECT * FROM '/data/salaries.csv'"
	var b *bench
	written := ""
	b = newBench(t, func(o *web.Options) {
		o.MaxBody = 1 << 20
		o.SQL = sqlFunc(func() {
			for _, e := range b.entries(t, "runSQL") {
				written += e.Detail
			}
		})
	})
	body, _ := json.Marshal(api.SQLRequest{Text: text})
	b.ask(token.Submit, "POST", "/v1/sql", string(body))
	if all := b.entries(t, "runSQL"); written != text || all[0].Result != "started" || all[len(all)-1].Result != "ok" {
		t.Errorf("%d of %d bytes were logged before the statement ran", len(written), len(text))
	}
	b.ask(token.Submit, "POST", "/v1/jobs", `{"name":"copy","parallelism":1,"args":["sql","INSERT INTO a SELECT 1"]}`)
	if all := b.entries(t, "submitJob"); len(all) != 2 || all[0].Detail != "INSERT INTO a SELECT 1" || all[0].About != "copy" {
		t.Errorf("%+v", all)
	}
}

func TestAuditDataAccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, nil)
		b.submitted(t)
		for what, path := range map[string]string{"sampleRecords": "sample?edge=e1", "readLogs": "logs", "profileJob": "profile?kind=heap",
			"getFlame": "flame?operator=count", "scanState": "state/scan?state=totals"} {
			b.ask(token.Admin, "GET", "/v1/jobs/wordcount/"+path, "")
			if all := b.entries(t, what); len(all) != 1 || all[0].Who != "the-admin" || all[0].About != "wordcount" {
				t.Errorf("%s: %+v", what, all)
			}
		}
		for range 5 {
			b.ask(token.Submit, "GET", "/v1/jobs/wordcount/state?state=totals&key=CARD-4111", "")
		}
		b.ask(token.Read, "GET", "/v1/jobs/wordcount", "")
		if all := b.entries(t, "getState"); len(all) != 1 || all[0].Detail != "state totals" {
			t.Errorf("at once: %+v", all)
		}
		time.Sleep(time.Minute) // of the bubble's clock
		synctest.Wait()
		if all := b.entries(t, "getState"); len(all) != 2 || all[1].Detail != "state totals, repeated requests: 4" {
			t.Errorf("after a minute: %+v", all)
		}
		if strings.Contains(b.audit.String(), "CARD-4111") || len(b.entries(t, "getJob")) > 0 {
			t.Errorf("the log has a key, or a request that reads no data:\n%s", b.audit)
		}
	})
}

// TestLogInElsewhere logs a browser in at a follower and through a proxy, whose ports differ from the leader's.
func TestLogInElsewhere(t *testing.T) {
	b := newBench(t, nil)
	b.submitted(t)
	leader := httptest.NewServer(b)
	defer leader.Close()
	follows := webtest.New()
	follows.Update(func(s *webtest.State, _ uint64) { s.Self = api.LeaderInfo{ID: "n2", HTTP: leader.URL} })
	o := b.options
	o.Forward, o.Audit = leader.Client().Transport, o.Log
	follower := web.New(follows, o)

	// send is a request of a page at origin, which reaches a server under the name host.
	send := func(to http.Handler, origin, host, target, body string, cookies []*http.Cookie) *httptest.ResponseRecorder {
		method, path, _ := strings.Cut(target, " ")
		r := httptest.NewRequest(method, "http://"+host+path, strings.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Origin", origin)
		if u, _ := url.Parse(origin); u.Host == "weir.example" {
			r.Header.Set("X-Forwarded-Host", u.Host)
			r.Header.Set("X-Forwarded-Proto", u.Scheme)
		}
		r.AddCookie(&http.Cookie{Name: "weir-1", Value: "weir_of-another-cluster"})
		for _, c := range cookies {
			r.AddCookie(c)
		}
		w := httptest.NewRecorder()
		to.ServeHTTP(w, r)
		return w
	}
	login := `{"token":"` + b.tokens[token.Submit] + `"}`
	const direct, proxy = "http://127.0.0.1:2", "https://weir.example"
	cookies := send(follower, direct, "127.0.0.1:2", "POST /v1/login", login, nil).Result().Cookies()
	for target, body := range map[string]string{"GET /v1/jobs": "", "POST /v1/jobs": wordcount} {
		if w := send(follower, direct, "127.0.0.1:2", target, body, cookies); w.Code != http.StatusOK {
			t.Errorf("at a follower, %s: %d %s", target, w.Code, w.Body)
		}
	}
	if w := send(follower, "http://other.example", "127.0.0.1:2", "POST /v1/jobs", wordcount, cookies); w.Code != http.StatusForbidden {
		t.Errorf("from another site: %d %s", w.Code, w.Body)
	}

	cookies = send(follower, proxy, "127.0.0.1:2", "POST /v1/login", login, nil).Result().Cookies()
	if len(cookies) != 1 || !cookies[0].Secure {
		t.Fatalf("through a proxy: %v", cookies)
	}
	if w := send(b, proxy, "127.0.0.1:3", "POST /v1/jobs", wordcount, cookies); w.Code != http.StatusOK {
		t.Errorf("through a proxy, at another server: %d %s", w.Code, w.Body)
	}
	deleted := send(b, proxy, "127.0.0.1:3", "POST /v1/logout", "", cookies).Result().Cookies()
	if len(deleted) != 2 || deleted[1].Name != cookies[0].Name || deleted[1].MaxAge >= 0 {
		t.Errorf("logging out at another server deletes %v", deleted)
	}
}

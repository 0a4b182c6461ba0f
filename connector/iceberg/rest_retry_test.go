package iceberg

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
)

func TestCommitRetries(t *testing.T) {
	c := newFakeCatalog(t, t.TempDir())
	catalog := REST(c.URL, Warehouse("w"))
	j := &sinktest.Job[ride]{Name: "job"}
	defer j.Stop()
	no(t, j.Start(t.Context(), Sink[ride]("a.b.rides", catalog, sinkOption(func(w *writing) { w.testing.backoff = 100 * time.Microsecond }))))
	var log bytes.Buffer
	j.Committer.(*committer).log = slog.New(slog.NewTextHandler(&log, nil))
	// reject answers the first n requests of a method with a status, and returns the times of all of them.
	reject := func(method string, status, n int, retryAfter string) func() []time.Time {
		var times []time.Time
		c.mu.Lock()
		defer c.mu.Unlock()
		c.retryAfter, c.refuse = retryAfter, func(r *http.Request) int {
			if r.Method != method {
				return 0
			}
			if times = append(times, time.Now()); len(times) > n {
				return 0
			}
			return status
		}
		return func() []time.Time {
			c.mu.Lock()
			defer c.mu.Unlock()
			return times
		}
	}
	attempts := reject(http.MethodPost, http.StatusConflict, 1000, "")
	no(t, j.Write(rideOf(0)))
	if _, err := j.End(t.Context()); err == nil || !flow.FailureOf(err).Retryable || len(attempts()) != lake.MaxAttempts {
		t.Errorf("after %d attempts the commit returns %v", len(attempts()), err)
	}
	if n := strings.Count(log.String(), "retrying"); n != lake.MaxAttempts-1 {
		t.Errorf("%d retries are logged:\n%s", n, &log)
	}
	for _, method := range []string{http.MethodPost, http.MethodGet} {
		log.Reset()
		attempts = reject(method, http.StatusTooManyRequests, 1, "1")
		no(t, j.Committer.Commit(t.Context(), j.Epoch, j.Prepared))
		if at := attempts(); len(at) != 2 || at[1].Sub(at[0]) < time.Second || !strings.Contains(log.String(), "429") {
			t.Errorf("%s with Retry-After: 1 is sent at %v, with the log:\n%s", method, at, &log)
		}
	}
	if got, err := read(t, Source[ride]("a.b.rides", catalog)); err != nil || len(got) != 1 {
		t.Errorf("the table has %v: %v", numbers(got), err)
	}
}

func TestURIOverride(t *testing.T) {
	c := newFakeCatalog(t, t.TempDir())
	entry := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/config" {
			t.Errorf("%s is sent to the catalog's first URL", r.URL)
		}
		if _, err := w.Write([]byte(`{"defaults":{},"overrides":{"prefix":"main/w","uri":"` + c.URL + `/"}}`)); err != nil {
			t.Error(err)
		}
	})
	first := httptest.NewServer(entry)
	defer first.Close()
	j := &sinktest.Job[ride]{Name: "job"}
	defer j.Stop()
	no(t, j.Start(t.Context(), Sink[ride]("a.b.rides", REST(first.URL))))
	write(t, j, 0, 2, 1)
	if got, err := read(t, Source[ride]("a.b.rides", REST(first.URL))); err != nil || len(got) != 2 {
		t.Errorf("the table has %v: %v", numbers(got), err)
	}
	secure := httptest.NewTLSServer(entry)
	defer secure.Close()
	_, err := read(t, Source[ride]("a.b.rides", REST(secure.URL, func(r *rest) { r.client.HTTP = secure.Client() })))
	wantStop(t, err, "does not use HTTPS")
}

// TestLocationSchemes checks that a table's files are opened with the right store, and are recorded with the scheme of
// the table's location.
func TestLocationSchemes(t *testing.T) {
	for scheme, warehouse := range map[string]string{"azblob": "abfss://lake@account.dfs.core.windows.net/azure", "s3": "s3a://lake/hadoop"} {
		c, _ := vending(t, scheme, warehouse)
		catalog := REST(c.URL, Warehouse("w"))
		j := &sinktest.Job[flow.Change[ride]]{Name: "job"}
		no(t, j.Start(t.Context(), ChangeSink[ride]("a.b.rides", catalog, Key("n"), MergeFiles(3), ExpireAfter(time.Nanosecond))))
		for i := range 5 {
			no(t, j.Write(flow.Change[ride]{Row: rideOf(i % 3)}))
			_, err := j.End(t.Context())
			no(t, err)
		}
		lt := j.Committer.(*committer).t
		list, err := lt.manifests(t.Context(), lt.current())
		no(t, err)
		paths := []string{lt.current().ManifestList}
		for i := range list {
			paths = append(paths, list[i].Path)
			no(t, lt.entries(t.Context(), &list[i], func(e *entry) error {
				paths = append(paths, e.File.Path)
				return nil
			}))
		}
		j.Stop()
		if len(paths) < 5 || slices.ContainsFunc(paths, func(p string) bool { return !strings.HasPrefix(p, warehouse+"/rides/") }) {
			t.Errorf("the metadata has the paths %q", paths)
		}
		if got, err := read(t, Source[ride]("a.b.rides", catalog)); err != nil || !slices.Equal(numbers(got), upTo(3)) {
			t.Errorf("%s has %v: %v", warehouse, numbers(got), err)
		}
	}
}

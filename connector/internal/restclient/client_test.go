package restclient

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
)

func TestParseRetryAfter(t *testing.T) {
	for header, want := range map[string]time.Duration{"": 0, "5": 5 * time.Second, "-1": 0, "soon": 0, "86400": maxRetryAfter,
		"Wed, 06 May 2026 00:00:30 GMT": 30 * time.Second, "Tue, 05 May 2026 00:00:00 GMT": 0} {
		if got := parseRetryAfter(header, time.Date(2026, 5, 6, 0, 0, 0, 0, time.UTC)); got != want {
			t.Errorf("%q: got %v, want %v", header, got, want)
		}
	}
}

func TestErrors(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("%s was redirected", r.URL) }))
	defer other.Close()
	for _, c := range []struct {
		status              int
		header, value, body string
		kind                error
		says                string
	}{
		{404, "", "", `{"error":{"type":"NoSuchTableException","message":"no table"}}`, ErrRefused, "404, NoSuchTableException no table"},
		{403, "", "", `{"error_code":"PERMISSION_DENIED","message":"not with my-token or my-key"}`, ErrRefused, "DENIED not with *** or ***"},
		{400, "X-Amzn-Errortype", "ThrottlingException:http://x", `{"Message":"Rate exceeded"}`, store.ErrTemporary, "Rate exceeded"},
		{502, "", "", "<html>", store.ErrTemporary, "Bad Gateway"},
		{307, "Location", other.URL + "/x", "", ErrRefused, "redirected to " + other.URL},
		{400, "", "", `{"message":"` + strings.Repeat("é", 5000) + `"}`, ErrRefused, "é…"},
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if c.header != "" {
				w.Header().Set(c.header, c.value)
			}
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		}))
		client := New(s.URL)
		client.Token = "my-token"
		client.Header.Set("X-Api-Key", "my-key")
		if err := client.Do(t.Context(), http.MethodGet, s.URL, nil, nil); !errors.Is(err, c.kind) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("got %v, want %q", err, c.says)
		}
		s.Close()
	}
}

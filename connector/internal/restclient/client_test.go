package restclient

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/table"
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
		{408, "", "", "", store.ErrTemporary, "Request Timeout"},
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

// TestLogins checks the form of each login, and that only clients with the same options share its token.
func TestLogins(t *testing.T) {
	var logins, generation atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && r.ParseForm() == nil {
			logins.Add(1)
			r.Form.Del("grant_type")
			fmt.Fprintf(w, `{"access_token":"%d %s"}`, generation.Load(), r.Form.Encode())
		} else if form, ok := strings.CutPrefix(r.Header.Get("Authorization"), fmt.Sprintf("Bearer %d ", generation.Load())); ok {
			fmt.Fprintf(w, "%q", form)
		} else {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer s.Close()
	cases := map[string]map[string]string{
		"client_id=me&client_secret=a%3Ab":      {"credential": "me:a:b"},
		"client_secret=a":                       {"credential": "a"},
		"client_secret=b":                       {"credential": ":b"},
		"client_secret=a&scope=all":             {"credential": "a", "scope": "all"},
		"audience=x&client_secret=a&resource=y": {"credential": "a", "audience": "x", "resource": "y"},
	}
	for range 2 {
		generation.Add(1) // This revokes all tokens.
		var clients sync.WaitGroup
		for want, options := range cases {
			for range 8 {
				clients.Go(func() {
					var got string
					c := New(s.URL)
					err := errors.Join(c.Configure(connector.Define("t", table.Schema{}, options), s.URL, ""), c.Do(t.Context(), http.MethodGet, s.URL, nil, &got))
					if err != nil || got != want {
						t.Errorf("the token is that of %q (%v), want %q", got, err, want)
					}
				})
			}
		}
		clients.Wait()
		if n := int(logins.Swap(0)); n != len(cases) {
			t.Errorf("%d credentials took %d logins", len(cases), n)
		}
	}
}

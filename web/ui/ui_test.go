package ui_test

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/weirflow/weir/web/ui"
)

func get(h http.Handler, target string, set ...func(*http.Request)) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, target, nil)
	for _, f := range set {
		f(r)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

func TestHandler(t *testing.T) {
	h := ui.Handler()
	page := get(h, "/ui/jobs/a%20job")
	if page.Code != http.StatusOK || !strings.HasPrefix(page.Header().Get("Content-Type"), "text/html") || page.Header().Get("Cache-Control") != "no-cache" {
		t.Fatalf("a place within the page: %d %v", page.Code, page.Header())
	}
	if p := page.Header().Get("Content-Security-Policy"); !strings.Contains(p, "default-src 'none'") || strings.Contains(p, "unsafe") {
		t.Errorf("policy %q", p)
	}
	whole := page.Body.String()
	assets := regexp.MustCompile(`"(/ui/assets/[^"]+)"`).FindAllStringSubmatch(whole, -1)
	if len(assets) < 2 || strings.Contains(whole, "<script>") || strings.Contains(whole, "http") {
		t.Fatalf("the page has scripts of its own, or things of other hosts:\n%s", whole)
	}
	sent := 0
	for _, a := range assets {
		w := get(h, a[1], func(r *http.Request) { r.Header.Set("Accept-Encoding", "gzip, br") })
		sent += w.Body.Len()
		if w.Code != http.StatusOK || !strings.Contains(w.Header().Get("Cache-Control"), "immutable") {
			t.Fatalf("%s: %d %v", a[1], w.Code, w.Header())
		}
		if w.Header().Get("Content-Encoding") != "gzip" {
			continue
		}
		r, err := gzip.NewReader(w.Body)
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(r)
		if err != nil || string(data) != get(h, a[1]).Body.String() {
			t.Fatalf("%s: compressed it is another: %v", a[1], err)
		}
	}
	if sent > 300_000 {
		t.Errorf("the page has %d bytes", sent)
	}
	if w := get(h, "/ui/assets/none.js"); w.Code != http.StatusNotFound {
		t.Errorf("a file that is not there: %d", w.Code)
	}
}

func TestGate(t *testing.T) {
	const host = "127.0.0.1:9999"
	g := ui.NewGate(host, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "the cluster") }))
	link, err := url.Parse(g.Link())
	if err != nil || link.Host != host {
		t.Fatal(link, err)
	}
	ask := func(target string, set ...func(*http.Request)) *httptest.ResponseRecorder {
		return get(g, target, append([]func(*http.Request){func(r *http.Request) { r.Host = host }}, set...)...)
	}
	if w := ask("/v1/jobs"); w.Code != http.StatusUnauthorized || !strings.Contains(w.Body.String(), "weir ui") {
		t.Fatalf("without the link: %d %s", w.Code, w.Body)
	}
	if w := ask("/schema-registry/subjects"); w.Code != http.StatusUnauthorized {
		t.Fatalf("the schema registry without the link: %d %s", w.Code, w.Body)
	}
	if w := ask("/ui/enter?code=x"); w.Code != http.StatusForbidden {
		t.Fatalf("a wrong code: %d", w.Code)
	}
	w := ask(link.RequestURI())
	cookies := w.Result().Cookies()
	if w.Code != http.StatusSeeOther || len(cookies) != 1 || !cookies[0].HttpOnly || cookies[0].SameSite != http.SameSiteStrictMode {
		t.Fatalf("the link: %d %v", w.Code, cookies)
	}
	if w := ask(link.RequestURI()); w.Code != http.StatusForbidden {
		t.Errorf("the link a second time: %d", w.Code)
	}
	known := func(r *http.Request) { r.AddCookie(cookies[0]) }
	if w := ask("/v1/jobs", known); w.Body.String() != "the cluster" {
		t.Errorf("with the cookie: %d %s", w.Code, w.Body)
	}
	if w := ask("/v1/jobs", known, func(r *http.Request) { r.Host = "weir.example:9999" }); w.Code != http.StatusMisdirectedRequest {
		t.Errorf("by another name: %d", w.Code)
	}
	foreign := func(r *http.Request) {
		r.Method = http.MethodPost
		r.Header.Set("Sec-Fetch-Site", "cross-site")
	}
	if w := ask("/v1/jobs/a/cancel", known, foreign); w.Code != http.StatusForbidden {
		t.Errorf("a post of another site: %d", w.Code)
	}
}

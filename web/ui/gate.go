package ui

import (
	"crypto/rand"
	"crypto/subtle"
	"net/http"
	"strings"
	"sync"

	"github.com/weirflow/weir/api/streams"
)

// Gate lets the browser of one user in to a cluster, on an address that everybody on the host can reach: by
// a link that works once. The page comes from here; what it asks for is asked by someone whom the
// cluster knows.
type Gate struct {
	host    string // what a request must be for: other names may have been pointed here
	page    http.Handler
	cluster http.Handler
	sites   *http.CrossOriginProtection
	session string

	mu   sync.Mutex
	code string // of the link; empty when it has been used
}

const (
	enter  = "/ui/enter"
	prefix = "weir-ui-"
)

// NewGate makes one for requests to host, which is an address and a port.
func NewGate(host string, cluster http.Handler) *Gate {
	return &Gate{host: host, page: Handler(), cluster: cluster, sites: http.NewCrossOriginProtection(), session: rand.Text(), code: rand.Text()}
}

// Link is what lets in whoever opens it first.
func (g *Gate) Link() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return "http://" + g.host + enter + "?code=" + g.code
}

// ServeHTTP answers the page's requests.
func (g *Gate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	switch {
	case r.Host != g.host:
		http.Error(w, "This server accepts requests only for "+g.host+".", http.StatusMisdirectedRequest)
	case g.sites.Check(r) != nil:
		http.Error(w, "Cross-site requests are not allowed.", http.StatusForbidden)
	case r.URL.Path == enter:
		g.enter(w, r)
	case strings.HasPrefix(r.URL.Path, Root):
		g.page.ServeHTTP(w, r)
	case !strings.HasPrefix(r.URL.Path, "/v1/") && !strings.HasPrefix(r.URL.Path, streams.SchemaRegistryPath+"/"):
		http.Redirect(w, r, Root, http.StatusSeeOther)
	case !g.known(r):
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusUnauthorized)
		_, _ = w.Write([]byte(`{"error":{"code":"unauthenticated","message":"this browser is not logged in","hint":"weir ui prints a link that works once","retryable":false}}` + "\n"))
	default:
		g.cluster.ServeHTTP(w, r)
	}
}

// enter takes the code of the link for a cookie.
func (g *Gate) enter(w http.ResponseWriter, r *http.Request) {
	g.mu.Lock()
	ok := g.code != "" && subtle.ConstantTimeCompare([]byte(r.URL.Query().Get("code")), []byte(g.code)) == 1
	if ok {
		g.code = ""
	}
	g.mu.Unlock()
	if !ok && !g.known(r) {
		http.Error(w, "This link has been used or is invalid: run weir ui again for a new one.", http.StatusForbidden)
		return
	}
	http.SetCookie(w, &http.Cookie{Name: g.cookie(), Value: g.session, Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode})
	w.Header().Set("Referrer-Policy", "no-referrer")
	http.Redirect(w, r, Root, http.StatusSeeOther)
}

// cookie has the port in it: browsers know cookies by host alone.
func (g *Gate) cookie() string { return prefix + g.host[strings.LastIndexByte(g.host, ':')+1:] }

func (g *Gate) known(r *http.Request) bool {
	c, err := r.Cookie(g.cookie())
	return err == nil && subtle.ConstantTimeCompare([]byte(c.Value), []byte(g.session)) == 1
}

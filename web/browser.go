package web

import (
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/web/ui"
)

// What browsers get: the page, and a cookie in place of the header that programs send.

// serveBrowser answers requests for the page. It holds nothing of the cluster: what it shows, it asks for.
func (s *Server) serveBrowser(w http.ResponseWriter, r *http.Request) bool {
	if s.page == nil || r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	switch {
	case r.URL.Path == "/" || r.URL.Path+"/" == ui.Root:
		http.Redirect(w, r, ui.Root, http.StatusSeeOther)
	case !strings.HasPrefix(r.URL.Path, ui.Root):
		return false
	case !s.running.take():
		writeError(w, api.Errorf(api.CodeUnavailable, "too many concurrent requests").WithHint("try again in a moment"))
	default:
		defer s.running.free()
		s.page.ServeHTTP(w, r)
	}
	return true
}

// asSent returns the request with the host that the browser addressed, which a reverse proxy may have replaced. A
// page of another site cannot forge X-Forwarded-Host: that header requires a CORS preflight, which no route grants.
func (c *call) asSent() *http.Request {
	host, _, _ := strings.Cut(c.r.Header.Get("X-Forwarded-Host"), ",")
	if host == "" {
		return c.r
	}
	r := *c.r
	r.Host = strings.TrimSpace(host)
	return &r
}

// token returns the request's token: from the Authorization header, or from the cookie of a browser that has logged
// in. Browsers send the cookie only with requests from the same site.
func (c *call) token() string {
	if text, given := strings.CutPrefix(c.r.Header.Get("Authorization"), "Bearer "); given {
		return text
	}
	if _, password, given := c.r.BasicAuth(); given && c.route.registry {
		return password
	}
	if others := c.otherLogins(); len(others) > 0 && !c.hasLogin() {
		return others[0].Value
	}
	if cookie, err := c.r.Cookie(cookieName(c.r.Host)); err == nil {
		return cookie.Value
	}
	return ""
}

// hasLogin reports whether the cookie named after this server's port holds a valid token.
func (c *call) hasLogin() bool {
	cookie, err := c.r.Cookie(cookieName(c.r.Host))
	if err != nil {
		return false
	}
	_, ok := c.server.opts.Tokens.Identify(cookie.Value)
	return ok
}

// maxLogins bounds the cookies of one request that are tried as tokens.
const maxLogins = 16

// otherLogins returns the cookies that other servers of this cluster have set under the same host name, as they do
// behind a load balancer. The cookies of other clusters hold tokens that are not valid here.
func (c *call) otherLogins() []*http.Cookie {
	if c.server.opts.Tokens == nil {
		return nil
	}
	all := slices.DeleteFunc(c.r.Cookies(), func(cookie *http.Cookie) bool {
		return cookie.Name == cookieName(c.r.Host) || cookie.Name != "weir" && !strings.HasPrefix(cookie.Name, "weir-")
	})
	return slices.DeleteFunc(all[:min(len(all), maxLogins)], func(cookie *http.Cookie) bool {
		_, ok := c.server.opts.Tokens.Identify(cookie.Value)
		return !ok
	})
}

// cookieName includes the port: browsers scope cookies by host only, and one host may serve several clusters.
func cookieName(host string) string {
	_, port, err := net.SplitHostPort(host)
	if err != nil {
		return "weir"
	}
	return "weir-" + port
}

// setCookie sets this server's cookie and deletes the cluster's other logins, so that a browser has only one.
func (c *call) setCookie(value string, age int) {
	set := func(name, value string, age int) {
		http.SetCookie(c.w, &http.Cookie{Name: name, Value: value, Path: "/", MaxAge: age, HttpOnly: true,
			Secure: c.r.TLS != nil || c.r.Header.Get("X-Forwarded-Proto") == "https", SameSite: http.SameSiteStrictMode})
	}
	set(cookieName(c.r.Host), value, age)
	for _, other := range c.otherLogins() {
		set(other.Name, "", -1)
	}
}

func (s *Server) logIn(c *call) (any, error) {
	var l api.Login
	if err := c.body(&l); err != nil {
		return nil, err
	}
	if s.opts.Tokens != nil {
		if err := c.identify(l.Token); err != nil {
			return nil, err
		}
		c.setCookie(l.Token, 0) // until the browser is closed
	}
	return s.caller(c)
}

func (s *Server) logOut(c *call) (any, error) {
	c.setCookie("", -1)
	return api.Caller{Version: s.backend.Health().Version}, nil
}

func (s *Server) caller(c *call) (any, error) {
	return api.Caller{Name: c.who.Name, Role: string(c.who.Role), Version: s.backend.Health().Version, Database: s.opts.Database != nil}, nil
}

package web

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/web/token"
)

// admit finds out who asks, and refuses who may not.
func (c *call) admit() error {
	s := c.server
	now := s.opts.Now()
	if err := s.sites.Check(c.asSent()); err != nil {
		return api.Errorf(api.CodeForbidden, "cross-site requests are not allowed")
	}
	address := c.address()
	if s.opts.Tokens == nil {
		// A page that a name was rebound for would come with that name.
		host := c.r.Host
		if h, _, err := net.SplitHostPort(host); err == nil {
			host = h
		}
		if c.r.TLS == nil && !loopback(strings.Trim(host, "[]")) {
			return api.Errorf(api.CodeForbidden, "a server without tokens accepts only loopback host names, but the request was for %q", c.r.Host)
		}
		c.who = token.Entry{Role: token.Admin}
	}
	if c.route.role == "" {
		if !s.known.take("@"+address, now) { // no name of a token begins so
			return tooMany()
		}
		return nil
	}
	if s.opts.Tokens != nil {
		if err := c.identify(c.token()); err != nil {
			return err
		}
	}
	// If only the leader knows the answer, it also applies the rate limit. The handler of a stream checks the grant again.
	granted, known := c.may(c.route.grant, c.about)
	switch {
	case c.route.unmetered && (granted || !known || c.route.grant == ""):
	case c.route.lookup:
		if err := c.spend(1); err != nil {
			return err
		}
	case !s.known.take(c.meter(), now):
		return tooMany()
	}
	if granted || !known {
		return nil
	}
	if c.route.grant != "" {
		return c.requireGrant(c.route.role, c.route.grant, c.about)
	}
	if !c.who.Role.Allows(c.route.role) {
		return api.Errorf(api.CodeForbidden, "the token %q has the role %s, but this request requires %s", c.who.Name, c.who.Role, c.route.role)
	}
	return nil
}

// StoredGrants is implemented by [Streams] that store permissions, which add to those of the token file.
type StoredGrants interface {
	Allows(token, action, name string) bool
}

// may reports whether the caller has a permission. Only an agent that has the streams open knows that a token lacks one.
func (c *call) may(action, name string) (granted, known bool) {
	if action == "" {
		return false, true
	}
	inFile := c.who.May(action, name)
	if broker := c.server.opts.Broker; !inFile && broker != nil && c.route.every {
		return broker.Allows(c.who.Name, action, name)
	}
	if inFile || c.server.opts.Streams == nil {
		return inFile, true
	}
	storage, err := c.server.opts.Streams()
	grants, ok := storage.(StoredGrants)
	return err == nil && ok && grants.Allows(c.who.Name, action, name), err == nil
}

// requireGrant checks an action on a stream or consumer group. The role, which allows it on all names, is for the message.
func (c *call) requireGrant(role token.Role, action, name string) error {
	if granted, known := c.may(action, name); granted {
		return nil
	} else if !known {
		return noLeader()
	}
	return api.Errorf(api.CodeForbidden, "the token %q has the role %s, but this request requires %s or the grant %.300q", c.who.Name, c.who.Role, role, action+":"+name)
}

// meter is by what a caller's requests are counted.
func (c *call) meter() string {
	if c.who.Name != "" {
		return c.who.Name
	}
	return "@" + c.address()
}

// identify finds whose token it is.
func (c *call) identify(text string) error {
	s := c.server
	who, ok := s.opts.Tokens.Identify(text)
	switch {
	case ok:
		c.who = who
		return nil
	case !s.strange.take(c.address(), s.opts.Now()):
		return tooMany() // who guesses is slowed down; who has a token is let in from there, too
	case text == "":
		return api.Errorf(api.CodeUnauthenticated, "this request requires a token").
			WithHint("send Authorization: Bearer weir_...; on the command line, configure it with weir context set --token-file")
	case who.Name != "":
		return api.Errorf(api.CodeUnauthenticated, "the token %q expired at %s", who.Name, who.Ends.Format(time.RFC3339)).WithHint("create a new one with weir token create")
	}
	return api.Errorf(api.CodeUnauthenticated, "unknown token").WithHint("run weir token list on a server to list the valid tokens")
}

func tooMany() *api.Error {
	return api.Errorf(api.CodeTooMany, "too many requests").WithHint("wait a second")
}

// forwardedHeader is on requests that another server sends on: whom it is for. They are not
// sent on once more.
const forwardedHeader = "Weir-Forwarded-For"

// forward sends a request for the leader to it. It reports whether the request is answered by
// that.
func (c *call) forward() (bool, error) {
	if c.route.local {
		return false, nil
	}
	if stale, err := c.flag("stale"); stale || err != nil {
		return false, err
	}
	return c.forwardToLeader()
}

func (c *call) forwardToLeader() (bool, error) {
	l, ok := c.server.backend.Leader()
	switch {
	case ok && l.Self:
		return false, nil
	case !ok, c.r.Header.Get(forwardedHeader) != "":
		return false, noLeader()
	}
	to, err := url.Parse(l.HTTP)
	if err != nil || to.Host == "" {
		return false, noLeader()
	}
	c.forwarded = l.HTTP
	if c.server.opts.Forward == nil {
		c.w.Header().Set("Location", to.Scheme+"://"+to.Host+c.r.URL.RequestURI())
		c.w.WriteHeader(http.StatusTemporaryRedirect)
		return true, nil
	}
	ctx, cancel := context.WithCancelCause(c.ctx)
	defer cancel(nil)
	answered := func() {}
	if c.route.local || !c.route.changes() { // a former leader may still complete other changes, such as a savepoint
		answered = c.server.watchLeader(l.ID, cancel)
		defer answered()
	}
	proxy := &httputil.ReverseProxy{
		Transport:     c.server.opts.Forward,
		FlushInterval: -1,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host, p.Out.Host = to.Scheme, to.Host, to.Host
			p.Out.Header.Set(forwardedHeader, c.from())
			// A browser's cookie and origin name this server, which has already checked both.
			p.Out.Header.Del("Cookie")
			p.Out.Header.Del("Origin")
			if text := c.token(); text != "" {
				p.Out.Header.Set("Authorization", "Bearer "+text)
			}
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) {
			// It may have got there, so only reads can be tried again.
			e := api.Errorf(api.CodeUnavailable, "the leader at %s does not respond: %v", l.HTTP, err).WithHint("try again in a moment")
			e.Retryable = !c.route.changes()
			if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
				// Nothing was sent, and an election is likely. With this code, clients repeat any request until that has ended.
				e.Code = api.CodeNoLeader
				e.Retryable = true
			}
			c.refuse(e)
		},
		ModifyResponse: func(r *http.Response) error {
			answered()
			if r.StatusCode >= 400 {
				c.result = &api.Error{Code: api.CodeInternal, Message: "the leader answered " + r.Status}
			}
			return nil
		},
	}
	proxy.ServeHTTP(c.w, c.r.WithContext(ctx))
	return true, nil
}

// watchLeader cancels a forwarded request once its leader has been replaced, because a frozen leader never answers.
func (s *Server) watchLeader(id api.NodeID, cancel context.CancelCauseFunc) (stop func()) {
	stopped := make(chan struct{})
	var watching sync.WaitGroup
	watching.Go(func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(time.Second):
			}
			if l, ok := s.backend.Leader(); ok && l.ID != id {
				cancel(errors.New("another server has become the leader"))
				return
			}
		}
	})
	return sync.OnceFunc(func() {
		close(stopped)
		watching.Wait()
	})
}

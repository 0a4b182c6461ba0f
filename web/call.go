package web

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/web/token"
)

// call is one request.
type call struct {
	server *Server
	route  *route
	w      http.ResponseWriter
	r      *http.Request
	ctx    context.Context
	query  url.Values
	serial uint64
	// forwarded is the leader that it went to.
	forwarded string
	who       token.Entry
	status    int // of a success; 200 if it is not set
	// about and detail are for the audit log: a name, and what was wanted of it.
	about, detail string
	// result is an error that was told in a stream.
	result *api.Error
}

// ServeHTTP answers a request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	if s.serveBrowser(w, r) {
		return
	}
	if strings.HasPrefix(r.URL.Path+"/", streams.SchemaRegistryPath+"/") && s.backend != nil {
		s.serve(registryRoute(r), w, r)
		return
	}
	// The mux would clean the path and redirect; nobody who means well needs that.
	if r.URL.RawPath != "" || path.Clean(r.URL.Path) != r.URL.Path {
		writeError(w, api.Errorf(api.CodeNotFound, "there is no such path").WithHint("/v1/openapi.yaml lists them"))
		return
	}
	if _, pattern := s.mux.Handler(r); pattern == "" {
		s.noRoute(w, r)
		return
	}
	s.mux.ServeHTTP(w, r)
}

func (s *Server) noRoute(w http.ResponseWriter, r *http.Request) {
	var allowed []string
	for _, m := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete} {
		other := &http.Request{Method: m, URL: r.URL, Host: r.Host}
		if _, pattern := s.mux.Handler(other); pattern != "" {
			allowed = append(allowed, m)
		}
	}
	if len(allowed) == 0 && s.backend == nil {
		writeError(w, api.Errorf(api.CodeNotFound, "there is no such path here: this agent is not a server").WithHint("weir members lists the servers"))
		return
	}
	if len(allowed) == 0 {
		writeError(w, api.Errorf(api.CodeNotFound, "there is no such path").WithHint("/v1/openapi.yaml lists them"))
		return
	}
	w.Header().Set("Allow", strings.Join(allowed, ", "))
	writeError(w, api.Errorf(api.CodeMethod, "this path supports only %s", strings.Join(allowed, " or ")))
}

// serve answers a request of a route.
func (s *Server) serve(route *route, w http.ResponseWriter, r *http.Request) {
	began := time.Now()
	c := &call{server: s, route: route, w: w, r: r, serial: s.requests.Add(1)}
	// Who is refused has asked about something, too.
	c.about = cmp.Or(r.PathValue("job"), r.PathValue("node"), r.PathValue("hash"), r.PathValue("stream"))
	if slices.Contains(route.query, groupParam) {
		c.about = r.URL.Query().Get(groupParam.name)
	}
	limit := route.limit
	if limit == 0 {
		limit = s.opts.Timeout
		if r.URL.Query().Has("wait") {
			limit += longestWait
		}
	}
	ctx := r.Context()
	if !route.stream {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, limit)
		defer stop()
	}
	c.ctx = ctx
	renewed := newRenewing(w)
	c.w = renewed
	defer renewed.end()
	defer func() { s.opts.Answered(route.id, renewed.code(), time.Since(began)) }()
	if r.ContentLength != 0 {
		body := &deadlineBody{ReadCloser: r.Body, ctx: ctx, control: renewed.control}
		defer body.end()
		r.Body = body
	}
	answer, err := c.do()
	if err == nil {
		c.answer(answer)
	} else {
		c.refuse(err)
	}
	c.audit()
}

// do checks the request and has it handled.
func (c *call) do() (any, error) {
	s := c.server
	if !s.running.take() {
		return nil, api.Errorf(api.CodeUnavailable, "too many concurrent requests").WithHint("try again in a moment")
	}
	defer s.running.free()
	if err := c.admit(); err != nil {
		return nil, err
	}
	if err := c.parseQuery(); err != nil && !c.route.registry {
		return nil, err
	}
	if forwarded, err := c.forward(); forwarded || err != nil {
		return nil, err
	}
	c.ctx = WithCaller(c.ctx, c.who.Name)
	response, err := c.handle()
	return c.redact(response), c.redactError(err)
}

// parseQuery refuses parameters that the route does not have: a wrong name would go
// unnoticed otherwise.
func (c *call) parseQuery() error {
	q, err := url.ParseQuery(c.r.URL.RawQuery)
	if err != nil {
		return invalid("cannot parse the query string: %v", err)
	}
	for name, values := range q {
		if !slices.ContainsFunc(c.route.query, func(p param) bool { return p.name == name }) {
			return invalid("unknown parameter %q", name).WithHint("%s", c.parameters())
		}
		if len(values) > 1 {
			return invalid("the parameter %q is given twice", name)
		}
	}
	c.query = q
	return nil
}

func (c *call) parameters() string {
	if len(c.route.query) == 0 {
		return "this request has no parameters"
	}
	var names []string
	for _, p := range c.route.query {
		names = append(names, p.name)
	}
	return "the parameters are " + strings.Join(names, ", ")
}

// body reads the request's JSON.
func (c *call) body(v any) error {
	return c.decode(http.MaxBytesReader(c.w, c.r.Body, c.server.opts.MaxBody), v)
}

func bodyError(err error) error {
	if e, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return api.Errorf(api.CodeTooLarge, "the body is larger than %d bytes", e.Limit)
	}
	return invalid("the request body is not valid JSON: %v", err)
}

func (c *call) decode(body io.Reader, v any) error {
	kind, _, err := mime.ParseMediaType(c.r.Header.Get("Content-Type"))
	if err != nil || kind != "application/json" {
		return api.Errorf(api.CodeMediaType, "the body must be JSON").WithHint("send Content-Type: application/json")
	}
	d := json.NewDecoder(body)
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return bodyError(err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return invalid("the request body has data after the JSON value")
	}
	return nil
}

// answer writes what a handler gave; nil if it has written itself.
func (c *call) answer(v any) {
	if v == nil {
		return
	}
	var body bytes.Buffer
	e := json.NewEncoder(&body)
	e.SetEscapeHTML(false) // it is for people, too, and no page
	if err := e.Encode(v); err != nil {
		c.refuse(fmt.Errorf("encoding the response: %w", err))
		return
	}
	if c.status == 0 {
		c.status = http.StatusOK
	}
	c.w.Header().Set("Content-Type", "application/json")
	c.w.WriteHeader(c.status)
	_, _ = c.w.Write(body.Bytes()) // who has gone needs no answer
}

func (c *call) refuse(err error) {
	e, told := c.server.errorOf(c, err)
	c.result = e
	if !told {
		return
	}
	if e.Code == api.CodeUnauthenticated {
		c.w.Header().Set("WWW-Authenticate", `Bearer realm="weir"`)
	}
	if e.Code == api.CodeTooMany || e.Code == api.CodeUnavailable || e.Code == api.CodeNoLeader {
		c.w.Header().Set("Retry-After", "1")
	}
	if c.route.registry {
		writeRegistry(c.w, e.Code.Status(), registryError{e.Code.Status(), e.Error()})
		return
	}
	writeError(c.w, e)
}

// errorOf is what a client is told. told is false if there is nobody to tell.
func (s *Server) errorOf(c *call, err error) (e *api.Error, told bool) {
	switch known, ok := errors.AsType[*api.Error](err); {
	case ok:
		return known, true
	case errors.Is(context.Cause(c.r.Context()), errStops):
		e := api.Errorf(api.CodeUnavailable, "this server is stopping").WithHint("try again in a moment")
		e.Retryable = !c.route.changes() // it may have been done
		return e, true
	case c.r.Context().Err() != nil:
		return api.Errorf(api.CodeUnavailable, "the request was cancelled"), false
	case errors.Is(err, context.DeadlineExceeded):
		return api.Errorf(api.CodeTimeout, "the request timed out").WithHint("it may have taken effect: check before you retry"), true
	}
	s.opts.Log.Error("a request failed", "request", c.serial, "route", c.route.id, "about", api.Shorten(c.about, maxAbout), "err", err)
	return api.Errorf(api.CodeInternal, "internal server error").WithHint("see request %d in the server's log", c.serial), true
}

func noLeader() *api.Error {
	return api.Errorf(api.CodeNoLeader, "the cluster currently has no leader").WithHint("try again in a moment; weir members lists the servers")
}

func writeError(w http.ResponseWriter, e *api.Error) {
	data, err := json.Marshal(api.ErrorBody{Error: *e})
	if err != nil {
		panic("web: cannot encode an error as JSON: " + err.Error())
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(e.Code.Status())
	_, _ = w.Write(append(data, '\n')) // who has gone needs no answer
}

func (c *call) from() string { return c.r.RemoteAddr }

// certificate is the name in the peer's certificate.
func (c *call) certificate() string {
	if c.r.TLS == nil || len(c.r.TLS.PeerCertificates) == 0 {
		return ""
	}
	return c.r.TLS.PeerCertificates[0].Subject.CommonName
}

// address is the peer's, without the port.
func (c *call) address() string {
	host, _, err := net.SplitHostPort(c.r.RemoteAddr)
	if err != nil {
		return c.r.RemoteAddr
	}
	return host
}

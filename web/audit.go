package web

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/web/token"
)

// Bounds on the text that a caller can put into one audit entry. The log is read line by line, servers read lines of
// at most 64 KiB, and JSON may expand a byte to six.
const (
	maxAbout     = 256
	maxError     = 1024
	maxStatement = 8 << 10
)

// AuditAccess is the key of an attribute that marks an audit entry as data access.
const AuditAccess = "access"

// dumpRoutes are the routes that take profiles or backups. They count as data access, as the routes of the role data do.
var dumpRoutes = []string{"profile", "profileJob", "getFlame", "backupStreams", "backupCluster"}

// audit writes the entry of a request that changes something, reads data, or was rejected because of its caller.
func (c *call) audit() {
	if c.route.stream && c.r.Context().Err() != nil && c.who.Role.Allows(c.route.role) {
		c.result = nil // disconnecting is how a client ends a stream
	}
	result, rejected := "ok", false
	if c.result != nil {
		result = string(c.result.Code)
		rejected = c.result.Code == api.CodeUnauthenticated || c.result.Code == api.CodeForbidden
	}
	switch {
	case c.route.changes() && !c.route.records || rejected:
		c.server.writeAudit(c.entry(result), c.detail)
	case c.forwarded != "": // the leader writes the entry
	case c.route.role == token.Data || c.route.records || slices.Contains(dumpRoutes, c.route.id):
		detail := c.accessDetail()
		attrs := append(c.entry(result), slog.Bool(AuditAccess, true))
		if (c.route.lookup || c.route.records) && c.server.lookups.repeats(c.server, lookupKey{c.who.Name, c.address(), c.route.id, api.Shorten(c.about, maxAbout), detail, result}, attrs) {
			return
		}
		c.server.writeAudit(attrs, detail)
	}
}

// accessDetail says what a request has read. It omits keys, which are record contents.
func (c *call) accessDetail() string {
	var all []string
	if c.detail != "" {
		all = append(all, c.detail)
	}
	for _, name := range []string{"state", "edge", "operator", "kind", "alloc"} {
		if value := c.query.Get(name); value != "" {
			all = append(all, name+" "+value)
		}
	}
	return api.Shorten(strings.Join(all, ", "), maxAbout)
}

// auditStatement writes the SQL text of a request before it runs: a streaming query may run for days, or until the
// server is killed. A long text is split into several entries, because truncating it would let padding hide a
// statement.
func (c *call) auditStatement(text string) {
	for text != "" {
		n := min(len(text), maxStatement)
		for back := 1; back < utf8.UTFMax && n < len(text) && !utf8.RuneStart(text[n]); back++ {
			n--
		}
		c.server.writeAudit(c.entry("started"), text[:n])
		text = text[n:]
	}
}

// auditJob writes the statements of a job that is SQL.
func (c *call) auditJob(spec *api.JobSpec) {
	if spec.Artifact == "" && len(spec.Args) > 1 && spec.Args[0] == "sql" {
		c.auditStatement(strings.Join(spec.Args[1:], " "))
	}
}

// entry returns the attributes of the request's audit entry, except for the detail.
func (c *call) entry(result string) []slog.Attr {
	attrs := []slog.Attr{
		slog.Uint64("request", c.serial), slog.String("what", c.route.id), slog.String("about", api.Shorten(c.about, maxAbout)),
		slog.String("who", c.who.Name), slog.String("role", string(c.who.Role)), slog.String("from", c.from()),
		slog.String("certificate", c.certificate()),
	}
	if c.forwarded != "" {
		attrs = append(attrs, slog.String("forwarded_to", c.forwarded))
	}
	if by := c.r.Header.Get(forwardedHeader); by != "" && c.who.Name != "" {
		attrs = append(attrs, slog.String("forwarded_for", api.Shorten(by, maxAbout)))
	}
	attrs = append(attrs, slog.String("result", result))
	if c.result != nil && c.route.lookup && c.who.Role.Allows(c.route.role) {
		return attrs // the error may quote a key
	}
	if c.result != nil && c.route.records && c.result.Code == api.CodeInvalid {
		return attrs // the error may quote a record
	}
	if c.result != nil {
		attrs = append(attrs, slog.String("error", api.Shorten(c.result.Message, maxError)))
	}
	return attrs
}

func (s *Server) writeAudit(attrs []slog.Attr, detail string) {
	if detail != "" {
		attrs = append(slices.Clip(attrs), slog.String("detail", detail))
	}
	s.opts.Audit.LogAttrs(context.Background(), slog.LevelInfo, "audit", attrs...)
}

const (
	// lookupWindow is how long repeated state lookups are counted before the count is written.
	lookupWindow = time.Minute
	// maxLookupKinds bounds the counters. Lookups beyond it get an entry each.
	maxLookupKinds = 4096
)

// lookupKey is what repeated state lookups have in common.
type lookupKey struct{ who, address, route, job, detail, result string }

// lookupCounts keeps state lookups, of which there may be thousands a second, from flooding the audit log. The first
// lookup of a kind gets an entry at once, and its repeats within lookupWindow share a second one.
type lookupCounts struct {
	mu     sync.Mutex
	counts map[lookupKey]*lookupCount
	timer  *time.Timer // nil while counts is empty
}

type lookupCount struct {
	repeats int
	last    []slog.Attr
}

// repeats counts a lookup, and reports whether one of its kind already has an entry.
func (l *lookupCounts) repeats(s *Server, key lookupKey, attrs []slog.Attr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := l.counts[key]; n != nil {
		n.repeats++
		n.last = attrs
		return true
	}
	if l.timer == nil {
		l.counts, l.timer = map[lookupKey]*lookupCount{}, time.AfterFunc(lookupWindow, func() { l.flush(s) })
	}
	if len(l.counts) < maxLookupKinds {
		l.counts[key] = &lookupCount{}
	}
	return false
}

// flush writes the counts and starts again with none.
func (l *lookupCounts) flush(s *Server) {
	l.mu.Lock()
	counts := l.counts
	if l.timer != nil {
		l.timer.Stop()
	}
	l.counts = nil
	l.timer = nil
	l.mu.Unlock()
	for key, n := range counts {
		if n.repeats > 0 {
			s.writeAudit(n.last, strings.TrimPrefix(fmt.Sprintf("%s, repeated requests: %d", key.detail, n.repeats), ", "))
		}
	}
}

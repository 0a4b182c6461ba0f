package sqlserver

import (
	"context"
	"errors"
	"net"
	"regexp"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/database/pgwire"
	"github.com/weirflow/weir/internal/base/retry"
)

// session is what the child knows of a connection. It is a value of the connection's context.
type session struct {
	Client
	ctx context.Context
	end context.CancelCauseFunc
}

type sessionKey struct{}

func sessionOf(ctx context.Context) *session { return ctx.Value(sessionKey{}).(*session) }

func serveSession(ctx context.Context, wire *pgwire.Server, conn net.Conn) {
	s := &session{}
	if from := conn.RemoteAddr(); from != nil { // nil if the client has left already
		s.From = from.String()
	}
	s.ctx, s.end = context.WithCancelCause(context.WithValue(ctx, sessionKey{}, s))
	defer s.end(nil)
	wire.ServeConn(s.ctx, conn)
}

// recheckEvery is how long a session can outlast its token.
const recheckEvery = time.Minute

// unconfirmed returns the error that ends a session whose token the agent has not accepted again.
func unconfirmed(cause error) error {
	return &database.Error{Severity: "FATAL", Code: "57P01", Message: "terminating connection because its token could not be confirmed: " + cause.Error(),
		Hint: "connect again with a valid token"}
}

func (c *child) authenticate(ctx context.Context, _, password string) (readOnly bool, err error) {
	s := sessionOf(ctx)
	q := request{Kind: askAuthenticate, Text: api.Shorten(password, maxError), Event: Event{Client: Client{From: s.From}}}
	first, err := c.ask(q)
	if err != nil {
		return false, err
	}
	s.Client = first.Client
	go func() {
		for retry.Sleep(s.ctx, recheckEvery) == nil {
			if now, err := c.ask(q); err != nil {
				s.end(unconfirmed(err))
			} else if now.Client != first.Client {
				s.end(unconfirmed(errors.New("its name or role has changed")))
			}
		}
	}()
	return s.ReadOnly, nil
}

// Limits of the text in the audit log, in bytes.
const (
	maxError     = 1 << 10
	maxEntry     = 8 << 10
	maxStatement = 100_000
)

// audit logs a statement. A long one is divided among several entries.
func (c *child) audit(ctx context.Context, database, tag, text string, err error) {
	e := Event{Client: sessionOf(ctx).Client, Database: database}
	text, masked := withoutSecret(tag, text, err != nil)
	if err != nil && masked {
		e.Error = "the statement failed" // The message may quote the value.
	} else if err != nil {
		e.Error = api.Shorten(err.Error(), maxError)
	}
	if len(text) > maxStatement { // The tag is logged first, so that padding cannot hide the statement.
		text = tag + ", truncated: " + api.Shorten(text, maxStatement)
	}
	for text != "" {
		n := min(len(text), maxEntry)
		for back := 1; back < utf8.UTFMax && n < len(text) && !utf8.RuneStart(text[n]); back++ {
			n--
		}
		e.Text, text = text[:n], text[n:]
		_, _ = c.ask(request{Kind: askAudit, Event: e}) // It fails only if the agent has died.
	}
}

var mentionsSecret = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)\bsecret\b`) })

// withoutSecret cuts a statement that may set a secret before its first literal. The tag of a failed statement is
// only its first keyword.
func withoutSecret(tag, text string, failed bool) (_ string, masked bool) {
	literal := strings.IndexAny(text, "'$")
	if literal >= 0 && (strings.HasSuffix(tag, "SECRET") || failed && mentionsSecret().MatchString(text)) {
		return text[:literal] + "…", true
	}
	return text, false
}

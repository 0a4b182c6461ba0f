package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Action is what a client needs permission for. Every client that has logged in may describe topics and groups.
type Action string

// The actions. UseGroup applies to a group, Transact to a transactional id, and the others to a topic.
const (
	Consume  Action = "consume"
	Produce  Action = "produce"
	Create   Action = "create"
	Manage   Action = "manage"
	UseGroup Action = "group"
	Transact Action = "transaction"
)

// Principal is the owner of a token.
type Principal struct {
	Name, Role string
	// May reports whether the principal may apply an action to the named topic or group.
	May func(action Action, name string) bool
}

// AuditEvent is an administrative change, or a request that was denied.
type AuditEvent struct {
	// Request is the name of the Kafka API, and Subject that of the topic or group.
	Request, Subject, Detail string
	// Who is zero if the client has not logged in.
	Who  Principal
	From string
	// Err is nil if the request succeeded. Denied means that it failed for lack of a token or a permission.
	Err    error
	Denied bool
}

// Steps of a login.
const (
	awaitingHandshake = iota
	awaitingAuthenticate
	awaitingBareToken // after version 0 of the handshake, the token arrives in a frame without a header
	authenticated
)

type login struct {
	step      int
	deadline  time.Time
	token     string
	principal Principal
	checked   time.Time
	// denied is the time of the latest denial that was audited.
	denied time.Time
}

// mechanism is the only SASL mechanism. SCRAM would need salted keys, and the token file holds only hashes.
const mechanism = "PLAIN"

func (c *connection) loggedIn() bool { return c.o.Authenticate == nil || c.login.step == authenticated }

// checkLogin decides whether the connection may send a request.
func (c *connection) checkLogin(key kmsg.Key) error {
	switch {
	case c.o.Authenticate == nil || key == kmsg.ApiVersions || key == kmsg.SASLHandshake || key == kmsg.SASLAuthenticate:
	case !c.loggedIn():
		return errors.New("the client has not logged in; configure it for SASL/PLAIN, with a token as the password")
	case time.Since(c.login.checked) > time.Second:
		principal, ok := c.o.Authenticate(c.login.token)
		if !ok {
			return fmt.Errorf("the token %q has expired or was revoked", c.login.principal.Name)
		}
		c.login.principal = principal
		c.login.checked = time.Now()
	}
	return nil
}

func (r *request) saslHandshake(req *kmsg.SASLHandshakeRequest) kmsg.Response {
	resp := &kmsg.SASLHandshakeResponse{SupportedMechanisms: []string{mechanism}}
	switch {
	case r.loggedIn():
		resp.ErrorCode = kerr.IllegalSaslState.Code
		resp.SupportedMechanisms = nil
	case req.Mechanism != mechanism:
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
	case req.Version == 0:
		r.login.step = awaitingBareToken
	default:
		r.login.step = awaitingAuthenticate
	}
	return resp
}

func (r *request) saslAuthenticate(req *kmsg.SASLAuthenticateRequest) kmsg.Response {
	err := errorf(kerr.IllegalSaslState, "SaslAuthenticate must follow a successful SaslHandshake")
	if r.login.step == awaitingAuthenticate {
		err = r.authenticate(req.SASLAuthBytes)
	}
	r.respond(&kmsg.SASLAuthenticateResponse{ErrorCode: code(err), ErrorMessage: message(err)})
	if err != nil {
		r.close(err)
	}
	return nil
}

func (c *connection) authenticateBare(frame []byte) error {
	if err := c.authenticate(frame); err != nil {
		return err
	}
	c.write(make([]byte, 4), reservation{}, reservation{})
	return nil
}

// authenticate checks a PLAIN message (RFC 4616). The token identifies its owner, so the user name is ignored.
func (c *connection) authenticate(plain []byte) error {
	if parts := strings.Split(string(plain), "\x00"); len(parts) == 3 {
		if principal, ok := c.o.Authenticate(parts[2]); ok {
			c.login = login{step: authenticated, token: parts[2], principal: principal, checked: time.Now()}
			return nil
		}
	}
	err := errorf(kerr.SaslAuthenticationFailed, "the password is not a valid token; create one with weir token create")
	c.o.Audit(AuditEvent{Request: kmsg.SASLAuthenticate.Name(), From: c.socket.RemoteAddr().String(), Err: err, Denied: true})
	return err
}

func (c *connection) may(action Action, name string) bool {
	return c.o.Authenticate == nil || c.login.principal.May(action, name)
}

var denials = map[Action]*kerr.Error{UseGroup: kerr.GroupAuthorizationFailed, Transact: kerr.TransactionalIDAuthorizationFailed}

// authorise returns an error if the client lacks a permission. It audits at most one denial a second, because one
// request can cause thousands.
func (r *request) authorise(action Action, name string) error {
	if r.may(action, name) {
		return nil
	}
	kind := cmp.Or(denials[action], kerr.TopicAuthorizationFailed)
	err := errorf(kind, "the token %q lacks the permission %.300q; see weir token create --grant", r.login.principal.Name, string(action)+":"+name)
	if time.Since(r.login.denied) > time.Second {
		r.login.denied = time.Now()
		r.audit(AuditEvent{Subject: name, Err: err, Denied: true})
	}
	return err
}

// administer makes an administrative change if the client may, and audits it unless it is a dry run.
func (r *request) administer(action Action, name, detail string, dryRun bool, change func() error) error {
	if err := r.authorise(action, name); err != nil {
		return err
	}
	err := change()
	if !dryRun {
		r.audit(AuditEvent{Subject: name, Detail: detail, Err: err})
	}
	return err
}

func (r *request) audit(e AuditEvent) {
	e.Request, e.Who, e.From = kmsg.NameForKey(r.body.Key()), r.login.principal, r.socket.RemoteAddr().String()
	r.o.Audit(e)
}

// describeACLs answers as a Kafka broker without an authoriser does, which UIs expect.
func (*request) describeACLs(*kmsg.DescribeACLsRequest) kmsg.Response {
	err := errorf(kerr.SecurityDisabled, "Weir has no ACLs: permissions belong to tokens; see weir token list")
	return &kmsg.DescribeACLsResponse{ErrorCode: code(err), ErrorMessage: message(err)}
}

package kafka

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/internal/base/scram"
)

// Steps of a login.
const (
	awaitingHandshake = iota
	awaitingAuthenticate
	awaitingBareToken // after version 0 of the handshake, the messages arrive in frames without a header
	authenticated
)

const plainMechanism = "PLAIN"

type login struct {
	step      int
	deadline  time.Time
	mechanism string
	// claimed is the name of the token as which a SCRAM client tries to log in. An unknown name might be a password.
	claimed string
	// exchange is set between the two messages of SCRAM.
	exchange *scram.Exchange
	// identify returns the principal for as long as its token is valid.
	identify  func() (Principal, bool)
	principal Principal
	checked   time.Time
	// denied is the time of the latest denial that was audited.
	denied time.Time
}

var (
	errToken    = errorf(kerr.SaslAuthenticationFailed, "the password is not a valid token; create one with weir token create")
	errPassword = errorf(kerr.SaslAuthenticationFailed, "the user or the password is wrong; the user must be the name of a token "+
		"that was created with --scram, or whose password was set with kafka-configs.sh")
)

func (c *connection) loggedIn() bool { return c.o.Authenticate == nil || c.login.step == authenticated }

// checkLogin decides whether the connection may send a request.
func (c *connection) checkLogin(key kmsg.Key) error {
	switch {
	case c.o.Authenticate == nil:
	case c.listener.CertificateUser != nil && !c.loggedIn():
		return c.logInByCertificate()
	case !c.loggedIn() && (key == kmsg.ApiVersions || key == kmsg.SASLHandshake || key == kmsg.SASLAuthenticate):
	case !c.loggedIn():
		return errors.New("the client has not logged in; configure it for SASL/PLAIN, with a token as the password, or for SCRAM")
	case time.Since(c.login.checked) > time.Second:
		principal, ok := c.login.identify()
		if !ok {
			return fmt.Errorf("the token %q has expired or was revoked", c.login.principal.Name)
		}
		c.login.principal = principal
		c.login.checked = time.Now()
	}
	return nil
}

// logIn reports whether the client has a valid token.
func (c *connection) logIn(identify func() (Principal, bool)) bool {
	principal, ok := identify()
	if ok {
		c.login = login{step: authenticated, identify: identify, principal: principal, checked: time.Now()}
	}
	return ok
}

func (c *connection) logInByCertificate() error {
	name := c.certificateUser()
	if c.logIn(func() (Principal, bool) { return c.o.Users.Named(name) }) {
		return nil
	}
	err := fmt.Errorf("no valid token has the name %.100q of the client's certificate; create one with weir token create", name)
	if name == "" {
		err = errors.New("the client's certificate belongs to an agent or has no common name; create one with weir tls cert --role client")
	}
	c.o.Audit(AuditEvent{Request: "Certificate", Subject: name, From: c.from, Err: err, Denied: true})
	return err
}

func (r *request) saslHandshake(req *kmsg.SASLHandshakeRequest) kmsg.Response {
	resp := &kmsg.SASLHandshakeResponse{SupportedMechanisms: []string{plainMechanism}}
	if r.o.Users != nil {
		resp.SupportedMechanisms = append(resp.SupportedMechanisms, string(scram.SHA256), string(scram.SHA512))
	}
	switch {
	case r.loggedIn() || r.login.exchange != nil:
		resp.ErrorCode = kerr.IllegalSaslState.Code
		resp.SupportedMechanisms = nil
	case !slices.Contains(resp.SupportedMechanisms, req.Mechanism):
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
	default:
		r.login.mechanism = req.Mechanism
		r.login.step = awaitingAuthenticate
		if req.Version == 0 {
			r.login.step = awaitingBareToken
		}
	}
	return resp
}

func (r *request) saslAuthenticate(req *kmsg.SASLAuthenticateRequest) kmsg.Response {
	var reply string
	err := errorf(kerr.IllegalSaslState, "SaslAuthenticate must follow a successful SaslHandshake")
	if r.login.step == awaitingAuthenticate {
		reply, err = r.authenticate(string(req.SASLAuthBytes))
	}
	r.respond(&kmsg.SASLAuthenticateResponse{ErrorCode: code(err), ErrorMessage: message(err), SASLAuthBytes: []byte(reply)})
	if err != nil {
		r.close(err)
	}
	return nil
}

func (c *connection) authenticateBare(frame []byte) error {
	reply, err := c.authenticate(string(frame))
	if err == nil {
		c.write(kbin.AppendBytes(nil, []byte(reply)), reservation{}, reservation{})
	}
	return err
}

// authenticate answers one SASL message.
func (c *connection) authenticate(text string) (reply string, err error) {
	const maxMessage = 4096
	switch {
	case len(text) > maxMessage:
		err = errorf(kerr.SaslAuthenticationFailed, "the SASL message has more than %d bytes", maxMessage)
	case c.login.mechanism == plainMechanism:
		err = c.authenticatePlain(text)
	case c.login.exchange == nil:
		reply, err = c.beginSCRAM(text)
	default:
		reply, err = c.finishSCRAM(text)
	}
	if err != nil {
		c.o.Audit(AuditEvent{Request: kmsg.SASLAuthenticate.Name(), Subject: c.login.claimed, From: c.from, Err: err, Denied: true})
	}
	return reply, err
}

// authenticatePlain checks a PLAIN message (RFC 4616). The token identifies its owner, so the user name is ignored.
func (c *connection) authenticatePlain(text string) error {
	parts := strings.Split(text, "\x00")
	if len(parts) != 3 || !c.logIn(func() (Principal, bool) { return c.o.Authenticate(parts[2]) }) {
		return errToken
	}
	return nil
}

func (c *connection) beginSCRAM(first string) (string, error) {
	mechanism := scram.Mechanism(c.login.mechanism)
	exchange, err := mechanism.Begin(first)
	if err != nil {
		return "", errorf(kerr.SaslAuthenticationFailed, "%v", err)
	}
	claimed, exists := c.o.Users.Named(exchange.User)
	c.login.claimed = claimed.Name
	stored, err := c.password(passwordKey(mechanism, claimed.Name))
	if err != nil {
		c.abandon(err) // Clients do not retry a login that was refused.
		return "", err
	}
	credential, ok := credentialOf(claimed, mechanism, stored)
	if !exists || !ok {
		return "", errPassword
	}
	c.login.exchange = exchange
	c.login.identify = c.tokenWith(claimed.Name, claimed.ID)
	return exchange.Challenge(credential), nil
}

// tokenWith returns a function that finds a token, but not a later one with the same name.
func (h *host) tokenWith(name, id string) func() (Principal, bool) {
	return func() (Principal, bool) {
		current, ok := h.o.Users.Named(name)
		return current, ok && current.ID == id
	}
}

func (c *connection) finishSCRAM(final string) (string, error) {
	reply, err := c.login.exchange.Finish(final)
	if err != nil || !c.logIn(c.login.identify) {
		return "", errPassword
	}
	return reply, nil
}

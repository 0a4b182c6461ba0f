package kafka

import (
	"cmp"
	"iter"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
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
	// Permissions lists what May allows, as actions and names. A name that ends with * is a prefix.
	Permissions iter.Seq2[string, string]
	// Admin allows changes to ACLs and passwords.
	Admin bool
	// ID distinguishes the token from earlier ones with the same name.
	ID string
	// SCRAM verifies the token itself as a password. It is empty, or a result of scram.Derive.
	SCRAM []byte
}

// Users has the valid tokens.
type Users interface {
	Named(name string) (Principal, bool)
	All() []Principal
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

// may reports whether the client's token or an ACL allows an action.
func (r *request) may(action Action, name string) bool {
	who := &r.login.principal
	return r.o.Authenticate == nil || who.May(action, name) || r.acls.allows(who.Name, action, kmsg.Key(r.body.Key()), name)
}

var denials = map[Action]*kerr.Error{UseGroup: kerr.GroupAuthorizationFailed, Transact: kerr.TransactionalIDAuthorizationFailed}

// authorise returns an error if the client lacks a permission.
func (r *request) authorise(action Action, name string) error {
	if r.log == nil { // The broker has no ACLs, and nothing that they protect.
		return streamlog.ErrNotLeader
	}
	if r.may(action, name) {
		return nil
	}
	kind := cmp.Or(denials[action], kerr.TopicAuthorizationFailed)
	err := errorf(kind, "the token %q lacks the permission %.300q; see weir token create --grant", r.login.principal.Name, string(action)+":"+name)
	return r.deny(name, err)
}

// authoriseSecurity returns an error unless the client may describe or alter the ACLs and passwords. The grant manage:* is
// not enough, because its owner could then give itself all others.
func (r *request) authoriseSecurity(op kmsg.ACLOperation) error {
	who := &r.login.principal
	switch {
	case r.o.Users == nil:
		return errorf(kerr.SecurityDisabled, "clients do not log in, so there are no ACLs and no passwords; set token_file")
	case r.maySecure(op):
		return nil
	}
	return r.deny(clusterResource, errorf(kerr.ClusterAuthorizationFailed, "the token %q needs the role admin, or an ACL for %s on the cluster", who.Name, op))
}

func (r *request) maySecure(op kmsg.ACLOperation) bool {
	who := &r.login.principal
	return r.o.Users != nil && (who.Admin || r.acls.has(who.Name, kmsg.ACLResourceTypeCluster, clusterResource, op, kmsg.ACLOperationAlter))
}

// deny returns its error. It audits at most one denial a second, because one request can cause thousands.
func (r *request) deny(name string, err error) error {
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
	e.Request, e.Who, e.From = kmsg.NameForKey(r.body.Key()), r.login.principal, r.from
	r.o.Audit(e)
}

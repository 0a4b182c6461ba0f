package kafka

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/internal/base/scram"
	"github.com/weirflow/weir/streamlog"
)

// passwords has a storedPassword in JSON for each key MECHANISM/USER.
const passwords streamlog.Namespace = "SCRAM credentials"

type storedPassword struct {
	scram.Credential
	// Token is the ID of the principal, so that the password of a revoked token does not work for the next with its name.
	Token string `json:"token"`
}

func passwordKey(m scram.Mechanism, user string) string { return string(m) + "/" + user }

// credentialOf returns what verifies a user's password. One that a client has set replaces that of the token file.
func credentialOf(user Principal, m scram.Mechanism, value []byte) (scram.Credential, bool) {
	var stored storedPassword
	if json.Unmarshal(value, &stored) == nil && stored.Token == user.ID {
		return stored.Credential, true
	}
	return m.Find(user.SCRAM)
}

// password returns the value of a key of passwords. A broker without a shard asks the root.
func (c *connection) password(key string) ([]byte, error) {
	if c.log != nil {
		return c.log.Value(passwords, key), nil
	}
	if err := c.awaitRoot(c.serving); err != nil {
		return nil, err
	}
	return passwordMethod.Send(c.serving, c.o.Cluster.Peers, streamlog.Root, key)
}

// describeUserSCRAMCredentials needs no permission, because Kafka's tool sends it whenever it shows the quotas of users. A
// client that may not describe the cluster sees only its own credentials.
func (r *request) describeUserSCRAMCredentials(req *kmsg.DescribeUserSCRAMCredentialsRequest) kmsg.Response {
	users := []Principal{r.login.principal}
	if r.maySecure(kmsg.ACLOperationDescribe) {
		users = r.o.Users.All()
	}
	found := map[string][]kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{}
	for _, user := range users {
		for i, m := range scram.Mechanisms {
			if c, ok := credentialOf(user, m, r.log.Value(passwords, passwordKey(m, user.Name))); ok {
				info := kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{Mechanism: int8(i + 1), Iterations: int32(c.Iterations)}
				found[user.Name] = append(found[user.Name], info)
			}
		}
	}
	var names []string
	for _, u := range req.Users {
		names = append(names, u.Name)
	}
	if names == nil {
		names = slices.Sorted(maps.Keys(found))
	}
	resp := kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
	for _, name := range names {
		result := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: name, CredentialInfos: found[name]}
		if found[name] == nil {
			result.ErrorCode = kerr.ResourceNotFound.Code
		}
		resp.Results = append(resp.Results, result)
	}
	return resp
}

// passwordChange sets a password, or deletes it if set is nil.
type passwordChange struct {
	mechanism int8
	set       *kmsg.AlterUserSCRAMCredentialsRequestUpsertion
}

func (r *request) alterUserSCRAMCredentials(req *kmsg.AlterUserSCRAMCredentialsRequest) kmsg.Response {
	changes := map[string][]passwordChange{}
	for _, d := range req.Deletions {
		changes[d.Name] = append(changes[d.Name], passwordChange{d.Mechanism, nil})
	}
	for i, u := range req.Upsertions {
		changes[u.Name] = append(changes[u.Name], passwordChange{u.Mechanism, &req.Upsertions[i]})
	}
	names := slices.Sorted(maps.Keys(changes))
	var failures []error
	for _, name := range names {
		err := r.authoriseSecurity(kmsg.ACLOperationAlter)
		if err == nil {
			err = r.changePasswords(name, changes[name])
			r.audit(AuditEvent{Subject: name, Detail: fmt.Sprintf("%d passwords", len(changes[name])), Err: err})
		}
		failures = append(failures, err)
	}
	var unenforced error
	if slices.Contains(failures, nil) {
		unenforced = r.checkEnforced(passwords)
	}
	resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	for i, name := range names {
		err := cmp.Or(failures[i], unenforced)
		resp.Results = append(resp.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{User: name, ErrorCode: code(err), ErrorMessage: message(err)})
	}
	return resp
}

// changePasswords makes the changes of one user atomically.
func (r *request) changePasswords(name string, changes []passwordChange) error {
	user, exists := r.o.Users.Named(name)
	put := map[string][]byte{}
	for _, c := range changes {
		if c.mechanism < 1 || int(c.mechanism) > len(scram.Mechanisms) {
			return errorf(kerr.UnsupportedSaslMechanism, "the mechanism must be one of %s", scram.Mechanisms)
		}
		m := scram.Mechanisms[c.mechanism-1]
		key := passwordKey(m, name)
		switch _, repeated := put[key]; {
		case repeated:
			return errorf(kerr.DuplicateResource, "the request changes the password for %s twice", m)
		case c.set == nil && r.log.Value(passwords, key) == nil:
			return errorf(kerr.ResourceNotFound, "no client has set a password of %.100q for %s; to remove one of the token file, revoke the token", name, m)
		case c.set == nil:
			put[key] = nil
		case !exists:
			return errorf(kerr.UnacceptableCredential, "there is no token %.100q; create it with weir token create, and then set its password", name)
		default:
			credential, invalid := m.FromSalted(c.set.SaltedPassword, c.set.Salt, int(c.set.Iterations))
			value, err := json.Marshal(storedPassword{credential, user.ID})
			if err := cmp.Or(invalid, err); err != nil {
				return errorf(kerr.UnacceptableCredential, "%v", err)
			}
			put[key] = value
		}
	}
	commit, err := r.log.PutValues(r.ctx, passwords, put)
	if err != nil {
		return err
	}
	return commit.Wait(r.ctx)
}

package kafka

import (
	"cmp"
	"fmt"
	"maps"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirflow/weir/streamlog"
)

// tokenFile has tokens whose names are also their secrets.
type tokenFile struct{ sync.Map }

func (f *tokenFile) add(name, id string, grants map[string]string) {
	may := func(a Action, on string) bool { return grants[string(a)] == on }
	f.Store(name, Principal{Name: name, ID: id, Admin: name == "admin", May: may, Permissions: maps.All(grants)})
}

func (f *tokenFile) Named(name string) (Principal, bool) {
	value, _ := f.Load(name)
	p, ok := value.(Principal)
	return p, ok
}

func (f *tokenFile) All() (all []Principal) {
	for _, p := range f.Range {
		all = append(all, p.(Principal))
	}
	return all
}

func withTokens() (*tokenFile, Options) {
	f := new(tokenFile)
	f.add("admin", "1", nil)
	f.add("app", "2", map[string]string{"consume": "filed"})
	f.add("manager", "3", map[string]string{"manage": "*"})
	return f, Options{Authenticate: f.Named, Users: f}
}

func (b *broker) clientOf(user string) *kgo.Client {
	return b.client(kgo.SASL(plain.Auth{User: user, Pass: user}.AsMechanism()))
}

func TestACLs(t *testing.T) {
	_, o := withTokens()
	storage := streamlog.Options{Dir: "/s", FS: vfs.NewMem()}
	b := startOn(t, o, storage)
	as := func(user string) *kadm.Client { return kadm.NewClient(b.clientOf(user)) }
	prefixed := func(op kadm.ACLOperation) *kadm.ACLBuilder {
		return kadm.NewACLs().Topics("ord").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(op)
	}
	create := func(user string, a *kadm.ACLBuilder) error { return must(as(user).CreateACLs(b.ctx, a))[0].Err }
	produce := func(user, topic string) error {
		return b.clientOf(user).ProduceSync(b.ctx, &kgo.Record{Topic: topic}).FirstErr()
	}
	b.topic("orders", 1)
	b.topic("other", 1)
	b.is(create("manager", prefixed(kadm.OpWrite).Allow("User:app")), kerr.ClusterAuthorizationFailed)
	b.is(create("admin", prefixed(kadm.OpWrite).Deny("User:app")), kerr.InvalidRequest)
	b.is(create("admin", prefixed(kadm.OpWrite).Allow("User:app").AllowHosts("127.0.0.2")), kerr.InvalidRequest)
	b.is(produce("app", "orders"), kerr.TopicAuthorizationFailed)
	b.is(create("admin", prefixed(kadm.OpWrite).Allow("User:app")), nil)
	b.is(create("admin", prefixed(kadm.OpAlter).Allow("User:*")), nil)
	b.is(produce("app", "orders"), nil)

	b.stop()
	b = startOn(t, o, storage)
	b.is(produce("app", "orders"), nil)
	b.is(produce("app", "other"), kerr.TopicAuthorizationFailed)
	b.is(produce("manager", "orders"), kerr.TopicAuthorizationFailed)
	b.is(must(as("app").UpdatePartitions(b.ctx, 2, "orders")).Error(), nil)
	b.is(must(as("app").DeleteTopics(b.ctx, "orders")).Error(), kerr.TopicAuthorizationFailed)
	b.equal([]bool{b.Allows("app", Produce, "orders"), b.Allows("app", Manage, "orders"), b.Allows("app", "", "orders")}, "[true false false]")

	ofApp := func(topics ...string) *kadm.ACLBuilder {
		return kadm.NewACLs().Topics(topics...).ResourcePatternType(kadm.ACLPatternMatch).Operations(kadm.OpAny).Allow("User:app").AllowHosts()
	}
	list := func(topics ...string) (all []string) {
		for _, a := range must(as("admin").DescribeACLs(b.ctx, ofApp(topics...)))[0].Described {
			all = append(all, fmt.Sprint(a.Operation, " ", a.Pattern, " ", a.Name))
		}
		return all
	}
	b.equal(list(), "[READ LITERAL filed WRITE PREFIXED ord]")
	b.equal(list("orders"), "[WRITE PREFIXED ord]")
	b.is(must(as("app").DescribeACLs(b.ctx, ofApp()))[0].Err, kerr.ClusterAuthorizationFailed)
	b.is(must(as("app").DeleteACLs(b.ctx, ofApp()))[0].Err, kerr.ClusterAuthorizationFailed)
	deleted := must(as("admin").DeleteACLs(b.ctx, ofApp()))[0].Deleted
	b.is(deleted[0].Err, kerr.PolicyViolation)
	b.is(deleted[1].Err, nil)
	b.equal(list(), "[READ LITERAL filed]")
	b.is(produce("app", "orders"), kerr.TopicAuthorizationFailed)
}

func TestSCRAM(t *testing.T) {
	tokens, o := withTokens()
	b := start(t, o)
	set := func(by, user string, m kadm.ScramMechanism) error {
		change := []kadm.UpsertSCRAM{{User: user, Mechanism: m, Iterations: 4096, Password: "secret"}}
		altered, err := kadm.NewClient(b.clientOf(by)).AlterUserSCRAMs(b.ctx, nil, change)
		return cmp.Or(err, altered.Error())
	}
	logIn := func(m sasl.Mechanism, options ...kgo.Opt) error {
		return b.client(append(options, kgo.SASL(m), kgo.RequestRetries(0))...).Ping(b.ctx)
	}
	right := scram.Auth{User: "app", Pass: "secret"}
	b.is(set("manager", "app", kadm.ScramSha256), kerr.ClusterAuthorizationFailed)
	b.is(set("admin", "nobody", kadm.ScramSha256), kerr.UnacceptableCredential)
	b.is(set("admin", "app", kadm.ScramSha512), nil)
	b.is(logIn(right.AsSha512Mechanism()), nil)
	b.is(logIn(right.AsSha512Mechanism(), kgo.MaxVersions(kversion.V0_11_0())), nil)
	b.is(logIn(right.AsSha256Mechanism()), kerr.SaslAuthenticationFailed)
	b.is(logIn(scram.Auth{User: "app", Pass: "wrong"}.AsSha512Mechanism()), kerr.SaslAuthenticationFailed)
	b.is(set("admin", "app", kadm.ScramSha256), nil)
	admin := kadm.NewClient(b.clientOf("admin"))
	b.equal(len(must(admin.DescribeUserSCRAMs(b.ctx))["app"].CredInfos), 2)
	b.equal(len(must(kadm.NewClient(b.clientOf("manager")).DescribeUserSCRAMs(b.ctx))), 0)
	b.is(must(admin.AlterUserSCRAMs(b.ctx, []kadm.DeleteSCRAM{{User: "app", Mechanism: kadm.ScramSha512}}, nil)).Error(), nil)
	b.is(logIn(right.AsSha512Mechanism()), kerr.SaslAuthenticationFailed)

	open := b.client(kgo.SASL(right.AsSha256Mechanism()), kgo.RequestRetries(0))
	b.is(open.Ping(b.ctx), nil)
	tokens.add("app", "another token", nil)
	b.is(logIn(right.AsSha256Mechanism()), kerr.SaslAuthenticationFailed)
	b.eventually("the open connection ends", func() bool { return open.Ping(b.ctx) != nil })
}

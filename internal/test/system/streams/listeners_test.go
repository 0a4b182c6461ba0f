//go:build integration

package streams

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirflow/weir/api"
	apistreams "github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/internal/test/ports"
	"github.com/weirflow/weir/streamlog/kafka"
	"github.com/weirflow/weir/web/token"
)

// selfSigned writes a certificate that has nothing to do with the cluster.
func selfSigned(t *testing.T, name string) certs.Files {
	a := &agent{t: t}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	a.must(err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	template.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	a.must(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	a.must(err)
	files := certs.Files{Cert: filepath.Join(t.TempDir(), "cert.pem"), Key: filepath.Join(t.TempDir(), "key.pem")}
	a.must(os.WriteFile(files.Cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600))
	a.must(os.WriteFile(files.Key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
	return files
}

// TestListeners logs in to each listener of the leader and of the followers, and gives permissions by ACLs.
func TestListeners(t *testing.T) {
	server := selfSigned(t, "broker")
	billing := selfSigned(t, "billing")
	var bySASL, byCertificate [3]string
	a := startCluster(t, localcluster.Options{Servers: 3, Secure: true,
		Streams: map[string]any{"storage": "replicated", "tls_min_version": "1.2", "tls_cert": server.Cert, "tls_key": server.Key, "tls_client_ca": billing.Cert},
		Configure: func(node int, c map[string]any) {
			bySASL[node] = ports.Address(t)
			byCertificate[node] = ports.Address(t)
			streams := maps.Clone(c["streams"].(map[string]any))
			streams["listeners"] = []string{"a://" + bySASL[node] + "?auth=sasl", "b://" + byCertificate[node] + "?auth=mtls"}
			c["streams"] = streams
		}})
	newToken := func(args ...string) string {
		return strings.TrimSpace(a.run("", a.weir, append([]string{"token", "create", "--file", filepath.Join(a.Dir(), "tokens.json")}, args...)...))
	}
	newToken("billing")
	newToken(a.Servers()[0].Name)
	password := newToken("root", "--role", "admin", "--scram")
	asRoot := kgo.SASL(scram.Auth{User: "root", Pass: password}.AsSha512Mechanism())
	a.awaitReplicas()
	a.cli("stream", "create", "t", "--if-not-exists")
	trusted, err := tls.LoadX509KeyPair(server.Cert, server.Key)
	a.must(err)
	security := func(own ...certs.Files) *tls.Config {
		c := &tls.Config{RootCAs: x509.NewCertPool(), MaxVersion: tls.VersionTLS12, ServerName: "127.0.0.1"}
		c.RootCAs.AddCert(trusted.Leaf)
		for _, files := range own {
			pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
			a.must(err)
			c.Certificates = append(c.Certificates, pair)
		}
		return c
	}
	connect := func(address string, c *tls.Config, options ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(append(options, kgo.SeedBrokers(address), kgo.DialTLSConfig(c))...)
		a.must(err)
		t.Cleanup(client.Close)
		return client
	}
	asBroker := security(a.Files("user"))
	asBroker.MaxVersion = tls.VersionTLS13
	asBroker.NextProtos = []string{kafka.RelayProtocol}
	asBroker.InsecureSkipVerify = true // Only the server's check is of interest.
	for i, n := range a.Servers() {
		a.awaitBrokers(connect(bySASL[i], security(), asRoot), bySASL[:])
		a.awaitBrokers(connect(byCertificate[i], security(billing)), byCertificate[:])
		a.awaitBrokers(connect(n.Kafka, security(a.Files("user")), asRoot), a.brokers())
		for what, client := range map[string]*kgo.Client{
			"no password":             connect(bySASL[i], security(billing)),
			"no certificate":          connect(byCertificate[i], security()),
			"an unknown CA":           connect(byCertificate[i], security(selfSigned(t, "billing"))),
			"a name without a token":  connect(byCertificate[i], security(a.Files("user"))),
			"a server's certificate":  connect(byCertificate[i], security(a.Files(a.Servers()[0].Name))),
			"only a password":         connect(n.Kafka, security(), asRoot),
			"only a certificate":      connect(n.Kafka, security(billing)),
			"the protocol of brokers": connect(n.Kafka, asBroker, asRoot),
		} {
			if client.Ping(a.ctx) == nil {
				t.Errorf("%s has admitted a client with %s", n.Name, what)
			}
		}
	}

	produce := func() error {
		return connect(byCertificate[0], security(billing)).ProduceSync(a.ctx, &kgo.Record{Topic: "t", Value: []byte("allowed")}).FirstErr()
	}
	create := func(n *localcluster.Node) error {
		_, err := n.Client(token.Read).CreateStream(a.ctx, "t-"+n.Name, apistreams.Spec{})
		return err
	}
	if err := produce(); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("producing without a permission: %v", err)
	}
	for _, n := range a.Servers() {
		if e, ok := errors.AsType[*api.Error](create(n)); !ok || e.Code != api.CodeForbidden {
			t.Errorf("creating a stream on %s without a permission: %v", n.Name, e)
		}
	}
	acls := kadm.NewACLs().Topics("t").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpWrite, kadm.OpCreate).Allow("User:*")
	_, err = kadm.NewClient(connect(bySASL[0], security(), asRoot)).CreateACLs(a.ctx, acls)
	a.must(errors.Join(err, produce()))
	for _, n := range a.Servers() {
		a.must(create(n))
	}
	// kcat has an old librdkafka, whose final SCRAM message repeats a part of the nonce.
	a.contains(a.run("", "kcat", "-b", bySASL[1], "-m", "30", "-X", "security.protocol=SASL_SSL", "-X", "sasl.mechanism=SCRAM-SHA-256",
		"-X", "sasl.username=root", "-X", "sasl.password="+password, "-X", "ssl.ca.location="+server.Cert,
		"-X", "ssl.endpoint.identification.algorithm=none", "-C", "-e", "-t", "t"), "allowed")

	a.awaitPartition("t", 3, 3, asRoot, kgo.DialTLSConfig(security(billing)))
	a.must(a.awaitReplicas().Stop(a.ctx))
	a.awaitPartition("t", 2, 2, asRoot, kgo.DialTLSConfig(security(billing)))
}

// awaitBrokers waits until the seed broker of a client advertises some addresses.
func (a *agent) awaitBrokers(c *kgo.Client, want []string) {
	a.t.Helper()
	a.eventually(func() error {
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(a.ctx, c.SeedBrokers()[0])
		if err != nil {
			return err
		}
		var got []string
		for _, b := range resp.Brokers {
			got = append(got, net.JoinHostPort(b.Host, fmt.Sprint(b.Port)))
		}
		if len(got) != len(want) {
			return fmt.Errorf("the brokers are %v, want %v", got, want)
		}
		a.contains(fmt.Sprint(got), want...)
		return nil
	})
}

package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"testing"
	"time"
)

func TestBrokerRole(t *testing.T) {
	ca, root, err := NewAuthority("test", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	for role, accepted := range map[Role]map[Role]bool{
		Broker: {Broker: true, Agent: true, Server: false},
		Agent:  {Broker: false, Agent: true, Server: false},
	} {
		pair, issueErr := ca.Issue(Wanted{Role: role, Name: "n", TTL: time.Hour}, time.Now())
		id, err := FromPEM(root.Cert, pair.Cert, pair.Key, Options{})
		if err := errors.Join(issueErr, err); err != nil {
			t.Fatal(err)
		}
		if _, _, err := id.Executor("job", "job.1", time.Hour); err != nil || id.Role() != Agent || id.MayBeBroker() != (role == Broker) {
			t.Errorf("%s: has the role %s, may be a broker: %t, %v", role, id.Role(), id.MayBeBroker(), err)
		}
		peer := tls.ConnectionState{PeerCertificates: []*x509.Certificate{id.current().own.Leaf}}
		for required, want := range accepted {
			if err := id.ServerConfig(required).VerifyConnection(peer); (err == nil) != want {
				t.Errorf("%s at a port for %s: %v", role, required, err)
			}
		}
	}
}

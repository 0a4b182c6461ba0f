package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
)

// External holds credentials from outside the cluster, which a port uses for clients that already have a PKI: a server
// certificate that they trust, the CA of their certificates, or both. It reloads its files as an [Identity] does.
type External struct{ id *Identity }

// LoadExternal reads the files. CA may be empty, and so may Cert together with Key.
func LoadExternal(files Files, o Options) (*External, error) {
	id := newIdentity(files, o)
	id.external = true
	id.mu.versions = id.fileVersions()
	var err error
	id.mu.credentials, err = id.read()
	return &External{id}, err
}

func readExternal(files Files) (_ *credentials, err error) {
	t := &credentials{roots: x509.NewCertPool()}
	if files.Key != "" {
		if err := CheckPrivate(files.Key); err != nil {
			return nil, fmt.Errorf("certs: the key %w", err)
		}
		if t.own, err = tls.LoadX509KeyPair(files.Cert, files.Key); err != nil {
			return nil, fmt.Errorf("certs: %s and %s: %w", files.Cert, files.Key, err)
		}
	}
	if files.CA == "" {
		return t, nil
	}
	if t.ca, err = os.ReadFile(files.CA); err != nil {
		return nil, fmt.Errorf("certs: %w", err)
	}
	roots, err := parseCertificates(files.CA, t.ca)
	for _, c := range roots {
		t.roots.AddCert(c)
	}
	return t, err
}

// Extend makes a configuration from [Identity.ServerConfig] present the external certificate, and also accept the clients of
// the external CA.
func (e *External) Extend(config *tls.Config) {
	if e.id.files.Cert != "" {
		config.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &e.id.current().own, nil }
	}
	if e.id.files.CA == "" {
		return
	}
	inCluster := config.VerifyConnection
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		// An agent can sign certificates. A chain with a role must therefore obey the cluster's rules, whatever the file has.
		hasRole := slices.ContainsFunc(cs.PeerCertificates, func(c *x509.Certificate) bool {
			_, err := RoleOf(c)
			return err == nil
		})
		if hasRole {
			return inCluster(cs)
		}
		return e.verify(cs.PeerCertificates)
	}
}

func (e *External) verify(chain []*x509.Certificate) error {
	if len(chain) == 0 {
		return errors.New("certs: the peer presented no certificate")
	}
	o := x509.VerifyOptions{
		Roots: e.id.current().roots, Intermediates: x509.NewCertPool(), CurrentTime: e.id.opts.Now(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	for _, c := range chain[1:] {
		o.Intermediates.AddCert(c)
	}
	if _, err := chain[0].Verify(o); err != nil {
		return fmt.Errorf("certs: the certificate of %q by the CA in %s: %w", chain[0].Subject.CommonName, e.id.files.CA, err)
	}
	return nil
}

// ClientName returns the common name in the certificate of a verified peer, or "" if that is a process of the cluster.
func ClientName(cs tls.ConnectionState) string {
	if role, name, err := PeerOf(&cs); err != nil || role == Client {
		return name
	}
	return ""
}

package certs

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// Files holds the paths of a process's CA, certificate and key. All three are required.
type Files struct{ CA, Cert, Key string }

// Given reports whether any file is named.
func (f Files) Given() bool { return f != Files{} }

// Check returns an error if only some of the paths are set.
func (f Files) Check() error {
	if !f.Given() || f.CA != "" && f.Cert != "" && f.Key != "" {
		return nil
	}
	return errors.New("certs: the CA, certificate and key must be set together: set all three, or none")
}

// Options of an Identity.
type Options struct {
	// Now is the clock; default time.Now.
	Now func() time.Time
	// Recheck is the minimum interval between checks for changed files; default 1 s.
	Recheck time.Duration
	// Reloaded is called after each reload, with an error if the new files are invalid and the old credentials stay in
	// use. It is called during handshakes, and must not block.
	Reloaded func(error)
}

// Identity holds a process's credentials and trusted CAs. Its TLS configurations read them at each handshake, so
// certificates and CAs can be rotated without a restart. They authorize peers by role, and accept an agent's signature
// only for executors, so a stolen agent key cannot join the Raft quorum.
type Identity struct {
	files    Files
	fixed    bool // created by FromPEM: there are no files to reload
	external bool // belongs to an External
	opts     Options
	mu       struct {
		sync.Mutex
		credentials *credentials
		checkedAt   time.Time
		versions    [3]fileVersion
	}
}

// credentials is one immutable set of CAs, certificate and key.
type credentials struct {
	roots *x509.CertPool
	ca    []byte // PEM of roots
	own   tls.Certificate
	// signer is the intermediate CA for executors, with the same key as own. In files from earlier releases it is the
	// same certificate as own. It is nil for roles that do not sign.
	signer *x509.Certificate
	role   Role
	job    string // of an executor
}

type fileVersion struct {
	mod  time.Time
	size int64
}

// Load reads the files and checks that they belong together.
func Load(files Files, o Options) (*Identity, error) {
	if files.CA == "" || files.Cert == "" || files.Key == "" {
		return nil, errors.New("certs: name the files of a CA, a certificate and a key")
	}
	id := newIdentity(files, o)
	id.mu.versions = id.fileVersions()
	t, err := id.read()
	if err != nil {
		return nil, err
	}
	id.mu.credentials, id.mu.checkedAt = t, id.opts.Now()
	return id, nil
}

// FromPEM returns an identity that has no files, such as an executor's. Only Replace changes it.
func FromPEM(ca, cert, key []byte, o Options) (*Identity, error) {
	id := newIdentity(Files{"the CA", "the certificate", "the key"}, o)
	id.fixed = true
	t, err := id.parse(ca, cert, key)
	if err != nil {
		return nil, err
	}
	id.mu.credentials = t
	return id, nil
}

// Replace replaces the credentials of an identity from FromPEM. Open connections are unaffected. New connections use
// the new credentials, even through existing TLS configurations. After an error the old credentials remain.
func (id *Identity) Replace(ca, cert, key []byte) error {
	t, err := id.parse(ca, cert, key)
	if err != nil {
		return err
	}
	id.mu.Lock()
	defer id.mu.Unlock()
	id.mu.credentials = t
	return nil
}

func newIdentity(files Files, o Options) *Identity {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Recheck <= 0 {
		o.Recheck = time.Second
	}
	if o.Reloaded == nil {
		o.Reloaded = func(error) {}
	}
	return &Identity{files: files, opts: o}
}

// Role returns the identity's role.
func (id *Identity) Role() Role { return id.current().role }

// MayBeBroker reports whether the identity is a server's or a broker's.
func (id *Identity) MayBeBroker() bool { return id.Role() == Server || isBroker(id.current().own.Leaf) }

// ServerConfig returns the configuration of a listener that accepts peers with the given roles.
func (id *Identity) ServerConfig(allowed ...Role) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		SessionTicketsDisabled: true, // every connection is verified against the current files
		ClientAuth:             tls.RequireAnyClientCert,
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &id.current().own, nil },
		VerifyConnection: func(cs tls.ConnectionState) error {
			return id.verify(cs, x509.ExtKeyUsageClientAuth, allowed)
		},
	}
}

// ClientConfig returns the configuration for dialling peers with the given roles.
func (id *Identity) ClientConfig(allowed ...Role) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		// crypto/tls would verify host names, which do not identify peers here. verify does all the other checks.
		InsecureSkipVerify:   true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &id.current().own, nil },
		VerifyConnection: func(cs tls.ConnectionState) error {
			return id.verify(cs, x509.ExtKeyUsageServerAuth, allowed)
		},
	}
}

// PeerOf returns the role and name in the peer's certificate. The connection must have been verified.
func PeerOf(cs *tls.ConnectionState) (Role, string, error) {
	if cs == nil || len(cs.PeerCertificates) == 0 {
		return "", "", errors.New("certs: the peer presented no certificate")
	}
	role, err := RoleOf(cs.PeerCertificates[0])
	return role, cs.PeerCertificates[0].Subject.CommonName, err
}

// JobOf returns the job in an executor's certificate. The connection must have been verified.
func JobOf(cs *tls.ConnectionState) (string, error) {
	if cs == nil || len(cs.PeerCertificates) == 0 {
		return "", errors.New("certs: the peer presented no certificate")
	}
	_, job, err := roleAndJob(cs.PeerCertificates[0])
	return job, err
}

func (id *Identity) verify(cs tls.ConnectionState, usage x509.ExtKeyUsage, allowed []Role) error {
	if len(cs.PeerCertificates) == 0 {
		return errors.New("certs: the peer presented no certificate")
	}
	own, leaf := id.current(), cs.PeerCertificates[0]
	role, job, err := own.verifyChain(cs.PeerCertificates, usage, id.opts.Now())
	if err != nil {
		return err
	}
	if !slices.Contains(allowed, role) && !(slices.Contains(allowed, Broker) && isBroker(leaf)) {
		return fmt.Errorf("certs: %q has the role %s, but %s is required", leaf.Subject.CommonName, role, either(allowed))
	}
	if own.role == Executor && role == Executor && own.job != job {
		return fmt.Errorf("certs: %q is an executor of job %q, but this executor belongs to %q", leaf.Subject.CommonName, job, own.job)
	}
	return nil
}

// verifyChain returns the role and job of a valid chain. The leaf must be signed by a root or, if it is an executor's,
// by an agent or server whose certificate a root has signed.
func (t *credentials) verifyChain(chain []*x509.Certificate, usage x509.ExtKeyUsage, now time.Time) (Role, string, error) {
	leaf := chain[0]
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	found, err := leaf.Verify(x509.VerifyOptions{Roots: t.roots, Intermediates: intermediates, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage}})
	if err != nil {
		return "", "", fmt.Errorf("certs: the certificate of %q: %w", leaf.Subject.CommonName, err)
	}
	role, job, err := roleAndJob(leaf)
	if err != nil {
		return "", "", err
	}
	for _, c := range found {
		if len(c) == 2 {
			return role, job, nil
		}
		if by, err := RoleOf(c[1]); len(c) == 3 && role == Executor && err == nil && (by == Agent || by == Server) {
			return role, job, nil
		}
	}
	return "", "", fmt.Errorf("certs: the certificate of %q, role %s, is signed by an issuer that may not sign it", leaf.Subject.CommonName, role)
}

// Executor issues the PEM credentials of an executor of the job: the CA, and a pair signed by this identity, which must
// be an agent's or a server's. The certificate expires no later than this identity's.
func (id *Identity) Executor(job, name string, ttl time.Duration) (ca []byte, pair Pair, err error) {
	return id.executor(job, name, ttl, nil)
}

// Listener is like [Identity.Executor], for a child process that accepts clients at this agent's address. Its
// certificate has the agent's host names and addresses, which those clients compare.
func (id *Identity) Listener(name string, ttl time.Duration) (Pair, error) {
	own := id.current().own.Leaf
	hosts := slices.Clone(own.DNSNames)
	for _, ip := range own.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	_, pair, err := id.executor("@"+name, name, ttl, hosts) // No job has such a name.
	return pair, err
}

func (id *Identity) executor(job, name string, ttl time.Duration, hosts []string) (ca []byte, pair Pair, err error) {
	t := id.current()
	key, ok := t.own.PrivateKey.(crypto.Signer)
	if !ok || t.role != Agent && t.role != Server || t.signer == nil {
		return nil, Pair{}, fmt.Errorf("certs: %s, with the role %s, cannot sign executor certificates: reissue it with weir tls cert", id.files.Cert, t.role)
	}
	if job == "" {
		return nil, Pair{}, errors.New("certs: an executor certificate requires a job")
	}
	// The name is only for display; the job determines the permissions. Keep its end, which has the executor's number.
	name = name[max(0, len(name)-maxName):]
	a := &Authority{t.signer, key}
	if pair, err = a.Issue(Wanted{Role: Executor, Name: name, Job: job, Hosts: hosts, TTL: ttl}, id.opts.Now()); err != nil {
		return nil, Pair{}, err
	}
	pair.Cert = append(pair.Cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: t.signer.Raw})...)
	return bytes.Clone(t.ca), pair, nil
}

func either(roles []Role) string {
	names := make([]string, len(roles))
	for i, r := range roles {
		names[i] = string(r)
	}
	return strings.Join(names, " or ")
}

// current returns the credentials, after reloading the files if they have changed.
func (id *Identity) current() *credentials {
	id.mu.Lock()
	defer id.mu.Unlock()
	at := id.opts.Now()
	if id.fixed || at.Sub(id.mu.checkedAt) < id.opts.Recheck {
		return id.mu.credentials
	}
	id.mu.checkedAt = at
	versions := id.fileVersions()
	if versions == id.mu.versions {
		return id.mu.credentials
	}
	t, err := id.read()
	if err == nil {
		// Only a success updates the versions, so a half-replaced pair is read again.
		id.mu.credentials = t
		id.mu.versions = versions
	}
	id.opts.Reloaded(err)
	return id.mu.credentials
}

func (id *Identity) fileVersions() (all [3]fileVersion) {
	if id.fixed {
		return all
	}
	for i, name := range []string{id.files.CA, id.files.Cert, id.files.Key} {
		if info, err := os.Stat(name); err == nil {
			all[i] = fileVersion{info.ModTime(), info.Size()}
		}
	}
	return all
}

func (id *Identity) read() (*credentials, error) {
	if id.external {
		return readExternal(id.files)
	}
	if err := CheckPrivate(id.files.Key); err != nil {
		return nil, fmt.Errorf("certs: the key %w", err)
	}
	var parts [3][]byte
	for i, name := range []string{id.files.CA, id.files.Cert, id.files.Key} {
		data, err := os.ReadFile(name)
		if err != nil {
			return nil, fmt.Errorf("certs: %w", err)
		}
		parts[i] = data
	}
	return id.parse(parts[0], parts[1], parts[2])
}

func (id *Identity) parse(ca, cert, key []byte) (*credentials, error) {
	t := &credentials{roots: x509.NewCertPool(), ca: ca}
	roots, err := parseCertificates(id.files.CA, ca)
	if err != nil {
		return nil, err
	}
	for _, c := range roots {
		t.roots.AddCert(c)
	}
	if t.own, err = tls.X509KeyPair(cert, key); err != nil {
		return nil, fmt.Errorf("certs: %s and %s: %w", id.files.Cert, id.files.Key, err)
	}
	chain := []*x509.Certificate{t.own.Leaf}
	for _, der := range t.own.Certificate[1:] {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("certs: %s: %w", id.files.Cert, err)
		}
		chain = append(chain, c)
	}
	if chain[0].IsCA {
		t.signer = chain[0]
		if c := leafOf(chain); c != nil {
			chain = append([]*x509.Certificate{c}, chain...)
			t.own.Certificate = [][]byte{c.Raw}
			t.own.Leaf = c
		}
	}
	if t.role, t.job, err = t.verifyChain(chain, x509.ExtKeyUsageAny, id.opts.Now()); err != nil {
		return nil, fmt.Errorf("certs: %s by the CA in %s: %w", id.files.Cert, id.files.CA, err)
	}
	return t, nil
}

// leafOf returns the non-CA certificate that follows the first one and has the same key, or nil.
func leafOf(chain []*x509.Certificate) *x509.Certificate {
	key, ok := chain[0].PublicKey.(interface{ Equal(crypto.PublicKey) bool })
	for _, c := range chain[1:] {
		if ok && !c.IsCA && key.Equal(c.PublicKey) {
			return c
		}
	}
	return nil
}

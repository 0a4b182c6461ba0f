// Package certs issues and verifies the certificates for mutual TLS between the processes of a cluster.
//
// An [Authority] is the cluster's private CA. A certificate carries its [Role] as a URI SAN, such as
// "weir://role/server". An [Identity] holds a process's CA, certificate and key, and creates TLS configurations. An
// agent's identity also signs the certificates of the executors that the agent starts.
//
// Invariants:
//
//  1. Connections use TLS 1.3, and both sides present a certificate. It must chain to the cluster's CA, be within its
//     validity period, and have a role that the peer allows.
//  2. Host names are not verified, because agents move and have many addresses. The role is verified instead, so an
//     agent's key cannot impersonate a server. Certificates still carry host names, for browsers and other clients.
//  3. A certificate that an agent or server has signed is valid only for an executor, and names the job:
//     "weir://role/executor?job=clicks". Executors of different jobs reject each other, because they run user code.
//  4. A key file is created with mode 0600, and is rejected if anyone but its owner and group can read it. No file is
//     ever overwritten.
//  5. Changed files are reloaded during a handshake, at most once a second. If they are invalid, the old credentials
//     stay in use until they expire. Executors have no files: their agent sends them renewed credentials.
//
// An Identity starts no goroutine, and is safe for concurrent use.
package certs

import (
	"crypto/x509"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// Role is the role of a certificate's owner in the cluster.
type Role string

// The roles. A server is an agent too.
const (
	Server   Role = "server"
	Agent    Role = "agent"
	Executor Role = "executor"
	Client   Role = "client"
	// Broker is an agent that may also write stream replicas and serve partitions. Its certificate names the role Agent with a
	// parameter, so that the programs of jobs, which may be built with an earlier release, accept it. [RoleOf] returns Agent.
	Broker Role = "broker"
)

// Roles lists all roles.
var Roles = []Role{Server, Agent, Executor, Client, Broker}

// ParseRole validates the name of a role.
func ParseRole(s string) (Role, error) {
	if r := Role(s); slices.Contains(Roles, r) {
		return r, nil
	}
	return "", fmt.Errorf("certs: %q is not a role: it must be one of server, agent, executor, client, broker", s)
}

// uri returns the URI SAN of a role. job is set only for executors.
func (r Role) uri(job string) *url.URL {
	u := &url.URL{Scheme: "weir", Host: "role", Path: "/" + string(r)}
	if r == Broker {
		u.Path = "/" + string(Agent)
		u.RawQuery = "broker=true"
	}
	if job != "" {
		u.RawQuery = url.Values{"job": {job}}.Encode()
	}
	return u
}

// isBroker reports whether a certificate with exactly one role was issued for [Broker].
func isBroker(c *x509.Certificate) bool {
	return slices.ContainsFunc(c.URIs, func(u *url.URL) bool { return u.String() == Broker.uri("").String() })
}

// RoleOf returns the role of a certificate, which must have exactly one.
func RoleOf(c *x509.Certificate) (Role, error) {
	role, _, err := roleAndJob(c)
	return role, err
}

// roleAndJob is like RoleOf, and also returns the certificate's job, or "".
func roleAndJob(c *x509.Certificate) (Role, string, error) {
	var found []*url.URL
	for _, u := range c.URIs {
		if u.Scheme == "weir" && u.Host == "role" {
			found = append(found, u)
		}
	}
	if len(found) != 1 {
		return "", "", fmt.Errorf("certs: certificate of %q names %d roles, not one: create it with weir tls cert", c.Subject.CommonName, len(found))
	}
	role, err := ParseRole(strings.TrimPrefix(found[0].Path, "/"))
	return role, found[0].Query().Get("job"), err
}

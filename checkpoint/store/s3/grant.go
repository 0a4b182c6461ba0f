package s3

import (
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/weirflow/weir/checkpoint/store/object"
)

// leased provides the current credentials of a lease, which package object renews.
type leased struct{ lease *object.Lease }

// RetrieveWithCredContext implements credentials.Provider.
func (l leased) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return l.Retrieve()
}

// Retrieve implements credentials.Provider.
func (l leased) Retrieve() (credentials.Value, error) {
	g := l.lease.Current()
	return credentials.Value{AccessKeyID: g.Key, SecretAccessKey: g.Secret, SessionToken: g.Token, SignerType: credentials.SignatureV4}, nil
}

// IsExpired implements credentials.Provider. It keeps the client from caching what the lease caches.
func (leased) IsExpired() bool { return true }

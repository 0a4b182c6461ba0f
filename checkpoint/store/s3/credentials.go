package s3

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// chain takes credentials from the first provider that has some, and stays with it.
//
// The client's own credentials.Chain drops the errors of providers and sends what it then can't sign unsigned: one
// stumble of the metadata service, at the renewal of a role, and the bucket answers that access is denied.
// Here such an error is that of the request, and the next try asks again.
type chain struct {
	providers []credentials.Provider
	found     credentials.Provider // guarded by the lock of credentials.Credentials, as is asked
	asked     time.Time
	mu        struct {
		sync.Mutex
		missing error // why there are no credentials, nil if there are some
	}
}

func defaultChain() *chain {
	return &chain{providers: []credentials.Provider{
		&credentials.EnvAWS{}, &credentials.EnvMinio{}, &credentials.FileAWSCredentials{}, &credentials.IAM{},
	}}
}

// RetrieveWithCredContext implements credentials.Provider.
func (c *chain) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	if c.found != nil {
		v, err := c.found.RetrieveWithCredContext(cc)
		if err == nil && !signs(v) {
			err = errNone
		}
		if err != nil {
			return credentials.Value{}, fmt.Errorf("renewing credentials: %w", err)
		}
		return v, nil
	}
	var why []error
	for _, p := range c.providers {
		v, err := p.RetrieveWithCredContext(cc)
		if err == nil && signs(v) {
			c.found = p
			c.lacks(nil)
			return v, nil
		}
		if err != nil && (assigned(p) || busy(err)) {
			return credentials.Value{}, fmt.Errorf("requesting credentials: %w", err)
		}
		if err != nil {
			why = append(why, err)
		}
	}
	c.asked = time.Now()
	c.lacks(errors.Join(append(why, errNone)...))
	return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
}

var errNone = errors.New("no credentials are set")

func signs(v credentials.Value) bool { return v.AccessKeyID != "" && v.SecretAccessKey != "" }

// assigned reports whether a provider's role is one that the environment names, as in containers and pods. That it can't
// be had now does not mean that there is none (AWS SDKs and Tools Reference Guide, "Container credential provider" and
// "Assume role with web identity").
func assigned(p credentials.Provider) bool {
	_, role := p.(*credentials.IAM)
	return role && os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE")+os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")+
		os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != ""
}

// busy reports whether a metadata service is there and can't answer now. Its answers are known by their status line
// alone (credentials/iam_aws.go), and it refuses who asks too often (Amazon EC2 User Guide, "Query throttling").
func busy(err error) bool {
	status := err.Error()
	return strings.HasPrefix(status, "429 ") || len(status) > 4 && status[0] == '5' && status[3] == ' '
}

// Retrieve implements credentials.Provider.
func (c *chain) Retrieve() (credentials.Value, error) { return c.RetrieveWithCredContext(nil) }

// IsExpired implements credentials.Provider. Where there are none, they are looked for again after a while.
func (c *chain) IsExpired() bool {
	if c.found != nil {
		return c.found.IsExpired()
	}
	return time.Since(c.asked) > time.Minute
}

func (c *chain) lacks(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.missing = err
}

// missing says why requests are not signed, nil if they are.
func (c *chain) missing() error {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.missing
}

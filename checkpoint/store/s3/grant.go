package s3

import (
	"context"
	"fmt"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/weirflow/weir/checkpoint/store/object"
)

// granted are credentials that somebody hands out for a while.
type granted struct {
	credentials.Expiry
	ctx   context.Context // with what the caller's has, but for its end
	grant func(context.Context) (object.Grant, error)
}

const (
	askFor     = time.Minute      // that long
	askEarlier = 2 * time.Minute  // than they expire
	askAgain   = 15 * time.Minute // where nobody says when they do
)

func grantedBy(ctx context.Context, grant func(context.Context) (object.Grant, error)) *credentials.Credentials {
	return credentials.New(&granted{ctx: context.WithoutCancel(ctx), grant: grant})
}

// RetrieveWithCredContext implements credentials.Provider.
func (g *granted) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return g.Retrieve()
}

// Retrieve implements credentials.Provider.
func (g *granted) Retrieve() (credentials.Value, error) {
	ctx, cancel := context.WithTimeout(g.ctx, askFor)
	defer cancel()
	c, err := g.grant(ctx)
	if err != nil {
		return credentials.Value{}, fmt.Errorf("requesting credentials: %w", err)
	}
	if c.Until.IsZero() {
		c.Until = time.Now().Add(askAgain)
	}
	g.SetExpiration(c.Until, min(askEarlier, time.Until(c.Until)/2))
	return credentials.Value{AccessKeyID: c.Key, SecretAccessKey: c.Secret, SessionToken: c.Token, SignerType: credentials.SignatureV4}, nil
}

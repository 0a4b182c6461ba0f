package object

import (
	"context"
	"time"
)

// Grant holds temporary credentials, such as those vended by a table catalog.
type Grant struct {
	Key, Secret, Token string
	Until              time.Time // the expiry time; zero if unknown
}

type grantKey struct{}

// WithGrant makes S3 buckets that are opened with the context use the credentials from grant instead of the default
// credentials. grant is called again when they expire.
func WithGrant(ctx context.Context, grant func(context.Context) (Grant, error)) context.Context {
	return context.WithValue(ctx, grantKey{}, grant)
}

// Granted returns the function that was passed to [WithGrant], or nil if there is none.
func Granted(ctx context.Context) func(context.Context) (Grant, error) {
	grant, _ := ctx.Value(grantKey{}).(func(context.Context) (Grant, error))
	return grant
}

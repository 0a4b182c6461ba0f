package object

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"
)

// Grant holds temporary credentials, such as those vended by a table catalog. Key and Secret are for S3 only. Token is
// the session token of S3, the shared access signature of Azure, or the OAuth 2.0 access token of Google Cloud Storage.
type Grant struct {
	Key, Secret, Token string
	Until              time.Time // the expiry time; zero if unknown
}

// ErrCredentials is wrapped by the error for a request whose temporary credentials the store has rejected.
var ErrCredentials = errors.New("the store rejected the temporary credentials")

const (
	renewBefore = 5 * time.Minute  // the expiry, or after half of a shorter lifetime
	renewEvery  = 15 * time.Minute // if the expiry time is unknown
	renewPause  = time.Second      // at least between two renewals that no rejection has caused
)

// Lease caches the temporary credentials of a bucket. It renews them shortly before they expire, and when the store
// rejects them, because the expiry time may be unknown or a clock may be wrong. It is safe for concurrent use.
type Lease struct {
	scope    string
	renew    func(context.Context) (Grant, error)
	renewing chan struct{} // holds a value during a renewal
	mu       struct {
		sync.Mutex
		grant      Grant
		generation int // of grant
		due        time.Time
		rejected   bool // the store has rejected grant
		onTrial    bool // no request has succeeded since a rejection
	}
}

// NewLease returns a lease for the bucket of a URL. It calls renew when it needs credentials.
func NewLease(location string, renew func(context.Context) (Grant, error)) *Lease {
	root, _, _, _ := Split(location) // An invalid URL cannot be opened.
	return &Lease{scope: root + "/", renew: renew, renewing: make(chan struct{}, 1)}
}

// Covers reports whether the lease is for the bucket of a URL.
func (l *Lease) Covers(location string) bool {
	root, _, _, err := Split(location)
	return err == nil && strings.HasPrefix(root+"/", l.scope)
}

// Set replaces the credentials by newer ones.
func (l *Lease) Set(g Grant) {
	wait := renewEvery
	if !g.Until.IsZero() {
		life := time.Until(g.Until)
		wait = max(life-min(renewBefore, life/2), renewPause)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.grant = g
	l.mu.due = time.Now().Add(wait)
	l.mu.rejected = false
	l.mu.generation++
}

// Current returns the cached credentials. A bucket that [Open] returns renews them before each request if necessary.
func (l *Lease) Current() Grant {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.grant
}

// refresh renews the credentials if that is due, and returns their generation.
func (l *Lease) refresh(ctx context.Context) (generation int, _ error) {
	if generation, fresh := l.fresh(); fresh {
		return generation, nil
	}
	select {
	case l.renewing <- struct{}{}:
		defer func() { <-l.renewing }()
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
	if generation, fresh := l.fresh(); fresh {
		return generation, nil
	}
	g, err := l.renew(ctx)
	if err == nil {
		l.Set(g)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		// An outage of the issuer does not matter while the credentials may still be valid.
		until := l.mu.grant.Until
		if l.mu.generation == 0 || l.mu.rejected || !until.IsZero() && time.Until(until) <= 0 {
			return 0, fmt.Errorf("requesting temporary credentials: %w", err)
		}
		wait := time.Minute
		if !until.IsZero() {
			wait = max(min(wait, time.Until(until)/2), renewPause)
		}
		l.mu.due = time.Now().Add(wait)
	}
	return l.mu.generation, nil
}

func (l *Lease) fresh() (generation int, _ bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.generation, !l.mu.rejected && time.Now().Before(l.mu.due)
}

// do runs a request with valid credentials. If the store rejects them, the request has had no effect, and is repeated
// once with new ones. A nil lease only runs the request.
func (l *Lease) do(ctx context.Context, request func(context.Context) error) (err error) {
	if l == nil {
		return request(ctx)
	}
	for range 2 {
		var generation int
		if generation, err = l.refresh(ctx); err != nil {
			return err
		}
		if err = request(ctx); !l.record(generation, errors.Is(err, ErrCredentials)) {
			break
		}
	}
	return err
}

// record notes whether the store has rejected credentials, and reports whether others may succeed. If the replacement
// of rejected credentials is rejected too, the cause is a missing permission, and the issuer is not asked again.
func (l *Lease) record(generation int, rejected bool) (repeat bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case generation != l.mu.generation || l.mu.rejected:
		return rejected
	case !rejected:
		l.mu.onTrial = false
		return false
	case l.mu.onTrial:
		return false
	}
	l.mu.rejected, l.mu.onTrial = true, true
	return true
}

type leaseKey struct{}

// WithLease makes the lease's bucket use its credentials instead of the default ones, if it is opened with the context.
// A nil lease has no effect.
func WithLease(ctx context.Context, l *Lease) context.Context {
	if l == nil {
		return ctx
	}
	return context.WithValue(ctx, leaseKey{}, l)
}

// Leased returns the lease of a context, or nil. An [Opener] gets only a lease that covers its bucket.
func Leased(ctx context.Context) *Lease {
	l, _ := ctx.Value(leaseKey{}).(*Lease)
	return l
}

// WithGrant makes S3 buckets that are opened with the context use the credentials from grant instead of the default
// credentials. grant is called again when they expire.
func WithGrant(ctx context.Context, grant func(context.Context) (Grant, error)) context.Context {
	var l *Lease
	if grant != nil {
		l = &Lease{scope: "s3://", renew: grant, renewing: make(chan struct{}, 1)}
	}
	return context.WithValue(ctx, leaseKey{}, l)
}

// Granted returns the function that was passed to [WithGrant] or [NewLease], or nil if there is none.
func Granted(ctx context.Context) func(context.Context) (Grant, error) {
	if l := Leased(ctx); l != nil {
		return l.renew
	}
	return nil
}

package object

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
)

// issuer numbers its tokens, and is also the store that checks them.
type issuer struct {
	Bucket
	lease *Lease
	life  time.Duration // 0 states no expiry time
	mu    sync.Mutex
	n     int
	valid map[string]bool
	down  bool
}

func (i *issuer) renew(context.Context) (Grant, error) {
	time.Sleep(time.Millisecond) // Other requests arrive meanwhile.
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.down {
		return Grant{}, errors.New("the issuer is down")
	}
	i.n++
	g := Grant{Token: fmt.Sprint(i.n)}
	i.valid[g.Token] = true
	if i.life != 0 {
		g.Until = time.Now().Add(i.life)
	}
	return g, nil
}

func (i *issuer) Stat(_ context.Context, name string) (Info, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if g := i.lease.Current(); !i.valid[g.Token] || name == "forbidden" {
		return Info{}, ErrCredentials
	}
	return Info{}, nil
}

// newIssuer returns a function that sends requests concurrently, and checks their errors and the number of tokens.
func newIssuer(t *testing.T, life time.Duration) (*issuer, func(name, wantErr string, wantIssued int)) {
	i := &issuer{life: life, valid: map[string]bool{}}
	i.lease = NewLease("s3://lake/table", i.renew)
	b := &retrying{Bucket: i, policy: store.RetryPolicy{}, lease: i.lease}
	return i, func(name, wantErr string, wantIssued int) {
		t.Helper()
		errs := make([]error, 8)
		var group sync.WaitGroup
		for k := range errs {
			group.Go(func() { _, errs[k] = b.Stat(t.Context(), name) })
		}
		group.Wait()
		for _, err := range errs {
			if (err == nil) != (wantErr == "") || err != nil && !strings.Contains(err.Error(), wantErr) || i.n != wantIssued {
				t.Fatalf("got %v after %d tokens, want %q after %d", err, i.n, wantErr, wantIssued)
			}
		}
	}
}

func TestLeaseRenewsBeforeExpiry(t *testing.T) {
	for life, due := range map[time.Duration]time.Duration{time.Hour: 55 * time.Minute, 4 * time.Minute: 2 * time.Minute,
		0: 15 * time.Minute, -time.Hour: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			_, stat := newIssuer(t, life)
			stat("a", "", 1)
			time.Sleep(due - 100*time.Millisecond)
			stat("a", "", 1)
			time.Sleep(200 * time.Millisecond)
			stat("a", "", 2)
		})
	}
}

func TestLeaseOutlastsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i, stat := newIssuer(t, time.Hour)
		stat("a", "", 1)
		i.down = true
		time.Sleep(59 * time.Minute)
		stat("a", "", 1)
		time.Sleep(time.Minute)
		stat("a", "the issuer is down", 1)
		i.down = false
		stat("a", "", 2)
	})
}

func TestLeaseReplacesRejectedCredentials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i, stat := newIssuer(t, time.Hour)
		for n := 1; n <= 3; n++ {
			clear(i.valid)
			stat("a", "", n)
		}
		stat("forbidden", "rejected the temporary credentials", 4)
		stat("forbidden", "rejected the temporary credentials", 4)
	})
}

func TestLeaseCoversOneBucket(t *testing.T) {
	var got *Lease
	Register("leased", func(ctx context.Context, _ *url.URL) (Bucket, error) { got = Leased(ctx); return nil, nil })
	lease := NewLease("leased://lake/table?region=a", nil)
	for location, want := range map[string]*Lease{"leased://lake/other": lease, "leased://lakes/table": nil} {
		if _, _, err := Open(WithLease(t.Context(), lease), location); err != nil || got != want {
			t.Errorf("%s is opened with %p, want %p: %v", location, got, want, err)
		}
	}
	ctx := WithGrant(t.Context(), func(context.Context) (Grant, error) { return Grant{}, nil })
	if _, _, err := Open(ctx, "leased://lake"); err != nil || got != nil || !Leased(ctx).Covers("s3://any") || Granted(ctx) == nil {
		t.Errorf("a grant must apply to all S3 buckets and to no others: %p, %v", got, err)
	}
}

package cloud

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/checkpoint/store/storetest"
)

var leasedLocations = map[string]string{"azblob": "azblob://lake?storage_account=account", "gs": "gs://lake"}

func openWith(t *testing.T, location string, issue func() object.Grant) object.Bucket {
	t.Helper()
	lease := object.NewLease(location, func(context.Context) (object.Grant, error) { return issue(), nil })
	b, _, err := object.Open(object.WithLease(t.Context(), lease), location)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	return b
}

// TestLease lets the credentials expire before each kind of request.
func TestLease(t *testing.T) {
	for scheme, location := range leasedLocations {
		t.Run(scheme, func(t *testing.T) {
			clouds, ctx := storetest.NewClouds(t), t.Context()
			b := openWith(t, location, func() object.Grant { return clouds.Issue(scheme, true) })
			u, data, names := &object.Upload{Name: "t/b", Mark: "m", Size: 2}, make([]byte, 2), ""
			for i, request := range []func() error{
				func() error { return b.Put(ctx, "t/a", []byte("a"), true) },
				func() error { return b.Put(ctx, "t/c", []byte("c"), false) },
				func() error { part, err := b.Add(ctx, u, []byte("bb")); u.Parts = append(u.Parts, part); return err },
				func() error { return b.Complete(ctx, u) },
				func() error { _, err := b.Stat(ctx, "t/b"); return err },
				func() error { return b.Read(ctx, "t/b", "", data, 0) },
				func() error { return b.Delete(ctx, "t/c") },
				func() error {
					for info, err := range b.List(ctx, "t/", "", true) {
						names += info.Name + " "
						if err != nil {
							return err
						}
					}
					return nil
				},
			} {
				clouds.Expire()
				if err := request(); err != nil || clouds.Issued() != i+1 {
					t.Fatalf("request %d: %v after %d tokens", i, err, clouds.Issued())
				}
			}
			if string(data) != "bb" || names != "t/a t/b " {
				t.Errorf("read %q, and listed %q", data, names)
			}
			err := openWith(t, location, func() object.Grant { return clouds.Issue(scheme, false) }).Put(ctx, "t/d", nil, false)
			if !errors.Is(err, object.ErrCredentials) || errors.Is(err, store.ErrTemporary) || strings.Contains(err.Error(), "vended") {
				t.Errorf("writing with credentials for reading: %v", err)
			}
		})
	}
}

// TestLeaseKeepsItsToken checks that a token reaches neither an error nor the target of a redirect.
func TestLeaseKeepsItsToken(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("%s was redirected", r.URL) }))
	defer other.Close()
	for _, handler := range []http.Handler{http.RedirectHandler(other.URL, http.StatusFound),
		http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })} {
		s := httptest.NewServer(handler)
		defer s.Close()
		b := openWith(t, leasedLocations["azblob"]+"&protocol=http&domain="+s.Listener.Addr().String(),
			func() object.Grant { return object.Grant{Token: "sig=vended"} })
		if err := b.Put(t.Context(), "a", nil, true); err == nil || strings.Contains(err.Error(), "vended") {
			t.Errorf("got %v", err)
		}
	}
}

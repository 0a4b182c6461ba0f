package s3

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// The tests of connector/iceberg verify the signatures.
func TestSignerWithoutCredentials(t *testing.T) {
	found := &chain{providers: []credentials.Provider{&credentials.Static{}}}
	s := &Signer{"glue", "eu-central-1", credentials.New(found), found}
	if err := s.Sign(httptest.NewRequest(http.MethodGet, "/v1/config", nil), nil); !errors.Is(err, ErrNoCredentials) {
		t.Errorf("got %v", err)
	}
}

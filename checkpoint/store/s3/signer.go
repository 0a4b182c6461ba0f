package s3

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
)

// ErrNoCredentials is wrapped by the error of a [Signer] that finds no credentials.
var ErrNoCredentials = errors.New("there are no AWS credentials in the environment, in ~/.aws, or from this machine's IAM role")

// Signer signs requests to a service of AWS other than S3 with Signature Version 4. It is safe for concurrent use.
type Signer struct {
	service, region string
	creds           *credentials.Credentials
	found           *chain // nil with explicit credentials
}

// NewSigner returns a signer for a signing name, such as "glue". If explicit is nil, it uses the default credentials of
// buckets, which it looks up for the first request.
func NewSigner(service, region string, explicit *object.Grant) *Signer {
	if explicit != nil {
		return &Signer{service: service, region: region, creds: credentials.NewStaticV4(explicit.Key, explicit.Secret, explicit.Token)}
	}
	found := defaultChain()
	return &Signer{service, region, credentials.New(found), found}
}

// roleClient requests the credentials of an IAM role.
var roleClient = &http.Client{Timeout: 30 * time.Second}

// Sign adds the signature of a request that has all its other headers.
func (s *Signer) Sign(r *http.Request, body []byte) error {
	v, err := s.creds.GetWithContext(&credentials.CredContext{Client: roleClient})
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", store.ErrTemporary, err)
	case !signs(v):
		return fmt.Errorf("%w (%s)", ErrNoCredentials, strings.ReplaceAll(fmt.Sprint(s.found.missing()), "\n", "; "))
	}
	sum := sha256.Sum256(body)
	r.Header.Set("X-Amz-Content-Sha256", hex.EncodeToString(sum[:]))
	// The library encodes the path once, as S3 requires. All other services encode the path as it is sent once more.
	signed, u := *r, *r.URL
	u.Path, u.RawPath, signed.URL = r.URL.EscapedPath(), "", &u
	r.Header = signer.SignV4WithServiceType(signed, v.AccessKeyID, v.SecretAccessKey, v.SessionToken, s.region, s.service).Header
	r.URL.RawQuery = u.RawQuery // in its canonical form
	return nil
}

// Expire makes the next signature look up the credentials again.
func (s *Signer) Expire() { s.creds.Expire() }

package s3

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
)

// wrap sorts the errors of the client.
func (b *Bucket) wrap(ctx context.Context, op, key string, err error) error {
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return fmt.Errorf("s3: %s %s in bucket %s: %w", op, key, b.bucket, errors.Join(context.Cause(ctx), err))
	}
	r, answered := errors.AsType[minio.ErrorResponse](err)
	if answered && staleCredentials(r.Code) {
		b.creds.Expire() // The next try reads them anew: somebody may have renewed a file.
	}
	if answered && b.leased && rejectsCredentials(r) {
		return fmt.Errorf("s3: %s %s in bucket %s: %w: %w; check the privileges that the catalog grants on the table",
			op, key, b.bucket, object.ErrCredentials, err)
	}
	kind, advice := kindOf(err, r, answered), ""
	if kind == nil {
		if advice = b.advice(op, err, r); advice != "" {
			advice = "; " + advice
		}
		return fmt.Errorf("s3: %s %s in bucket %s: %w%s", op, key, b.bucket, err, advice)
	}
	return fmt.Errorf("%w: s3: %s %s in bucket %s: %w", kind, op, key, b.bucket, err)
}

// kindOf says what an error means: nil is that it stays. The codes are those of "Error responses" in the Amazon S3
// API Reference.
func kindOf(err error, r minio.ErrorResponse, answered bool) error {
	if !answered {
		if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok || errors.Is(err, http.ErrSchemeMismatch) {
			return nil
		}
		return store.ErrTemporary // The network, or credentials that can't be renewed now.
	}
	if r.StatusCode == http.StatusNotFound && !bySelf(r) {
		return store.ErrTemporary // A proxy whose store is away.
	}
	switch r.Code {
	case minio.NoSuchKey:
		return store.ErrNotFound
	case minio.PreconditionFailed:
		return store.ErrExists
	case "InternalError", "ServiceUnavailable", "SlowDown":
		// By name: CompleteMultipartUpload has errors in answers of the status 200.
		return store.ErrTemporary
	case "RequestTimeout", "IncompleteBody", "ExpiredToken", "NoSuchUpload":
		return store.ErrTemporary
	}
	switch r.StatusCode {
	case http.StatusPreconditionFailed:
		return store.ErrExists
	case http.StatusConflict, // Of two puts at the same time one may get it, which decides nothing.
		http.StatusTooManyRequests, http.StatusRequestTimeout:
		return store.ErrTemporary
	}
	if r.StatusCode >= 500 && r.StatusCode != http.StatusNotImplemented || r.StatusCode == 0 && r.Code == "" {
		return store.ErrTemporary
	}
	return nil
}

// bySelf reports whether the store has said itself what is wrong. Where an answer has no such text the client makes
// a code up from its status (minio-go, api-error-response.go).
func bySelf(r minio.ErrorResponse) bool { return r.XMLName.Local != "" }

// staleCredentials reports whether a bucket does not know, or no longer, who asks.
func staleCredentials(code string) bool {
	switch code {
	case "ExpiredToken", "InvalidToken", "InvalidAccessKeyId", "SignatureDoesNotMatch", minio.AccessDenied:
		return true
	}
	return false
}

// rejectsCredentials reports whether other credentials may succeed. An expired token has the status 400, and the response
// to a HEAD request has no error code.
func rejectsCredentials(r minio.ErrorResponse) bool {
	return staleCredentials(r.Code) || r.StatusCode == http.StatusForbidden || r.StatusCode == http.StatusBadRequest && !bySelf(r)
}

// rights are the actions that a policy has to allow for an operation. What is not there is forbidden to read for
// whoever may not list the bucket (Amazon S3 API Reference, GetObject).
var rights = map[string]string{
	"put":    "s3:PutObject",
	"get":    "s3:GetObject on the bucket's objects, and s3:ListBucket on the bucket",
	"list":   "s3:ListBucket on the bucket",
	"delete": "s3:DeleteObject",
}

// advice says what to do about an error that stays, "" where the error says it.
func (b *Bucket) advice(op string, err error, r minio.ErrorResponse) string {
	region := strings.TrimSpace(r.Region)
	switch {
	case errors.Is(err, http.ErrSchemeMismatch):
		return "the server does not use TLS: set endpoint=http://… in the URL"
	case region != "" && region != b.region:
		return fmt.Sprintf("the bucket is in region %s, not %s: set region=%s in the URL", region, b.region, region)
	case r.StatusCode == http.StatusForbidden && b.found.missing() != nil:
		return fmt.Sprintf("the request was not signed, because there are no credentials in the environment, in ~/.aws, or from this machine's IAM role (%s)",
			strings.ReplaceAll(b.found.missing().Error(), "\n", "; "))
	case r.Code == minio.AccessDenied && bySelf(r) && rights[op] != "":
		return "the policies must allow " + rights[op]
	case r.Code == "RequestTimeTooSkewed":
		return "correct the clock of this machine"
	}
	return ""
}

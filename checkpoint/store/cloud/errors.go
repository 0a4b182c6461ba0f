package cloud

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"cloud.google.com/go/storage"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
	"gocloud.dev/gcerrors"
	"golang.org/x/oauth2"
	"google.golang.org/api/googleapi"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
)

// putIfAbsent is the operation of which alone ErrExists is an outcome.
const putIfAbsent = "put if absent"

// wrap sorts the errors of the clients.
func (b *Bucket) wrap(ctx context.Context, op, key string, err error) error {
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return fmt.Errorf("cloud: %s %s%s: %w", op, key, b.in, errors.Join(context.Cause(ctx), err))
	}
	m := b.meaning(op, err)
	if m.text != "" {
		err = told{m.text, err}
	}
	if b.leased != nil && rejectsCredentials(err) {
		m.kind = object.ErrCredentials
		m.advice = "check the privileges that the catalog grants on the table"
	}
	if m.advice != "" {
		m.advice = "; " + m.advice
	}
	if m.kind == nil {
		return fmt.Errorf("cloud: %s %s%s: %w%s", op, key, b.in, err, m.advice)
	}
	return fmt.Errorf("%w: cloud: %s %s%s: %w%s", m.kind, op, key, b.in, err, m.advice)
}

// told is an error in fewer words than its own: Azure's have twenty lines.
type told struct {
	text string
	err  error
}

func (t told) Error() string { return t.text }
func (t told) Unwrap() error { return t.err }

// meaning is what an error says to a job.
type meaning struct {
	kind   error  // store.ErrNotFound, ErrExists, ErrTemporary; nil: it stays
	text   string // in place of the error's own
	advice string // what to do about it
}

// meaning asks the server's answer and not gocloud.dev's codes, which take for a blob that is not there what is a missing
// right (gcsblob.go, ErrorCode: 403) or a name server that stumbles (azureblob.go, ErrorCode: "no such host").
func (b *Bucket) meaning(op string, err error) meaning {
	if r, ok := errors.AsType[*azcore.ResponseError](err); ok {
		return azureMeans(op, r)
	}
	r, ok := errors.AsType[*googleapi.Error](err)
	switch {
	case errors.Is(err, storage.ErrBucketNotExist):
		return meaning{advice: noBucket}
	case errors.Is(err, storage.ErrObjectNotExist):
		return meaning{kind: store.ErrNotFound}
	case ok:
		return googleMeans(op, r)
	case !b.cloud:
		return other(err)
	case stays(err):
		return meaning{}
	}
	return meaning{kind: store.ErrTemporary} // No answer: the network, most often.
}

// azureMeans sorts by the codes of "Blob Storage error codes" in the reference of Azure's Blob Storage REST API.
func azureMeans(op string, r *azcore.ResponseError) meaning {
	m := meaning{text: fmt.Sprintf("%s (status %d)", cmp.Or(r.ErrorCode, "no reason given"), r.StatusCode)}
	switch code := bloberror.Code(r.ErrorCode); code {
	case bloberror.BlobNotFound:
		m.kind = store.ErrNotFound
	case bloberror.BlobAlreadyExists, bloberror.ConditionNotMet:
		if op == putIfAbsent {
			m.kind = store.ErrExists
		}
	case bloberror.ContainerNotFound:
		m.advice = "create the container, or specify another one"
	case bloberror.AuthorizationPermissionMismatch:
		m.advice = `grant the account that runs this process the role "Storage Blob Data Contributor" on the container; it takes up to ten minutes to take effect`
	case bloberror.AuthorizationFailure:
		m.advice = "the storage account's network rules or its shared key access setting deny this request, or the key is wrong"
	case bloberror.AuthenticationFailed:
		m.advice = "the key or token is wrong or has expired, or the clock of this machine is wrong"
	case bloberror.InvalidBlockList, // Another try has stored the blob, which drops the blocks of this one.
		"": // Nothing of Azure's has answered, such as a proxy (azcore, exported.ResponseError).
		m.kind = store.ErrTemporary
	default:
		if again(r.StatusCode) {
			m.kind = store.ErrTemporary
		}
	}
	return m
}

// googleMeans sorts by "HTTP status and error codes for JSON" in the documentation of Cloud Storage.
func googleMeans(op string, r *googleapi.Error) meaning {
	m := meaning{text: strings.TrimSpace(r.Error())}
	reason := ""
	if len(r.Errors) > 0 {
		reason = r.Errors[0].Reason
	}
	switch {
	case r.Code == http.StatusPreconditionFailed && op == putIfAbsent && reason != "orgPolicyConstraintFailed":
		m.kind = store.ErrExists
	case reason == "retentionPolicyNotMet":
		m.advice = "checkpoints are deleted when they are no longer needed: use a bucket without a retention policy"
	case r.Code == http.StatusForbidden:
		m.advice = `grant the account that runs this process the role "Storage Object User" on the bucket`
	case r.Code == http.StatusNotFound && reason != "":
		m.advice = noBucket // Of a blob that is not there the client has said so.
	case r.Code == http.StatusNotFound, r.Code == http.StatusGone, // An upload in parts that has to begin anew.
		again(r.Code):
		m.kind = store.ErrTemporary
	}
	return m
}

const noBucket = "create the bucket, or specify another one"

// again reports whether a status says that a repeat may help.
func again(status int) bool {
	return status == http.StatusRequestTimeout || status == http.StatusTooManyRequests || status >= 500 && status != http.StatusNotImplemented
}

// stays reports whether an error without an answer of the storage will come again: a certificate that is not trusted, or
// credentials that are refused where tokens are given out for them.
func stays(err error) bool {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return true
	}
	refused := func(r *http.Response) bool { return r != nil && r.StatusCode >= 400 && !again(r.StatusCode) }
	if r, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return refused(r.Response)
	}
	if r, ok := errors.AsType[*azidentity.AuthenticationFailedError](err); ok {
		return refused(r.RawResponse)
	}
	return false
}

// other sorts the errors of buckets in memory and in directories.
func other(err error) meaning {
	switch gcerrors.Code(err) {
	case gcerrors.NotFound:
		return meaning{kind: store.ErrNotFound}
	case gcerrors.AlreadyExists, gcerrors.FailedPrecondition:
		return meaning{kind: store.ErrExists}
	case gcerrors.PermissionDenied, gcerrors.InvalidArgument, gcerrors.Unimplemented:
		return meaning{}
	}
	return meaning{kind: store.ErrTemporary}
}

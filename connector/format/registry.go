package format

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/keystore"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
)

// The time limits of one request, and of all its attempts.
const (
	requestTimeout = 10 * time.Second
	retryTimeout   = 15 * time.Second
)

// registry is the client of a schema registry with Confluent's API.
type registry struct {
	client *sr.Client
	// The names of options, for error messages.
	urlOption, loginOption, subjectOption, registerOption string
}

func openRegistry(o *options) *registry {
	r := &registry{subjectOption: o.name("subject"), registerOption: o.name("auto-register")}
	address := func(o *options) string { return cmp.Or(o.get("url"), o.get("schema-registry.url")) }
	if address(o) == "" && o.value != nil && strings.HasSuffix(o.value.format, "-confluent") {
		o = o.value
	}
	r.urlOption, r.loginOption = o.name("url"), o.name("basic-auth.user-info")
	secure, err := keystore.Config(func(option string) (string, string) { return o.name(option), o.get(option) })
	o.reader.Check(err)
	// Requests are rare, and nothing closes the client, so it keeps no connections.
	at := connector.Registry{URLs: strings.Fields(strings.ReplaceAll(address(o), ",", " ")),
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: secure, DisableKeepAlives: true}}
	if len(at.URLs) == 0 && o.layout.Registry != nil {
		at, err = o.layout.Registry()
		o.reader.Check(err)
		r.urlOption = "address"
		r.loginOption = "credentials"
	}
	settings := []sr.ClientOpt{sr.HTTPClient(&http.Client{Transport: at.Transport, Timeout: requestTimeout}), sr.UserAgent("weir"), sr.URLs(at.URLs...)}
	o.oneOf("basic-auth.credentials-source", "USER_INFO", "URL")
	o.oneOf("bearer-auth.credentials-source", "STATIC_TOKEN")
	if user, password, ok := strings.Cut(o.get("basic-auth.user-info"), ":"); ok {
		settings = append(settings, sr.BasicAuth(user, password))
	} else if user != "" {
		o.fail("basic-auth.user-info", "must have the form 'user:password'")
	}
	if token := o.get("bearer-auth.token"); token != "" {
		settings = append(settings, sr.BearerToken(token))
	}
	if r.client, err = sr.NewClient(settings...); err != nil || len(at.URLs) == 0 {
		o.fail("url", "must be set to the address of the schema registry, such as 'http://localhost:8081'")
	}
	return r
}

// errUnknownID is the only error of a registry that makes a message a bad record.
var errUnknownID = errors.New("the schema registry has no schema with this id")

// contextOf returns the prefix that names the context of a subject, such as ":.eu:", or "".
func contextOf(subject string) string {
	if rest, ok := strings.CutPrefix(subject, ":."); ok {
		name, _, _ := strings.Cut(rest, ":")
		return ":." + name + ":"
	}
	return ""
}

// schema returns the schema with an id, and those that it refers to, in dependency order. Ids are unique only within a
// context, which the registry derives from the subject. The subject may be "".
func (r *registry) schema(ctx context.Context, subject string, id int) (s sr.Schema, references []reference, err error) {
	s, err = request(ctx, r, fmt.Sprintf("reading schema %d", id), func() (sr.Schema, error) {
		found, err := r.client.SchemaByID(sr.WithParams(ctx, sr.Subject(subject)), id)
		// The producer may have registered the schema under another subject of the context.
		if e, ok := errors.AsType[*sr.ResponseError](err); ok && subject != contextOf(subject) &&
			(e.StatusCode == http.StatusNotFound || e.StatusCode == http.StatusForbidden) {
			return r.client.SchemaByID(sr.WithParams(ctx, sr.Subject(contextOf(subject))), id)
		}
		return found, err
	})
	if response, ok := errors.AsType[*sr.ResponseError](err); ok && response.ErrorCode == sr.ErrSchemaNotFound.Code {
		return s, nil, fmt.Errorf("schema %d: %w; check '%s'", id, errUnknownID, r.urlOption)
	}
	seen := map[string]bool{}
	var visit func(of sr.Schema, subject string)
	visit = func(of sr.Schema, subject string) {
		for _, ref := range of.References {
			if err != nil || seen[ref.Name] || len(seen) == maxSchemas { // The parser reports what is missing.
				continue
			}
			if contextOf(ref.Subject) == "" {
				ref.Subject = contextOf(subject) + ref.Subject
			}
			var found sr.SubjectSchema
			found, err = r.version(sr.WithParams(ctx, sr.ShowDeleted), ref.Subject, ref.Version)
			seen[ref.Name] = true
			visit(found.Schema, ref.Subject)
			references = append(references, reference{ref.Name, found.Schema.Schema})
		}
	}
	visit(s, subject)
	return s, references, err
}

func (r *registry) version(ctx context.Context, subject string, version int) (sr.SubjectSchema, error) {
	return request(ctx, r, fmt.Sprintf("reading subject %q", subject), func() (sr.SubjectSchema, error) {
		return r.client.SchemaByVersion(ctx, subject, version)
	})
}

// latest returns the id of a subject's latest schema.
func (r *registry) latest(ctx context.Context, subject string) (int, error) {
	s, err := r.version(ctx, subject, -1)
	return s.ID, err
}

// idOf returns the id of a schema in a subject, and registers the schema if that is allowed.
func (r *registry) idOf(ctx context.Context, subject string, s sr.Schema, register bool) (int, error) {
	return request(ctx, r, fmt.Sprintf("obtaining the id of the table's schema in subject %q", subject), func() (int, error) {
		if register {
			return r.client.RegisterSchema(ctx, subject, s, -1, -1)
		}
		found, err := r.client.LookupSchema(ctx, subject, s)
		return found.ID, err
	})
}

// request repeats a call while the registry is unavailable. Its error is a [flow.Failure].
func request[T any](ctx context.Context, r *registry, doing string, call func() (T, error)) (T, error) {
	start := time.Now()
	backoff := retry.Backoff{Min: 100 * time.Millisecond, Max: retryTimeout}
	for {
		result, err := call()
		if err == nil {
			return result, nil
		}
		failure := r.failure(doing, err)
		pause := backoff.Next()
		if !failure.Retryable || time.Since(start)+pause > retryTimeout || retry.Sleep(ctx, pause) != nil {
			return result, failure
		}
	}
}

func (r *registry) failure(doing string, err error) *flow.Failure {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	f := &flow.Failure{Domain: flow.DomainExternal, Cause: err, Retryable: !untrusted}
	remedy := fmt.Sprintf("check '%s'", r.urlOption)
	if untrusted {
		remedy = fmt.Sprintf("set '%sssl.truststore.location'", strings.TrimSuffix(r.urlOption, "url"))
	}
	if response, ok := errors.AsType[*sr.ResponseError](err); ok {
		status := response.StatusCode
		f.Retryable = status >= http.StatusInternalServerError || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
		switch status {
		case http.StatusUnauthorized, http.StatusForbidden:
			remedy = fmt.Sprintf("check '%s'", r.loginOption)
		case http.StatusNotFound:
			remedy += fmt.Sprintf(" and '%s'", r.subjectOption)
		case http.StatusConflict:
			remedy = fmt.Sprintf("to write with the subject's latest schema, set '%s' = 'false'", r.registerOption)
		}
	}
	f.Message = fmt.Sprintf("schema registry: %s: %.500s; %s", doing, err, remedy)
	return f
}

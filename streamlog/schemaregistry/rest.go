package schemaregistry

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// request is a request of the REST API.
type request struct {
	query url.Values
	// The variable parts of the path. The subject is empty for the registry's own settings.
	subject     string
	id, version int
	body        struct {
		definition
		ID, Version         int
		Compatibility, Mode string
		// These are rejected.
		RuleSet, DefaultRuleSet, OverrideRuleSet json.RawMessage
		Alias, CompatibilityGroup                string
	}
}

func (r *request) flag(name string) bool { return strings.EqualFold(r.query.Get(name), "true") }

// route has either read or change. action is the permission that a change requires.
type route struct {
	pattern string
	read    func(*catalog, *request) (any, error)
	change  func(*catalog, *request, change) (any, error)
	action  string
}

var routes = []route{
	{pattern: "GET", read: constant(struct{}{})},
	{pattern: "GET contexts", read: constant([]string{"."})},
	{pattern: "GET schemas", read: listSchemas},
	{pattern: "GET schemas/types", read: constant([]string{"AVRO", "JSON", "PROTOBUF"})},
	{pattern: "GET schemas/ids/{id}", read: getSchema},
	{pattern: "GET schemas/ids/{id}/schema", read: textOf(getSchema)},
	{pattern: "GET schemas/ids/{id}/subjects", read: listSubjects},
	{pattern: "GET schemas/ids/{id}/versions", read: listUses},
	{pattern: "GET subjects", read: listSubjects},
	{pattern: "POST subjects/{subject}", read: lookUp},
	{pattern: "DELETE subjects/{subject}", change: deleteSubject, action: "manage"},
	{pattern: "GET subjects/{subject}/versions", read: listVersions},
	{pattern: "POST subjects/{subject}/versions", change: register, action: "produce"},
	{pattern: "GET subjects/{subject}/versions/{version}", read: getVersion},
	{pattern: "DELETE subjects/{subject}/versions/{version}", change: deleteVersion, action: "manage"},
	{pattern: "GET subjects/{subject}/versions/{version}/schema", read: textOf(getVersion)},
	{pattern: "GET subjects/{subject}/versions/{version}/referencedby", read: listReferrers},
	{pattern: "POST compatibility/subjects/{subject}/versions", read: testCompatibility},
	{pattern: "POST compatibility/subjects/{subject}/versions/{version}", read: testCompatibility},
}

func init() {
	for path, s := range map[string]setting{"config": compatibilitySetting, "mode": modeSetting} {
		for _, path := range []string{path, path + "/{subject}"} {
			routes = append(routes, route{pattern: "GET " + path, read: s.get},
				route{pattern: "PUT " + path, change: s.put, action: "manage"}, route{pattern: "DELETE " + path, change: s.delete, action: "manage"})
		}
	}
}

func isSeparator(r rune) bool { return r == '/' || r == ' ' }

// match reports whether a method and the segments of a path fit a pattern, and sets the variables.
func (r *request) match(pattern string, given []string) (ok bool, err error) {
	parts := strings.FieldsFunc(pattern, isSeparator)
	if len(parts) != len(given) {
		return false, nil
	}
	for i, part := range parts {
		if part[0] != '{' && part != given[i] {
			return false, nil
		}
	}
	for i, part := range parts {
		switch number, invalid := strconv.ParseInt(given[i], 10, 32); part {
		case "{subject}":
			r.subject, _ = url.PathUnescape(given[i]) // The server has parsed the URL.
			err = checkSubject(r.subject)
		case "{id}":
			r.id = int(number)
			if invalid != nil || number < 1 {
				err = errorf(sr.ErrSchemaNotFound, "there is no schema with the id %.20q", given[i])
			}
		case "{version}":
			r.version = int(number)
			if given[i] == "latest" {
				r.version = latest
			} else if invalid != nil || number < 1 && number != latest {
				err = errorf(sr.ErrInvalidVersion, "the version must be a positive integer or latest")
			}
		}
	}
	return true, err
}

// ServeRegistry implements web.SchemaRegistry. The permissions on a stream apply to its subjects STREAM-key and STREAM-value.
func (reg *Registry) ServeRegistry(ctx context.Context, from *http.Request, path string, authorise func(action, stream string) error) (any, error) {
	r := &request{query: from.URL.Query()}
	for _, route := range routes {
		ok, err := r.match(route.pattern, strings.FieldsFunc(from.Method+" "+path, isSeparator))
		if !ok {
			continue
		}
		if err == nil && route.change != nil {
			err = authorise(route.action, streamOf(r.subject))
		}
		if err == nil && (from.Method == http.MethodPost || from.Method == http.MethodPut) {
			err = r.decode(from.Body)
		}
		switch {
		case err != nil:
			return nil, err
		case route.change != nil:
			return reg.change(ctx, func(c *catalog, put change) (any, error) { return route.change(c, r, put) })
		}
		return reg.read(func(c *catalog) (any, error) { return route.read(c, r) })
	}
	return nil, errorf(&sr.Error{Code: http.StatusNotFound}, "the schema registry does not support %s %.200s", from.Method, path)
}

func streamOf(subject string) string {
	if stream, ok := strings.CutSuffix(subject, "-value"); ok {
		return stream
	} else if subject == "" {
		return "*"
	}
	return strings.TrimSuffix(subject, "-key")
}

func (r *request) decode(body io.Reader) error {
	err := json.NewDecoder(body).Decode(&r.body)
	if e, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return errorf(sr.ErrSchemaTooLarge, "the request has more than %d bytes; divide the schema with references", e.Limit)
	} else if err != nil {
		return errorf(sr.ErrInvalidSchema, `the body must be a JSON object, in which "schema" is a string: %v`, err)
	}
	b := &r.body
	for _, rules := range []json.RawMessage{b.RuleSet, b.DefaultRuleSet, b.OverrideRuleSet} {
		if bytes.Contains(rules, []byte(`"name"`)) {
			return errorf(sr.ErrInvalidRuleset, "rule sets are not supported, so clients would not apply the rules; remove them")
		}
	}
	if b.Alias+b.CompatibilityGroup != "" {
		return errorf(sr.ErrOperationNotPermitted, "aliases and compatibility groups are not supported; remove them")
	}
	b.ID, b.Version = max(b.ID, 0), max(b.Version, 0)
	return nil
}

// RoundTrip answers the requests of a client in this process, which may only read.
func (reg *Registry) RoundTrip(from *http.Request) (*http.Response, error) {
	if from.Body != nil {
		defer from.Body.Close()
	}
	status := http.StatusOK
	response, err := reg.ServeRegistry(from.Context(), from, from.URL.EscapedPath(), func(string, string) error { return errors.ErrUnsupported })
	if e, ok := errors.AsType[*sr.ResponseError](err); ok {
		status = e.StatusCode
		response = e
	} else if err != nil {
		return nil, err
	}
	body, err := json.Marshal(response)
	return &http.Response{StatusCode: status, Body: io.NopCloser(bytes.NewReader(body)), Request: from}, err
}

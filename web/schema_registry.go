package web

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/web/token"
)

// SchemaRegistry is implemented by [Streams] that have a registry with Confluent's API.
type SchemaRegistry interface {
	// ServeRegistry returns the response to a request, whose escaped path within the registry is path. It asks authorise
	// before it changes a subject of a stream. A []byte is sent as it is. The errors of that API are of the type [sr.ResponseError].
	ServeRegistry(ctx context.Context, r *http.Request, path string, authorise func(action, stream string) error) (any, error)
}

// The registry's API is Confluent's, so the OpenAPI document does not list it. Every token may read schemas.
var (
	readSchemas   = route{method: http.MethodGet, id: "readSchemas", role: token.Read, local: true, registry: true, handle: stored(serveRegistry)}
	changeSchemas = route{method: http.MethodPost, id: "changeSchemas", role: token.Read, local: true, registry: true, handle: stored(serveRegistry)}
)

func registryPath(r *http.Request) string {
	return strings.TrimPrefix(r.URL.EscapedPath(), streams.SchemaRegistryPath)
}

// registryRoute tells changes from reads, among which are the POST requests that look up or test a schema.
func registryRoute(r *http.Request) *route {
	parts := strings.FieldsFunc(registryPath(r), func(r rune) bool { return r == '/' })
	registers := len(parts) == 3 && parts[0] == "subjects"
	if r.Method == http.MethodGet || r.Method == http.MethodPost && !registers {
		return &readSchemas
	}
	return &changeSchemas
}

type registryError struct {
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

func serveRegistry(s Streams, c *call) (any, error) {
	registry, ok := s.(SchemaRegistry)
	if !ok {
		return nil, api.Errorf(api.CodeNotFound, "this server has no schema registry")
	}
	path := registryPath(c.r)
	c.detail, c.r.Body = api.Shorten(c.r.Method+" "+path, maxAbout), http.MaxBytesReader(c.w, c.r.Body, c.server.opts.MaxBody)
	response, err := registry.ServeRegistry(c.ctx, c.r, path, func(action, stream string) error {
		c.about = stream
		return c.requireGrant(map[string]token.Role{"produce": token.Submit, "manage": token.Admin}[action], action, stream)
	})
	if e, ok := errors.AsType[*sr.ResponseError](err); ok {
		c.result = api.Errorf(api.CodeInvalid, "%s", e.Message)
		writeRegistry(c.w, e.StatusCode, registryError{e.ErrorCode, e.Message})
		return nil, nil
	} else if err == nil {
		writeRegistry(c.w, http.StatusOK, response)
	}
	return nil, err
}

func writeRegistry(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	w.WriteHeader(status)
	if text, ok := body.([]byte); ok {
		_, _ = w.Write(text) // A client that has left needs no response.
	} else {
		_ = json.NewEncoder(w).Encode(body)
	}
}

// Package schemaregistry is a schema registry with Confluent's REST API, for Avro, Protobuf and JSON Schema. It is stored
// in a key-value table of a [streamlog.Log], so it fails over and is backed up together with the streams.
//
// A subject is a named list of versions, and each version refers to a schema by its id. The type catalog is the pure
// core: it decides on a change, and applies it once it is durable.
//
// Invariants:
//
//  1. An id never refers to two different schemas, even after it has been deleted.
//  2. A schema that another one references cannot be deleted.
//  3. A change is neither acknowledged nor visible before it is durable.
//  4. Compiling a schema reads no file and contacts no server.
//
// A Registry is safe for concurrent use.
package schemaregistry

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/streamlog"
)

const namespace streamlog.Namespace = "schemas"

// Registry serves the schemas of one log. In a shard other than the root, it is a copy that can only be read.
type Registry struct {
	log *streamlog.Log
	// changing serialises changes, and is taken before mu. Its holder may read the catalog without mu.
	changing chan struct{}
	mu       sync.RWMutex
	catalog  *catalog
	// copied guards loaded, which has the values that load has last applied.
	copied streamlog.ValuesCache
	loaded map[string][]byte
}

// Open loads the registry of a log, and lets the log's streams check their records against it.
func Open(log *streamlog.Log) (*Registry, error) {
	r := &Registry{log: log, changing: make(chan struct{}, 1), catalog: newCatalog()}
	if err := r.load(); err != nil {
		return nil, err
	}
	log.CheckSchemasWith(r.recordCheck)
	return r, nil
}

func (r *Registry) read(f func(*catalog) (any, error)) (any, error) {
	if err := r.Refresh(); err != nil {
		return nil, err
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	return f(r.catalog)
}

// change commits what decide has added to put, and returns its response.
func (r *Registry) change(ctx context.Context, decide func(c *catalog, put change) (any, error)) (any, error) {
	if r.log.Shard() != streamlog.Root {
		return nil, streamlog.ErrNotLeader
	}
	select {
	case r.changing <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	put := change{}
	response, err := decide(r.catalog, put)
	var commit *streamlog.Commit
	if err == nil && len(put) > 0 {
		commit, err = r.log.PutOwnedValues(ctx, namespace, put)
	}
	if commit == nil {
		<-r.changing
		return response, storageError(err)
	}
	// The change takes effect even if its client leaves. The goroutine ends when the log commits or closes.
	applied := make(chan error, 1)
	go func() {
		defer func() { <-r.changing }()
		err := commit.Wait(context.WithoutCancel(ctx))
		if err == nil {
			r.mu.Lock()
			err = r.catalog.apply(put)
			r.mu.Unlock()
		}
		applied <- err
	}()
	select {
	case err := <-applied:
		return response, storageError(err)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func storageError(err error) error {
	switch {
	case errors.Is(err, streamlog.ErrNamespaceFull):
		return errorf(sr.ErrOperationNotPermitted, "%v, with permanent=true", err)
	case errors.Is(err, streamlog.ErrUnavailable), errors.Is(err, streamlog.ErrClosed):
		return api.Errorf(api.CodeUnavailable, "%v", err).WithHint("try again in a moment")
	}
	return err
}

// errorf returns an error of the REST API. The first three digits of its code are the HTTP status.
func errorf(kind *sr.Error, format string, args ...any) error {
	status := kind.Code
	if status >= 1000 {
		status /= 100
	}
	return &sr.ResponseError{StatusCode: status, ErrorCode: kind.Code, Message: api.Shorten(fmt.Sprintf(format, args...), 4096)}
}

// Latest returns the id of a subject's latest schema, or 0.
func (r *Registry) Latest(subject string) int {
	r.mu.RLock()
	defer r.mu.RUnlock()
	v, err := r.catalog.version(subject, latest, false)
	if err != nil {
		return 0
	}
	return v.ID
}

// TypeOf returns the type of the schema with an id, and whether it exists.
func (r *Registry) TypeOf(id int) (_ sr.SchemaType, ok bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	s, ok := r.catalog.schemas[id]
	if !ok {
		return 0, false
	}
	return s.Type, true
}

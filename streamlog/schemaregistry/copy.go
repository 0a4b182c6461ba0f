package schemaregistry

import (
	"bytes"
	"fmt"

	"github.com/weirflow/weir/streamlog"
)

// Refresh applies the changes that a shard has copied from the root. It does nothing in the root.
func (r *Registry) Refresh() error {
	if r.log.Shard() == streamlog.Root {
		return nil
	}
	return r.copied.Refresh(r.log, namespace, r.load)
}

// load applies only the differences, so that the compiled schemas remain cached.
func (r *Registry) load() error {
	values := r.log.Values(namespace)
	put := change{}
	for key, value := range values {
		if !bytes.Equal(value, r.loaded[key]) {
			put[key] = value
		}
	}
	for key := range r.loaded {
		if values[key] == nil {
			put[key] = nil
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.catalog.apply(put); err != nil {
		return fmt.Errorf("reading the schema registry: %w; run the release that has written it", err)
	}
	r.loaded = values
	return nil
}

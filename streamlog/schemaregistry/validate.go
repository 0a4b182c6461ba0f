package schemaregistry

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/weirflow/weir/streamlog"
)

// HeaderSize is the length of the zero byte and the schema id with which Confluent's serializers begin a key or value.
const HeaderSize = 5

// IDOf returns the schema id at the start of a key or value, or 0 if there is none.
func IDOf(data []byte) int {
	if len(data) < HeaderSize || data[0] != 0 {
		return 0
	}
	return int(max(int32(binary.BigEndian.Uint32(data[1:])), 0))
}

// recordCheck implements [streamlog.SchemaCheck]. It takes the lock only when a record has another id than the one before.
func (r *Registry) recordCheck(subject string) (check func(data []byte) error, done func()) {
	if err := r.Refresh(); err != nil {
		return func([]byte) error { return err }, func() {}
	}
	var current int
	var from *cached
	var validate func([]byte) error
	done = func() {
		if from != nil {
			from.validators.Put(validate)
			from = nil
		}
	}
	return func(data []byte) (err error) {
		id := IDOf(data)
		if id == 0 {
			return fmt.Errorf("it does not begin with a schema id, but must match a schema of subject %q; use a serializer for a schema registry", subject)
		}
		if id != current || from == nil {
			done()
			if from, err = r.schemaIn(subject, id); err != nil {
				return err
			}
			current = id
			validate = from.validators.Get().(func([]byte) error)
		}
		if err := validate(data[HeaderSize:]); err != nil {
			return fmt.Errorf("it does not match schema %d of subject %q: %w", id, subject, err)
		}
		return nil
	}, done
}

func (r *Registry) schemaIn(subject string, id int) (*cached, error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if !slices.ContainsFunc(r.catalog.subjects[subject], func(v version) bool { return v.ID == id && !v.Deleted }) {
		return nil, fmt.Errorf("its schema id %d is not a version of subject %q; %w", id, subject, streamlog.ErrUnknownSchema)
	}
	return r.catalog.cached(id)
}

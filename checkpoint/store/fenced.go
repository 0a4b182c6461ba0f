package store

import (
	"context"
	"errors"
	"io"

	"github.com/weirflow/weir/internal/base/fencedlog"
)

// Appender is implemented by storages in which a job commits with one request, instead of a write and a listing.
type Appender interface {
	// PutIfLast is like PutIfAbsent, but also returns [ErrExists] if a greater key exists in the same directory.
	PutIfLast(ctx context.Context, key string, data []byte) error
}

// FencedLog returns the log whose entries have a prefix in st.
func FencedLog(st Storage, prefix string) fencedlog.Log {
	log := fencedlog.Log{Objects: logObjects{st}, Prefix: prefix, Digits: 20}
	if appender, ok := withoutRetries(st).(Appender); ok {
		log.Objects = orderedLogObjects{logObjects{st}, appender}
	}
	return log
}

func withoutRetries(st Storage) Storage {
	if r, ok := st.(*retrying); ok {
		return r.Storage
	}
	return st
}

// ReadAll returns the value of a key, which must be small enough for memory.
func ReadAll(ctx context.Context, st Storage, key string) ([]byte, error) {
	r, err := st.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

type logObjects struct{ st Storage }

func wasCreated(err error) (bool, error) {
	if errors.Is(err, ErrExists) {
		return false, nil
	}
	return err == nil, err
}

// Create implements [fencedlog.Objects].
func (o logObjects) Create(ctx context.Context, key string, data []byte) (bool, error) {
	return wasCreated(o.st.PutIfAbsent(ctx, key, data))
}

// Read implements [fencedlog.Objects].
func (o logObjects) Read(ctx context.Context, key string) ([]byte, bool, error) {
	data, err := ReadAll(ctx, o.st, key)
	if errors.Is(err, ErrNotFound) {
		return nil, false, nil
	}
	return data, err == nil, err
}

// Keys implements [fencedlog.Objects].
func (o logObjects) Keys(ctx context.Context, prefix string) (keys []string, _ error) {
	for info, err := range o.st.List(ctx, prefix) {
		if err != nil {
			return nil, err
		}
		keys = append(keys, info.Key)
	}
	return keys, nil
}

type orderedLogObjects struct {
	logObjects
	appender Appender
}

// CreateLast implements [fencedlog.OrderedObjects].
func (o orderedLogObjects) CreateLast(ctx context.Context, key string, data []byte) (bool, error) {
	return wasCreated(o.appender.PutIfLast(ctx, key, data))
}

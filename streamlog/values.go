package streamlog

import (
	"context"
	"fmt"
	"maps"
)

// Namespace names a small key-value table that is stored with the streams, such as that of the schema registry. Each has
// one owner. Every snapshot contains all tables.
type Namespace string

// MaxNamespaceBytes bounds the keys and values of one namespace.
const MaxNamespaceBytes = 16 << 20

// valuesChange sets the values of keys. An empty value deletes its key.
type valuesChange struct {
	Namespace Namespace         `msgpack:"namespace"`
	Put       map[string][]byte `msgpack:"put"`
}

// Values returns the durable contents of a namespace. The caller must not modify the values.
func (l *Log) Values(in Namespace) (all map[string][]byte) {
	l.inspect(func(s *state) { all = maps.Clone(s.values[in]) })
	return all
}

// Value returns the durable value of a key, or nil. The caller must not modify it.
func (l *Log) Value(in Namespace, key string) (value []byte) {
	l.inspect(func(s *state) { value = s.values[in][key] })
	return value
}

// PutValues queues an atomic change, in which an empty value deletes its key. Changes are committed in the order of the
// calls. After an error nothing has been queued; a queued change is committed unless the log closes.
func (l *Log) PutValues(ctx context.Context, in Namespace, put map[string][]byte) (*Commit, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitRoomLocked(ctx); err != nil {
		return nil, err
	}
	s, growth := l.mu.state, 0
	for key, value := range put {
		growth += valueCost(key, value) - valueCost(key, s.values[in][key])
	}
	if growth > 0 && s.valueBytes[in]+growth > MaxNamespaceBytes {
		return nil, fmt.Errorf("%w: the %s may take %d bytes; delete those that are unused", ErrNamespaceFull, in, MaxNamespaceBytes)
	}
	return l.queueLocked(&command{Values: &valuesChange{in, put}}), nil
}

// valueCost estimates the memory of an entry.
func valueCost(key string, value []byte) int {
	if len(value) == 0 {
		return 0
	}
	return 64 + len(key) + len(value)
}

func (s *state) changeValues(c *valuesChange) {
	if s.values[c.Namespace] == nil {
		s.values[c.Namespace] = map[string][]byte{}
	}
	stored := s.values[c.Namespace]
	for key, value := range c.Put {
		s.valueBytes[c.Namespace] += valueCost(key, value) - valueCost(key, stored[key])
		if ledger := s.ledgers.of(c.Namespace); ledger != nil {
			ledger.Set(key, string(value), ledger.Size(key))
		}
		stored[key] = value
		if len(value) == 0 {
			delete(stored, key)
		}
	}
	if c.Namespace == storedDefaults {
		s.applyDefaults()
	}
}

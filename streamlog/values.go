package streamlog

import (
	"context"
	"fmt"
	"maps"

	"github.com/weirflow/weir/streamlog/tenant"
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
// calls. After an error nothing has been queued; a queued change is committed unless the log closes. However, a
// shard forwards changes of the namespaces that it copies from the root, and after [ErrUnreachable] their outcome is unknown.
func (l *Log) PutValues(ctx context.Context, in Namespace, put map[string][]byte) (*Commit, error) {
	return l.putValues(ctx, in, put, "")
}

// PutOwnedValues is like PutValues for a table that applications fill. New keys belong to the token of the context, and
// must fit into its share. Existing keys can still change when it is used up.
func (l *Log) PutOwnedValues(ctx context.Context, in Namespace, put map[string][]byte) (*Commit, error) {
	return l.putValues(ctx, in, put, tenant.FromContext(ctx))
}

func (l *Log) putValues(ctx context.Context, in Namespace, put map[string][]byte, token string) (*Commit, error) {
	if l.o.Shard != Root && in.copied() {
		return l.forwardValues(ctx, valuesChange{in, put}, token)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitRoomLocked(ctx); err != nil {
		return nil, err
	}
	return l.putValuesLocked(in, put, token)
}

func (l *Log) putValuesLocked(in Namespace, put map[string][]byte, token string) (*Commit, error) {
	s := l.mu.state
	var growth, added int64
	owners := map[string][]byte{}
	for key, value := range put {
		old := s.values[in][key]
		growth += int64(valueCost(key, value) - valueCost(key, old))
		switch {
		case len(value) > 0 && old == nil && token != "":
			added += int64(valueCost(key, value))
			owners[key] = []byte(token)
		case len(value) == 0 && (token != "" || s.owner(in, key) != ""): // The owner may still be queued.
			owners[key] = nil
		}
	}
	if growth > 0 && s.usageOf(in).Total+growth > MaxNamespaceBytes {
		return nil, fmt.Errorf("%w: the %s may take %d bytes; delete those that are unused", ErrNamespaceFull, in, MaxNamespaceBytes)
	}
	if err := s.usageOf(in).Admit(l.fixedLimit(in), token, min(added, growth)); err != nil {
		return nil, fmt.Errorf("%w: %w; delete the %s that are unused", ErrNamespaceFull, err, in)
	}
	if len(owners) > 0 {
		l.queueLocked(&command{Values: &valuesChange{in.owners(), owners}})
	}
	c := &command{Values: &valuesChange{in, put}}
	if in.copied() {
		return l.afterCopiesLocked(l.decideLocked(c)), nil
	}
	return l.queueLocked(c), nil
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
	s.notifyValues(c.Namespace)
	stored := s.values[c.Namespace]
	for key, value := range c.Put {
		if ledger := s.ledgers.of(c.Namespace); ledger != nil {
			ledger.Set(key, string(value), ledger.Size(key))
		} else if table, ok := c.Namespace.owned(); ok {
			s.transfer(table, key, string(value))
		} else {
			s.charge(c.Namespace, key, valueCost(key, value)-valueCost(key, stored[key]))
		}
		if c.Namespace == storedHolds {
			s.applyHold(key, value)
		}
		if s.positionIndex != nil && c.Namespace == sharePositions && (stored[key] == nil || len(value) == 0) {
			s.positionIndex.set(key, len(value) > 0)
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

package stage

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/state"
)

// lists stores ordered list state for each key and window.
type lists struct {
	// at has all entries of a sort key in their wire encoding: each is the sort key followed by a value.
	at *state.Maps[string, sortKey, []byte]
}

type sortKey struct {
	Window string `msgpack:"w"`
	At     int64  `msgpack:"t"`
}

func (l *lists) open(s state.Store, d state.Descriptor) (err error) {
	l.at, err = state.NewMaps[string, sortKey, []byte](s, d)
	return err
}

// span is the half-open range of sort keys [from, to). Beam's sort keys are less than MaxInt64.
type span struct{ from, to int64 }

func (s span) has(at int64) bool { return s.from <= at && at < s.to }

// spanOf returns the range of a request. A request without a range covers all sort keys.
func spanOf(r *fnpb.OrderedListRange) span {
	if r == nil {
		return span{math.MinInt64, math.MaxInt64}
	}
	return span{r.GetStart(), r.GetEnd()}
}

// listChange is a bundle's uncommitted change to a list: cleared ranges and added entries.
type listChange struct {
	cleared []span
	added   map[int64][]byte
	bytes   int
}

func (c *listChange) clear(s span) {
	c.cleared = append(c.cleared, s)
	for at, data := range c.added {
		if s.has(at) {
			c.bytes -= len(data)
			delete(c.added, at)
		}
	}
}

func (c *listChange) isCleared(at int64) bool {
	return slices.ContainsFunc(c.cleared, func(s span) bool { return s.has(at) })
}

// add adds entries, each a sort key and a value. Beam's protocol requires length-prefixed values, but the Go SDK omits
// the prefix for self-delimiting coders, and sends one entry at a time.
func (c *listChange) add(data []byte, value *coder.Coder) error {
	cut := func(b []byte) (int, error) {
		_, n, err := coder.Bytes(b)
		return n, err
	}
	entries, err := appendEntries(nil, data, cut)
	if err != nil && value != nil {
		entries, err = appendEntries(nil, data, value.Skip)
	}
	if err != nil {
		return fmt.Errorf("entries of an ordered list: %w", err)
	}
	if c.added == nil {
		c.added = map[int64][]byte{}
	}
	for _, e := range entries {
		c.added[e.key] = append(c.added[e.key], e.data...)
		c.bytes += len(e.data)
	}
	return nil
}

// appendEntries splits data into entries.
func appendEntries(dst []entry[int64], data []byte, value func([]byte) (int, error)) ([]entry[int64], error) {
	for len(data) > 0 {
		at, n, err := coder.Varint(data)
		if err != nil {
			return nil, err
		}
		v, err := value(data[n:])
		if err != nil {
			return nil, err
		}
		dst = append(dst, entry[int64]{at, data[: n+v : n+v]})
		data = data[n+v:]
	}
	return dst, nil
}

// read returns the entries of a range after a continuation token, which is the last sort key already returned.
func (l *lists) read(o stateKey, window string, c *listChange, s span, token []byte) (data, next []byte, err error) {
	if len(token) > 0 {
		if len(token) != 8 {
			return nil, nil, errToken
		}
		last := int64(binary.BigEndian.Uint64(token))
		if last == math.MaxInt64 {
			return nil, nil, nil
		}
		s.from = max(s.from, last+1)
	}
	var found firstEntries[int64]
	l.at.Each(o.hash, o.key, func(k sortKey, data []byte) bool {
		if k.Window == window && s.has(k.At) && (c == nil || !c.isCleared(k.At) && c.added[k.At] == nil) {
			found.add(k.At, data)
		}
		return true
	})
	if c != nil {
		for at, added := range c.added {
			if !s.has(at) {
				continue
			}
			if base, ok := l.at.Get(o.hash, o.key, sortKey{window, at}); ok && !c.isCleared(at) {
				added = slices.Concat(base, added)
			}
			found.add(at, added)
		}
	}
	found.cut()
	for _, e := range found.entries {
		data = append(data, e.data...)
	}
	if found.more {
		next = binary.BigEndian.AppendUint64(nil, uint64(found.entries[len(found.entries)-1].key))
	}
	return data, next, nil
}

// write applies a bundle's change, and reports whether it added entries.
func (l *lists) write(o stateKey, window string, c *listChange) (more bool) {
	if len(c.cleared) > 0 {
		l.clear(o, window, c.isCleared)
	}
	for at, data := range c.added {
		k := sortKey{window, at}
		base, _ := l.at.Get(o.hash, o.key, k)
		l.at.Put(o.hash, o.key, k, slices.Concat(base, data))
	}
	return len(c.added) > 0
}

// clear removes the entries of a window for whose sort keys gone returns true.
func (l *lists) clear(o stateKey, window string, gone func(int64) bool) {
	var keys []sortKey
	l.at.Each(o.hash, o.key, func(k sortKey, _ []byte) bool {
		if k.Window == window && gone(k.At) {
			keys = append(keys, k)
		}
		return true
	})
	for _, k := range keys {
		l.at.Delete(o.hash, o.key, k)
	}
}

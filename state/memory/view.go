package memory

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/portable"
)

// view is an encoded snapshot, put in order when it is read for the first time.
type view struct {
	mu     sync.Mutex
	data   []byte // until then
	head   *portable.Header
	of     map[uint16][]entry // by state
	err    error
	closed bool
}

// entry is one that a view holds. Entries stand in the order of key groups, and there of keys.
type entry struct {
	g          flow.KeyGroup
	key, value []byte
}

func compare(a, b entry) int {
	if a.g != b.g {
		return int(a.g) - int(b.g)
	}
	return bytes.Compare(a.key, b.key)
}

// open reads the snapshot, once. The entries of a view never change, so they are read without a lock.
func (v *view) open() (*portable.Header, map[uint16][]entry, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.closed {
		return nil, nil, state.ErrViewClosed
	}
	if v.of == nil && v.err == nil {
		v.head, v.of, v.err = indexed(v.data)
		v.data = nil
	}
	return v.head, v.of, v.err
}

func indexed(data []byte) (*portable.Header, map[uint16][]entry, error) {
	in, err := portable.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, nil, err
	}
	of := map[uint16][]entry{}
	for {
		e, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, nil, err
		}
		own := append(append(make([]byte, 0, len(e.Key)+len(e.Value)), e.Key...), e.Value...)
		of[e.ID] = append(of[e.ID], entry{e.Group, own[:len(e.Key):len(e.Key)], own[len(e.Key):]})
	}
	for _, all := range of {
		slices.SortFunc(all, compare)
	}
	return in.Header(), of, nil
}

func (v *view) MaxParallelism() int {
	if h, _, err := v.open(); err == nil {
		return h.MaxParallelism
	}
	return 1
}

func (v *view) KeyGroups() flow.KeyGroupRange {
	if h, _, err := v.open(); err == nil {
		return h.KeyGroups
	}
	return flow.KeyGroupRange{}
}

// Each calls f for entries of a state.
func (v *view) Each(d state.Descriptor, g flow.KeyGroup, prefix, from []byte, f func(key, value []byte) bool) error {
	h, of, err := v.open()
	if err != nil {
		return err
	}
	if bytes.Compare(from, prefix) < 0 {
		from = prefix
	}
	for _, st := range h.States {
		if !sameState(st.Descriptor, d) {
			continue
		}
		all := of[st.ID]
		i, _ := slices.BinarySearchFunc(all, entry{g: g, key: from}, compare)
		for ; i < len(all) && all[i].g == g && bytes.HasPrefix(all[i].key, prefix) && f(all[i].key, all[i].value); i++ {
		}
	}
	return nil
}

// Close forgets the entries; who reads them goes on.
func (v *view) Close() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.closed = true
	v.data = nil
	v.of = nil
}

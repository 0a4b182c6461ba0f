package replica

import (
	"bytes"
	"cmp"
	"compress/zlib"
	"encoding/json"
	"io"
	"maps"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/internal/base/unpack"
)

// sinkStates has the checkpointed state of each table's committer, by which that notices a table that was recreated or rolled back.
// The tables cannot hold these states, because a restored backup would restore them too. Each checkpoint therefore has all, but
// only those of the tables that have changed lately are encoded again, and the others are compressed.
type sinkStates struct {
	// stored has the states that differ from base, and base itself under baseKey.
	stored, base map[string][]byte
}

const (
	baseKey = ""
	// maxRecentStates is the number of states above which they are merged into the base.
	maxRecentStates = 32
)

func (s *sinkStates) get(name string) []byte {
	if state, recent := s.stored[name]; recent {
		return state
	}
	return s.base[name]
}

func (s *sinkStates) set(name string, state []byte) {
	s.stored[name] = state
	if bytes.Equal(s.base[name], state) {
		delete(s.stored, name)
	}
}

func (s *sinkStates) Total() ([]byte, error) {
	if len(s.stored) > maxRecentStates {
		maps.Copy(s.base, s.stored)
		maps.DeleteFunc(s.base, func(name string, state []byte) bool { return name == baseKey || state == nil })
		var packed bytes.Buffer
		w := zlib.NewWriter(&packed)
		if err := cmp.Or(msgpack.NewEncoder(w).Encode(s.base), w.Close()); err != nil {
			return nil, err
		}
		s.stored = map[string][]byte{baseKey: packed.Bytes()}
	}
	return json.Marshal(s.stored)
}

func (s *sinkStates) Resume(total []byte) error {
	if total == nil {
		return nil
	}
	if err := json.Unmarshal(total, &s.stored); err != nil || s.stored[baseKey] == nil {
		return err
	}
	r, err := zlib.NewReader(bytes.NewReader(s.stored[baseKey]))
	if err != nil {
		return err
	}
	data, err := io.ReadAll(r)
	return cmp.Or(err, unpack.Unmarshal(data, &s.base))
}

package replica

import (
	"bytes"
	"cmp"
	"compress/zlib"
	"encoding/json"
	"io"

	"github.com/weirflow/weir/internal/base/unpack"
)

// sinkStates has the checkpointed state of each table's committer, by which that notices a table that was recreated or rolled back.
// The tables cannot hold these states, because a restored backup would restore them too.
type sinkStates map[string][]byte

func (s sinkStates) set(name string, state []byte) {
	s[name] = state
	if state == nil {
		delete(s, name)
	}
}

// Total sorts the tables, so checkpoint storage writes only the states that have changed.
func (s sinkStates) Total() ([]byte, error) { return json.Marshal(s) }

// Resume also reads the earlier form, whose member with the empty name has compressed states that the others override.
func (s sinkStates) Resume(total []byte) error {
	if total == nil {
		return nil
	}
	if err := json.Unmarshal(total, &s); err != nil || s[""] == nil {
		return err
	}
	r, err := zlib.NewReader(bytes.NewReader(s[""]))
	if err != nil {
		return err
	}
	data, err := io.ReadAll(r)
	err = cmp.Or(err, unpack.Unmarshal(data, &s), json.Unmarshal(total, &s))
	delete(s, "")
	return err
}

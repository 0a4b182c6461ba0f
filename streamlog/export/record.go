package export

import (
	"context"
	"encoding/base64"
	"encoding/json"

	"github.com/weirflow/weir/streamlog"
)

// namespace has a record for the ID of each stream that has been exported.
const namespace streamlog.Namespace = "exports"

// record is what the log knows of a stream's table.
type record struct {
	// Location is where the table has been created, so that one which disappears is not created again.
	Location string `json:"location,omitempty"`
	// Serial counts the attempts to commit. It is stored after the records were read and before the commit, so a table
	// with a greater one may have records that the log has lost.
	Serial int64 `json:"serial"`
}

func idOf(st streamlog.Stream) string { return base64.RawURLEncoding.EncodeToString(st.ID[:]) }

func (e *Exporter) recordOf(id string) (r record) {
	_ = json.Unmarshal(e.log.Value(namespace, id), &r) // A stream without a record has the zero value.
	return r
}

// store replaces a record durably; nil deletes it.
func (e *Exporter) store(ctx context.Context, id string, r *record) error {
	var value []byte
	if r != nil {
		value, _ = json.Marshal(r) // It has only a string and a number.
	}
	commit, err := e.log.PutValues(ctx, namespace, map[string][]byte{id: value})
	if err != nil {
		return err
	}
	return commit.Wait(ctx)
}

// forgetUnexported updates the records of the streams that were deleted or are no longer exported. After a failure, the
// next change of a stream repeats it.
func (e *Exporter) forgetUnexported(ctx context.Context) {
	e.recording.Lock()
	defer e.recording.Unlock()
	stored := e.log.Values(namespace)
	exported := map[string]bool{}
	for _, st := range e.log.Streams() {
		exported[idOf(st)] = st.Config[streamlog.IcebergLocation] != ""
	}
	for id := range stored {
		if is, exists := exported[id]; !exists {
			_ = e.store(ctx, id, nil)
		} else if r := e.recordOf(id); !is && r.Location != "" {
			_ = e.store(ctx, id, &record{Serial: r.Serial})
		}
	}
}

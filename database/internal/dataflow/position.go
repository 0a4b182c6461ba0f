package dataflow

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/weirflow/weir/flow"
)

// A source's position is in the checkpoints of its job, and its rows are in the database. A copy of the storage may have them from
// different moments. Each checkpoint therefore records the previous one that had rows, which must match the database's marker.

// ErrPosition is wrapped by the failure of a job whose checkpoint does not belong to the stored rows.
var ErrPosition = errors.New("its position does not match its stored rows")

func positionFailure(consequence string) error {
	err := fmt.Errorf("%w, so it would %s", ErrPosition, consequence)
	return &flow.Failure{Domain: flow.DomainUser, Message: err.Error(), Cause: err}
}

// Total implements [operator.Totaler].
func (c *ingestCommitter) Total() ([]byte, error) {
	return binary.AppendUvarint(nil, c.sink.ingest.delivered), nil
}

// Resume implements [operator.Totaler]. It refuses a checkpoint that is ahead of the database, before its commit is repeated.
func (c *ingestCommitter) Resume(total []byte) error {
	in := c.sink.ingest
	in.delivered, _ = binary.Uvarint(total) // The checkpoints of release 0.3.0 have none.
	if in.delivered > in.Marker() {
		return positionFailure("skip records")
	}
	return nil
}

// Recover implements [operator.Recoverer]. It refuses a checkpoint that is behind the database.
func (c *ingestCommitter) Recover(_ context.Context, restored flow.Epoch) error {
	in := c.sink.ingest
	if in.Recovered != nil {
		in.Recovered()
	}
	if c.fresh {
		return nil
	}
	marker := in.Marker()
	if capture := c.sink.capture; capture != nil && capture.Edited { // The last rows may have been those of a dropped source.
		in.delivered = 0
	}
	if marker > cmp.Or(in.delivered, uint64(restored)) {
		return positionFailure("read records twice")
	}
	in.delivered = marker
	return nil
}

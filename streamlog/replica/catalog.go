package replica

import (
	"context"
	"encoding/json"
	"fmt"
)

// Catalog is the consistent store of the fragments. It does not interpret their records.
type Catalog interface {
	// Claim starts a new epoch, and returns the contents of the catalog at that moment.
	Claim(ctx context.Context) (Contents, error)
	// Commit applies a change atomically, unless a later epoch has started. After an error, the outcome is unknown.
	Commit(ctx context.Context, c Change) error
	// Confirm returns nil if no later epoch had started when the call began.
	Confirm(ctx context.Context, epoch uint64) error
}

// Contents is the state of a [Catalog].
type Contents struct {
	// ID is random, and never changes.
	ID    string
	Epoch uint64
	// Last is the highest value that Change.Last has had.
	Last      uint64
	Fragments map[uint64][]byte
}

// Change is an update of a [Catalog].
type Change struct {
	Epoch, Last uint64
	Add         map[uint64][]byte
	// Replace has no effect on a fragment that has been deleted.
	Replace map[uint64][]byte
	Delete  []uint64
}

// fragment is a record of the catalog. Its slice is never modified in place.
type fragment struct {
	id    uint64
	File  string `json:"file"`
	Start int64  `json:"start"`
	// While the fragment is open, only its writer knows End.
	End   int64    `json:"end"`
	Open  bool     `json:"open,omitempty"`
	Nodes []string `json:"nodes"`
}

func (f fragment) String() string { return fmt.Sprintf("fragment %d of %s", f.id, f.File) }

func (f fragment) request(op operation, node string) *request {
	return &request{Op: op, Node: node, Fragment: f.id, Start: f.Start}
}

func encodeFragments(all []fragment) map[uint64][]byte {
	records := map[uint64][]byte{}
	for _, f := range all {
		records[f.id], _ = json.Marshal(f) // it has only strings and numbers
	}
	return records
}

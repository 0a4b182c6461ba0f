package evolve

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// storedVersion is the version of the document that holds a job's queries: see docs/format/sql-checkpoint.md.
const storedVersion = 1

// Query is a compiled query as a checkpoint stores it. A statement set is one query.
type Query struct {
	// Digest identifies the SQL from which the plan was compiled.
	Digest string `json:"digest"`
	// Generation is the number of edits so far.
	Generation int `json:"generation"`
	// Version1 indicates that the plan has the shape of a job that was stored without one.
	Version1 bool `json:"version1,omitempty"`
	// Revision is the revision of the SQL semantics in which the plan was compiled.
	Revision int `json:"revision,omitempty"`
	// Plan is the result of physical.Encode.
	Plan json.RawMessage `json:"plan"`
}

type document struct {
	Version int     `json:"version"`
	Queries []Query `json:"queries"`
}

// Marshal returns the stored form of a job's queries. It is deterministic.
func Marshal(queries []Query) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // The checksum of a plan covers its exact bytes.
	err := e.Encode(document{storedVersion, queries})
	return b.Bytes(), err
}

// Unmarshal reads the stored form of a job's queries.
func Unmarshal(data []byte) ([]Query, error) {
	var d document
	if err := json.Unmarshal(data, &d); err != nil {
		return nil, fmt.Errorf("the SQL plans in the checkpoint are invalid: %w", err)
	}
	if d.Version != storedVersion {
		return nil, fmt.Errorf("the SQL plans in the checkpoint have version %d, and this release reads version %d: upgrade Weir",
			d.Version, storedVersion)
	}
	return d.Queries, nil
}

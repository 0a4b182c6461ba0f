package streams

// Hold keeps records of a stream for a source of the SQL server, which stores only their offsets.
type Hold struct {
	Stream string `json:"stream"`
	// Name identifies the hold within its stream.
	Name string `json:"name"`
	// Holder describes the source.
	Holder string `json:"holder"`
	// Starts has the first held offset of each partition.
	Starts []int64 `json:"starts"`
	// Wanted has, for each partition, the offset before which the holder must copy the records, so that the stream can delete them.
	Wanted []int64 `json:"wanted"`
	// WantsAll means that the holder must copy all records, because the stream is to be compacted or deleted.
	WantsAll bool `json:"wants_all,omitempty"`
}

// HoldRequest creates, advances or releases a hold. A stream that is to be compacted or deleted ignores the creation.
type HoldRequest struct {
	// ID is the ID of the stream. If it is set, the request fails for a later stream with the same name.
	ID     string `json:"id,omitempty"`
	Name   string `json:"name"`
	Holder string `json:"holder,omitempty"`
	// Starts has the offsets, by partition, to which the hold advances. A hold never moves back.
	Starts  []int64 `json:"starts,omitempty"`
	Release bool    `json:"release,omitempty"`
}

// HoldList has the holds of all streams.
type HoldList struct {
	Items []Hold `json:"items"`
	// Offline names the streams whose holds are missing, because the leader of a partition does not answer.
	Offline []string `json:"offline,omitempty"`
	// Version changes with the holds.
	Version string `json:"version"`
}

// Package streams defines the requests and responses of the HTTP API for stream storage and consumer groups. Package
// api/client sends them. Unlike elsewhere in the API, times are Unix milliseconds, as in Kafka.
package streams

// Spec is a request to create or alter a stream.
type Spec struct {
	// Partitions is the number of partitions. If it is 0, a new stream gets the agent's default, and an existing one keeps its number.
	Partitions int32 `json:"partitions,omitempty"`
	// Config holds settings, by the names of Kafka's topic configuration. Other settings do not change.
	Config map[string]string `json:"config,omitempty"`
	// Unset names settings that return to their defaults.
	Unset []string `json:"unset,omitempty"`
	// ReleaseHolds removes all holds, so that sources lose the rows of any records that the stream deletes before they are copied.
	ReleaseHolds bool `json:"release_holds,omitempty"`
}

// Info describes a stream.
type Info struct {
	Name string `json:"name"`
	// ID distinguishes the stream from earlier ones with the same name.
	ID         string `json:"id"`
	Partitions int32  `json:"partitions"`
	// Records is the number of retained records.
	Records int64 `json:"records"`
	// Bytes is the approximate size of the retained records.
	Bytes int64 `json:"bytes"`
	// Config holds the settings that were set explicitly.
	Config map[string]string `json:"config"`
	// Defaults holds the cluster-wide defaults that apply, because Config lacks their settings.
	Defaults map[string]string `json:"defaults,omitempty"`
	// Ranges has an element for each partition. Lists omit it.
	Ranges []Range `json:"ranges,omitempty"`
	// Sinks has the sinks of the jobs that have written to the stream. Lists omit it.
	Sinks []Sink `json:"sinks,omitempty"`
	// Export is set if the stream is exported to an Iceberg table. Lists omit it.
	Export *Export `json:"export,omitempty"`
	// Holds has those of the sources whose rows the stream stores. Lists omit it.
	Holds []Hold `json:"holds,omitempty"`
	// OfflinePartitions counts the partitions whose leader does not answer. The totals omit them.
	OfflinePartitions int `json:"offline_partitions,omitempty"`
	// Moves has the moves in progress, and then the recent ones, newest first. Only a partial description has it.
	Moves []Move `json:"moves,omitempty"`
}

// Export is the progress of a stream's Iceberg table.
type Export struct {
	// Lag is the number of offsets that the table does not cover yet.
	Lag int64 `json:"lag"`
	// Error is the reason why the latest attempt has failed, if it has.
	Error string `json:"error,omitempty"`
	// Diverged reports that the log no longer continues the table.
	Diverged bool `json:"diverged,omitempty"`
}

// SchemaRegistryPath is where a server has Confluent's API for schema registries.
const SchemaRegistryPath = "/schema-registry"

// Range describes the records of a partition.
type Range struct {
	Partition int32 `json:"partition"`
	// Start is the offset of the first retained record.
	Start int64 `json:"start"`
	// End is the offset that the next record will get.
	End   int64 `json:"end"`
	Bytes int64 `json:"bytes"`
	// Unstable is the number of offsets from the first record of an open transaction on. They cannot be read yet.
	Unstable int64 `json:"unstable,omitempty"`
	// Leader is the name of the broker that serves the partition. It and the fields below are set only if the streams are spread.
	Leader string `json:"leader,omitempty"`
	// LeaderEpoch rises with each move and each failover.
	LeaderEpoch int32 `json:"leader_epoch,omitempty"`
	// MovingTo is the name of the next leader during a move.
	MovingTo string `json:"moving_to,omitempty"`
	Load     Load   `json:"load,omitzero"`
	// Error is why the partition is offline. Its offsets and its size are then unknown.
	Error string `json:"error,omitempty"`
}

// List is a page of streams, sorted by name.
type List struct {
	Items []Info `json:"items"`
	// Next is the cursor of the next page, if there is one.
	Next string `json:"next,omitempty"`
}

// Position is an offset in a partition.
type Position struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset"`
}

// Positions holds offsets in a stream.
type Positions struct {
	// ID is the ID of the stream. If a request has one, it fails for a later stream with the same name.
	ID    string     `json:"id,omitempty"`
	Items []Position `json:"items"`
}

// Group describes a consumer group.
type Group struct {
	Name string `json:"name"`
	// State is Empty, PreparingRebalance, CompletingRebalance or Stable.
	State   string `json:"state"`
	Members int    `json:"members"`
	// Streams names the streams in which the group has a committed offset or an assignment.
	Streams []string `json:"streams"`
	// Lag is the number of retained records after the committed offsets, in the partitions that have one.
	Lag int64 `json:"lag"`
	// Partitions has those with a committed offset or an assignment. Lists omit it.
	Partitions []GroupPartition `json:"partitions,omitempty"`
	// OfflinePartitions counts those whose leader does not answer. The lag omits them.
	OfflinePartitions int `json:"offline_partitions,omitempty"`
}

// GroupPartition is the progress of a consumer group in a partition.
type GroupPartition struct {
	Stream    string `json:"stream"`
	Partition int32  `json:"partition"`
	// Committed is the offset of the next record to consume, or -1 if the group has committed none.
	Committed int64 `json:"committed"`
	End       int64 `json:"end"`
	// Lag is the number of retained records after the committed offset, or 0 if there is no such offset.
	Lag int64 `json:"lag"`
	// Client is the client id and the host of the member to which the partition is assigned.
	Client string `json:"client,omitempty"`
	// Error is why the partition is offline. Its end and the lag are then unknown.
	Error string `json:"error,omitempty"`
}

// GroupList holds all consumer groups, sorted by name.
type GroupList struct {
	Items []Group `json:"items"`
}

package streams

// AddressEnv is the environment variable in which an agent passes the URLs of its servers to jobs.
const AddressEnv = "WEIR_ADDRESS"

// Status describes where the streams are stored.
type Status struct {
	// Storage is local, replicated or bucket.
	Storage string `json:"storage"`
	// Leader is the name of the server that coordinates the streams. Unless they are spread, it also leads all partitions.
	Leader string `json:"leader"`
	// Problem is why records are being rejected, if they are.
	Problem string `json:"problem,omitempty"`
	// Misconfigured names the servers whose streams.storage or streams.bucket differs from the leader's.
	Misconfigured []string `json:"misconfigured,omitempty"`
	// Fragments counts the parts of the replicated files.
	Fragments int `json:"fragments"`
	// UnderReplicated counts the fragments with fewer than three complete and reachable replicas.
	UnderReplicated int `json:"under_replicated"`
	// Unavailable counts the fragments with no such replica.
	Unavailable int    `json:"unavailable"`
	Nodes       []Node `json:"nodes,omitempty"`
	// Spread means that all brokers lead partitions. Only then are the fields below set.
	Spread  bool     `json:"spread,omitempty"`
	Brokers []Broker `json:"brokers,omitempty"`
	// OfflinePartitions counts the partitions whose leader does not answer.
	OfflinePartitions int `json:"offline_partitions,omitempty"`
	// Moves has the moves in progress, and then the recent ones, newest first.
	Moves []Move `json:"moves,omitempty"`
	// RelayedBytes is the size of the batches that jobs have read or committed through this coordinator, instead of the partitions' leaders.
	RelayedBytes int64 `json:"relayed_bytes,omitempty"`
}

// Node describes an agent that stores replicas.
type Node struct {
	Name     string `json:"name"`
	Zone     string `json:"zone,omitempty"`
	Draining bool   `json:"draining,omitempty"`
	// Problem is why the leader does not use the agent.
	Problem   string `json:"problem,omitempty"`
	Replicas  int    `json:"replicas"`
	Bytes     int64  `json:"bytes"`
	FreeBytes int64  `json:"free_bytes"`
}

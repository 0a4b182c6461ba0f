package api

// What the HTTP API tells administrators about the cluster itself.

// AuditEntry is an entry of a server's audit log: a request that changed something, ran SQL or read data, or that failed
// authentication or authorization.
type AuditEntry struct {
	Time   int64  `json:"time"`   // in microseconds since 1970
	Server string `json:"server"` // the name of the server that recorded it
	// Request is the request's sequence number on that server.
	Request uint64 `json:"request"`
	// What is the operationId of the request.
	What string `json:"what"`
	// About is the job, agent or program that the request concerns; Detail describes what was requested.
	About  string `json:"about,omitempty"`
	Detail string `json:"detail,omitempty"`
	// Who is the name of the token, and Role is its role. Both are empty for an unknown token.
	Who  string `json:"who,omitempty"`
	Role string `json:"role,omitempty"`
	// From is the client's address, and Certificate is the name in its certificate.
	From        string `json:"from"`
	Certificate string `json:"certificate,omitempty"`
	// ForwardedFor is the client address reported by the server that forwarded the request, if any. ForwardedTo is the
	// server to which the request was forwarded.
	ForwardedFor string `json:"forwarded_for,omitempty"`
	ForwardedTo  string `json:"forwarded_to,omitempty"`
	// Result is ok, or the code of an error; Error is its message.
	Result string `json:"result"`
	Error  string `json:"error,omitempty"`
}

// AuditList holds the latest audit log entries of all servers, oldest first.
type AuditList struct {
	Items []AuditEntry `json:"items"`
	// Missing lists the servers that could not be reached.
	Missing []string `json:"missing,omitempty"`
}

// GossipKey describes a gossip encryption key. Its name is a prefix of its hash; the key itself is never returned.
type GossipKey struct {
	Name string `json:"name"`
	// Agents lists the agents that have the key and can decrypt with it; Users lists those that encrypt with it.
	Agents []string `json:"agents"`
	Users  []string `json:"users"`
}

// GossipKeyList holds the gossip keys of all live agents.
type GossipKeyList struct {
	Items []GossipKey `json:"items"`
	// Problems lists, by name, the agents that could not be reached or on which the operation failed.
	Problems []AgentProblem `json:"problems,omitempty"`
}

// AgentProblem is an error on one agent.
type AgentProblem struct {
	Agent string `json:"agent"`
	Error string `json:"error"`
}

// GossipKeyRequest identifies a gossip key. Adding a key requires the key itself, 32 bytes in base64; using or removing
// a key requires its name.
type GossipKeyRequest struct {
	Name string `json:"name,omitempty"`
	Key  []byte `json:"key,omitempty"`
}

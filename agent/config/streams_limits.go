package config

import (
	"time"

	"github.com/weirflow/weir/streamlog"
)

// StreamLimits has the sizes of the tables that Kafka clients fill.
type StreamLimits struct {
	TokenShare       int  `yaml:"token_share" about:"percentage that one token may hold of what the other tokens leave of each of these limits"`
	Connections      int  `yaml:"connections" about:"number of connections of Kafka clients; it is lowered to leave the agent 1,024 file descriptors"`
	Offsets          Size `yaml:"offsets" about:"memory for the committed offsets of consumer groups"`
	Producers        Size `yaml:"producers" about:"memory for the sequence numbers of idempotent producers"`
	TransactionalIDs Size `yaml:"transactional_ids" about:"memory for transactional ids; their open transactions may take half as much again"`
	GroupMembers     Size `yaml:"group_members" about:"memory for the members of groups, with their subscriptions and assignments"`
	FetchSessions    Size `yaml:"fetch_sessions" about:"memory for the fetch sessions of consumers"`
}

// StreamExpiry says how long stream storage remembers idle clients.
type StreamExpiry struct {
	Offsets          string   `yaml:"offsets" about:"how long a group without members and commits keeps its offsets, such as 720h, or never; defaults to 168h, but to never if release 0.3.0 created the stream storage"`
	Producers        Duration `yaml:"producers" about:"how long a partition recognises the retries of an idempotent producer after its last write"`
	TransactionalIDs Duration `yaml:"transactional_ids" about:"how long a transactional id is kept after its last transaction"`
}

var (
	defaultStreamLimits = StreamLimits{TokenShare: 75, Connections: 100_000, Offsets: 64 << 20, Producers: 192 << 20,
		TransactionalIDs: 64 << 20, GroupMembers: 128 << 20, FetchSessions: 128 << 20}
	defaultStreamExpiry = StreamExpiry{Producers: Duration(24 * time.Hour), TransactionalIDs: Duration(7 * 24 * time.Hour)}
)

const neverExpire = "never"

// LogLimits returns the limits of the log. The configuration must have been checked.
func (s *Streams) LogLimits() streamlog.Limits {
	offsets, _ := time.ParseDuration(s.Expiry.Offsets) // 0 selects the log's default
	if s.Expiry.Offsets == neverExpire {
		offsets = -1
	}
	return streamlog.Limits{
		Offsets: int64(s.Limits.Offsets), Producers: int64(s.Limits.Producers), TxnIDs: int64(s.Limits.TransactionalIDs), TokenShare: s.Limits.TokenShare,
		OffsetsExpiry: offsets, ProducerExpiry: time.Duration(s.Expiry.Producers), TxnIDExpiry: time.Duration(s.Expiry.TransactionalIDs),
	}
}

func (l *StreamLimits) check(wrong func(key, format string, args ...any)) {
	positive := func(key string, n int64) {
		if n <= 0 {
			wrong("streams.limits."+key, "it must be greater than 0")
		}
	}
	positive("connections", int64(l.Connections))
	positive("offsets", int64(l.Offsets))
	positive("producers", int64(l.Producers))
	positive("transactional_ids", int64(l.TransactionalIDs))
	positive("group_members", int64(l.GroupMembers))
	positive("fetch_sessions", int64(l.FetchSessions))
	if l.TokenShare < 1 || l.TokenShare > 100 {
		wrong("streams.limits.token_share", "%d must be a percentage from 1 to 100", l.TokenShare)
	}
	if sum := l.Offsets + l.Producers/2 + l.TransactionalIDs; sum > streamlog.MaxTableBytes {
		wrong("streams.limits.offsets", "with streams.limits.transactional_ids and half of streams.limits.producers it comes to %s, "+
			"and a snapshot has room for %s; lower one of them", sum, Size(streamlog.MaxTableBytes))
	}
}

func (e *StreamExpiry) check(wrong func(key, format string, args ...any)) {
	if d, _ := time.ParseDuration(e.Offsets); d < time.Second && e.Offsets != "" && e.Offsets != neverExpire {
		wrong("streams.expiry.offsets", "%q must be never, or a time of at least 1s, such as 168h", e.Offsets)
	}
	if e.Producers < Duration(time.Second) {
		wrong("streams.expiry.producers", "%s must be at least 1s", e.Producers)
	}
	if e.TransactionalIDs < Duration(time.Second) {
		wrong("streams.expiry.transactional_ids", "%s must be at least 1s", e.TransactionalIDs)
	}
}

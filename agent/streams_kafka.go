package agent

import (
	"context"
	"log/slog"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/streamlog/kafka"
	"github.com/weirflow/weir/web/token"
)

// listenKafka opens the ports of Kafka clients.
func (s *streams) listenKafka() error {
	a, c := s.agent, s.config
	s.kafka = kafka.Options{
		Log: a.log, Audit: a.auditKafka,
		AutoCreate: c.AutoCreate, Partitions: int32(c.Partitions), Memory: int64(c.Buffers),
		MaxConnections: int64(c.Limits.Connections), FetchSessions: int64(c.Limits.FetchSessions), GroupMembers: int64(c.Limits.GroupMembers),
	}
	if a.tokens != nil {
		s.kafka.Authenticate = kafkaUsers{a.tokens}.authenticate
		s.kafka.Users = kafkaUsers{a.tokens}
	}
	if err := s.openKafkaPorts(); err != nil {
		return err
	}
	if !s.isLocal() {
		s.kafka.Replicas = s.kafkaReplicas
	}
	if s.peers != nil {
		s.kafka.BrokerID = brokerID(a.node.Name)
		s.kafka.Cluster = kafka.Cluster{Spread: s.sharded.Load, BrokerOf: brokerID, HomeOf: s.homeOf, Peers: s.peers}
		s.router = kafka.NewRouter(s.kafka, s.relayTarget, a.dialerWith(forRelay(a.clientTLS(certs.Server))))
	}
	return nil
}

// relayTarget returns the Kafka address of another agent if that is known to serve all partitions, and otherwise "".
func (s *streams) relayTarget() string {
	a := s.agent
	if s.sharded.Load() {
		return ""
	}
	leader := a.leaderMember()
	mayHaveShards := leader.Streams.PeerPort != 0 && s.table.Load().Version == ""
	if a.raft != nil {
		_, shards := a.raft.Registry().Spread()
		mayHaveShards = shards > 0 || mayHaveShards && s.hadShards
	}
	if mayHaveShards || leader.Node.ID == a.node.ID {
		return ""
	}
	return leader.Streams.Kafka
}

// kafkaUsers implements [kafka.Users].
type kafkaUsers struct{ tokens *token.Set }

func principalOf(e token.Entry) kafka.Principal {
	may := func(action kafka.Action, name string) bool { return e.May(string(action), name) }
	return kafka.Principal{Name: e.Name, Role: string(e.Role), May: may, Permissions: e.Permissions, Admin: e.Role == token.Admin, ID: e.SHA256, SCRAM: e.SCRAM}
}

func (u kafkaUsers) authenticate(text string) (kafka.Principal, bool) {
	entry, ok := u.tokens.Identify(text)
	return principalOf(entry), ok
}

// Named implements kafka.Users.
func (u kafkaUsers) Named(name string) (kafka.Principal, bool) {
	entry, ok := u.tokens.Named(name)
	return principalOf(entry), ok
}

// All implements kafka.Users.
func (u kafkaUsers) All() (all []kafka.Principal) {
	for _, entry := range u.tokens.Valid() {
		all = append(all, principalOf(entry))
	}
	return all
}

// Allows implements web.StoredGrants.
func (o *openStreams) Allows(user, action, name string) bool {
	return o.server.Allows(user, kafka.Action(action), name)
}

// auditKafka writes an event to the audit log, with the attributes of an HTTP request.
func (a *Agent) auditKafka(e kafka.AuditEvent) {
	const maxText = 1024
	result := api.ErrorCode("ok")
	switch {
	case e.Denied && e.Who.Name == "":
		result = api.CodeUnauthenticated
	case e.Denied:
		result = api.CodeForbidden
	case e.Err != nil:
		result = "failed"
	}
	attrs := []slog.Attr{
		slog.String("what", "kafka"+e.Request), slog.String("about", api.Shorten(e.Subject, maxText)), slog.String("who", e.Who.Name),
		slog.String("role", e.Who.Role), slog.String("from", e.From), slog.String("result", string(result)), slog.String("detail", e.Detail),
	}
	if e.Err != nil {
		attrs = append(attrs, slog.String("error", api.Shorten(e.Err.Error(), maxText)))
	}
	a.requestLog().LogAttrs(context.Background(), slog.LevelInfo, "audit", attrs...)
}

package agent

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"log/slog"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/streamlog/kafka"
)

// listenKafka opens the port of Kafka clients.
func (s *streams) listenKafka() (err error) {
	a, c := s.agent, s.config
	if s.kafkaListener, err = a.o.Host.At(a.o.Config.Listen.Kafka); err != nil {
		return fmt.Errorf("listen.kafka: %w", err)
	}
	a.closeListener(s.kafkaListener)
	address := s.kafkaListener.Addr().String()
	if config.AllAddresses(address) {
		address = a.advertised(s.kafkaListener)
	}
	if config.AllAddresses(address) {
		address = c.Advertise
	}
	s.kafka = kafka.Options{
		Advertise: cmp.Or(c.Advertise, address), TLS: a.serverTLS(certs.Client, certs.Server, certs.Agent), Log: a.log, Audit: a.auditKafka,
		AutoCreate: c.AutoCreate, Partitions: int32(c.Partitions), Memory: int64(c.Buffers),
		MaxConnections: int64(c.Limits.Connections), FetchSessions: int64(c.Limits.FetchSessions), GroupMembers: int64(c.Limits.GroupMembers),
	}
	if a.tokens != nil {
		s.kafka.Authenticate = a.authenticateKafka
	}
	if c.Storage != config.StorageLocal {
		s.meta.Kafka, s.meta.Advertise = address, c.Advertise
		s.kafka.BrokerID = brokerID(a.node.Name)
		s.kafka.Peers = a.brokers
		s.router = kafka.NewRouter(s.kafka, a.leadingBroker, a.dialer(certs.Server))
	}
	return nil
}

// brokerID derives an id from the name of a server. The Java client uses the ids above 2^30 for its coordinators.
func brokerID(name string) int32 { return int32(1 + crc32.ChecksumIEEE([]byte(name))%(1<<30-1)) }

func (a *Agent) brokers() map[int32]string {
	all := map[int32]string{}
	for _, m := range a.members() {
		if m.Status == gossip.Alive && m.Streams.Kafka != "" {
			all[brokerID(m.Node.Name)] = cmp.Or(m.Streams.Advertise, m.Streams.Kafka)
		}
	}
	return all
}

// leadingBroker returns the Kafka address of the leader, or "" if that is this server or is unknown.
func (a *Agent) leadingBroker() string {
	id, _ := a.raft.Leader()
	if id == string(a.node.ID) {
		return ""
	}
	m, _ := a.member(id)
	return m.Streams.Kafka
}

func (a *Agent) authenticateKafka(text string) (kafka.Principal, bool) {
	entry, ok := a.tokens.Identify(text)
	may := func(action kafka.Action, name string) bool { return entry.May(string(action), name) }
	return kafka.Principal{Name: entry.Name, Role: string(entry.Role), May: may}, ok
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

package kafka

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Replica is a machine that stores the log. All partitions have the same replicas, because they share their files.
type Replica struct {
	ID              int32
	InSync, Offline bool
}

// placement has the lists of replicas in the metadata of a partition.
type placement struct{ all, inSync, offline []int32 }

func (s *Server) placement() (p placement) {
	replicas := []Replica{{ID: s.o.BrokerID, InSync: true}}
	if s.o.Replicas != nil {
		replicas = s.o.Replicas()
	}
	for _, r := range replicas {
		p.all = append(p.all, r.ID)
		if r.InSync {
			p.inSync = append(p.inSync, r.ID)
		} else if r.Offline {
			p.offline = append(p.offline, r.ID)
		}
	}
	return p
}

// includes reports whether a requested assignment is satisfied in any case.
func (p placement) includes(assigned []int32) bool {
	return len(assigned) > 0 && !slices.ContainsFunc(assigned, func(id int32) bool { return !slices.Contains(p.all, id) })
}

// brokers returns the live brokers, at the addresses of the client's listener.
func (c *connection) brokers() []kmsg.MetadataResponseBroker {
	all := []kmsg.MetadataResponseBroker{{NodeID: c.o.BrokerID, Host: c.host, Port: c.port}}
	if c.listener.Peers == nil {
		return all
	}
	peers := c.listener.Peers()
	for _, id := range slices.Sorted(maps.Keys(peers)) {
		if host, port, ok := splitAddress(peers[id]); ok && id != c.o.BrokerID {
			all = append(all, kmsg.MetadataResponseBroker{NodeID: id, Host: host, Port: port})
		}
	}
	return all
}

// withDeparted adds the brokers that are down, at this broker's address, for a client that needs them.
//
// Since version 2.10, librdkafka hangs in send_offsets_to_transaction if its cached group coordinator disappears from the
// metadata (its issue 5511). Listing the old address would instead block the requests that go to all brokers. Other clients
// do not get the aliases, because some take two brokers with one address for the same.
func (c *connection) withDeparted(all []kmsg.MetadataResponseBroker) []kmsg.MetadataResponseBroker {
	if !c.needsDeparted || c.o.Departed == nil {
		return all
	}
	for _, id := range c.o.Departed() {
		if !slices.ContainsFunc(all, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == id }) {
			all = append(all, kmsg.MetadataResponseBroker{NodeID: id, Host: c.host, Port: c.port})
		}
	}
	return all
}

// hangsWithoutCoordinator recognises librdkafka 2.10 and later. Its bindings either report its version, or append it to theirs.
func hangsWithoutCoordinator(software, version string) bool {
	if _, appended, ok := strings.Cut(version, "rdkafka-"); ok {
		version = appended
	} else if !strings.Contains(software, "rdkafka") && !strings.HasPrefix(software, "confluent-kafka") {
		return false
	}
	var major, minor int
	_, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d", &major, &minor)
	return err == nil && (major > 2 || major == 2 && minor >= 10)
}

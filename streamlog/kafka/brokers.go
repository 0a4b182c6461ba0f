package kafka

import (
	"maps"
	"slices"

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

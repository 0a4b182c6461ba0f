package kafka

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

// Replica is a machine that stores the broker's log. The partitions of a log share their files, and thus their replicas.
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
	all := []kmsg.MetadataResponseBroker{{NodeID: c.o.BrokerID, Host: c.hostname, Port: c.port}}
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

func findBroker(all []kmsg.MetadataResponseBroker, id int32) (_ kmsg.MetadataResponseBroker, found bool) {
	if i := slices.IndexFunc(all, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == id }); i >= 0 {
		return all[i], true
	}
	return kmsg.MetadataResponseBroker{NodeID: noBroker, Port: -1}, false
}

// rootBroker returns the broker that has the root, if it is among the live ones.
func (s *Server) rootBroker(live []kmsg.MetadataResponseBroker) (_ kmsg.MetadataResponseBroker, found bool) {
	if s.isRoot() {
		return findBroker(live, s.o.BrokerID)
	}
	id := s.brokerOf(s.log.OwnerOf(streamlog.Root))
	if id == s.o.BrokerID { // The root has just left, or is being opened.
		id = noBroker
	}
	return findBroker(live, id)
}

// controller returns the root's broker or else this one, which forwards requests. Some clients cannot do without a controller.
func (s *Server) controller(live []kmsg.MetadataResponseBroker) int32 {
	if root, found := s.rootBroker(live); found {
		return root.NodeID
	}
	return s.o.BrokerID
}

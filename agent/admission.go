package agent

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/raft"
)

// Any server may become the leader, so all must find the same streams and databases. They compare the checksums that every
// release gossips. A new server that disagrees is rejected. A server that is already in Raft may restart with any
// configuration, because that is how a configuration is changed; it does not lead while a majority disagrees with it.

// keyChecksum returns the field KeyChecksum of [gossip.Database], which is never 0.
func keyChecksum(key []byte) uint16 {
	sum := sha256.Sum256(key)
	return max(1, binary.BigEndian.Uint16(sum[:]))
}

// differingKeys names the configuration keys because of which m would not find the data of reference, or returns "". A
// service that only m has is no difference, so that it can be enabled on one server after another.
func differingKeys(m, reference gossip.Meta) string {
	keys := []string{differingStreamsKey(m.Streams, reference.Streams), differingDatabaseKey(m.Database, reference.Database)}
	return strings.Join(slices.DeleteFunc(keys, func(key string) bool { return key == "" }), " and ")
}

func differingStreamsKey(s, reference gossip.Streams) string {
	switch {
	case reference.Storage == 0 || s.Storage == reference.Storage:
		return ""
	case s.Storage == 0 || (s.Replica == "") != (reference.Replica == ""):
		return "streams.storage"
	}
	return "streams.bucket"
}

func differingDatabaseKey(d, reference gossip.Database) string {
	switch {
	case reference.Relay == "":
		return ""
	case d.Relay == "":
		return "listen.postgres"
	case d.Checksum == reference.Checksum:
		return ""
	case d.KeyChecksum == 0 || reference.KeyChecksum == 0:
		return "database.storage or database.secret_key_file"
	case d.KeyChecksum != reference.KeyChecksum:
		return "database.secret_key_file"
	}
	return "database.storage"
}

func hasServer(servers []raft.Server, id api.NodeID) bool {
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == string(id) })
}

// joinRefusal returns why a member may not join the servers, or "". It is enough to agree with one live server, so that
// servers can be replaced during a rolling change.
func joinRefusal(m gossip.Member, servers []raft.Server, all []gossip.Member) (why string) {
	if !m.Node.Server || hasServer(servers, m.Node.ID) {
		return ""
	}
	for _, other := range all {
		if other.Status != gossip.Alive || !hasServer(servers, other.Node.ID) {
			continue
		}
		keys := differingKeys(m.Meta, other.Meta)
		if keys == "" {
			return ""
		}
		why = fmt.Sprintf("its configuration differs from that of %s in %s", other.Node.Name, keys)
	}
	return why
}

// minorityKeys returns the keys in which a server differs from a majority of the servers, or "".
func minorityKeys(m gossip.Member, servers []raft.Server, all []gossip.Member) (keys string) {
	count := 0
	for _, other := range all {
		if differing := differingKeys(m.Meta, other.Meta); differing != "" && hasServer(servers, other.Node.ID) {
			keys = differing
			count++
		}
	}
	if count <= len(servers)/2 {
		return ""
	}
	return keys
}

// admit returns an error unless an agent may register. An [rpc.Rejection] makes the agent exit.
func (a *Agent) admit(n api.Node) error {
	if a.raft.Registry().Removed(n.ID) {
		return &rpc.Rejection{Reason: fmt.Sprintf("%s was removed from the cluster; to add it again, start it with an empty data directory", n.Name)}
	}
	servers := a.raft.Servers()
	if !n.Server || hasServer(servers, n.ID) {
		return nil
	}
	all := a.gossipMembers()
	m, known := findMember(all, n.ID)
	if !known || m.Status != gossip.Alive {
		return fmt.Errorf("the leader has not received the configuration of %s through gossip yet", n.Name)
	}
	if why := joinRefusal(m, servers, all); why != "" {
		return &rpc.Rejection{Reason: fmt.Sprintf("%s cannot join the cluster: %s; all servers need the same storage and key, "+
			"and a directory must be shared among them", n.Name, why)}
	}
	return nil
}

// checkDatabaseAgreement returns an error if this server may have the wrong databases.
func (a *Agent) checkDatabaseAgreement() error {
	all := a.members()
	self, known := findMember(all, a.node.ID)
	if !known {
		return nil // Gossip has not started, so no other server is known either.
	}
	return databaseAgreement(self, a.raft.Servers(), all)
}

// databaseAgreement returns nil if no server disagrees with self about the databases, or if a majority agrees.
func databaseAgreement(self gossip.Member, servers []raft.Server, all []gossip.Member) (err error) {
	agreeing := 0
	for _, m := range all {
		if m.Database.Relay == "" || !hasServer(servers, m.Node.ID) {
			continue
		}
		switch key := differingDatabaseKey(m.Database, self.Database); {
		case key == "":
			agreeing++
		case m.Status != gossip.Left:
			err = fmt.Errorf("the servers %s and %s would not find the same databases, because they differ in %s; "+
				"all servers need the same storage and key, and a directory must be shared among them", self.Node.Name, m.Node.Name, key)
		}
	}
	if agreeing > len(servers)/2 {
		return nil
	}
	return err
}

package group

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/streamlog"
)

// The prefixes of the stored keys. A classic group changes as a whole, and a consumer group one member at a time.
const (
	classicKey  = "classic/"  // + group; the value is a storedGroup
	consumerKey = "consumer/" // + quoted group + member; the value is a storedConsumer
)

// storedClient has what both kinds of members store.
type storedClient struct {
	Member          string  `msgpack:"member"`
	Instance        *string `msgpack:"instance,omitempty"`
	ClientID        string  `msgpack:"client"`
	Host            string  `msgpack:"host"`
	Token           string  `msgpack:"token,omitempty"`
	SessionMillis   int64   `msgpack:"session"`
	RebalanceMillis int64   `msgpack:"rebalance"`
}

func storeClient(id Identity, client Client, session, rebalance time.Duration) storedClient {
	return storedClient{id.Member, id.Instance, client.ID, client.Host, client.Token, session.Milliseconds(), rebalance.Milliseconds()}
}

func (s storedClient) fields() (id Identity, client Client, session, rebalance time.Duration) {
	return Identity{s.Member, s.Instance}, Client{s.ClientID, s.Host, s.Token},
		time.Duration(s.SessionMillis) * time.Millisecond, time.Duration(s.RebalanceMillis) * time.Millisecond
}

// storedGroup is a classic group in the state Stable.
type storedGroup struct {
	Generation   int32          `msgpack:"generation"`
	ProtocolType string         `msgpack:"type"`
	Protocol     string         `msgpack:"protocol"`
	Members      []storedMember `msgpack:"members"`
}

type storedMember struct {
	Client     storedClient     `msgpack:"client"`
	Protocols  []storedProtocol `msgpack:"protocols"`
	Assignment []byte           `msgpack:"assignment"`
}

type storedProtocol struct {
	Name     string `msgpack:"name"`
	Metadata []byte `msgpack:"metadata"`
}

// storedConsumer is a member of a consumer group. The targets are not stored, but computed again.
type storedConsumer struct {
	Group         string        `msgpack:"group"`
	Client        storedClient  `msgpack:"client"`
	Names         []string      `msgpack:"names"`
	Pattern       string        `msgpack:"pattern"`
	Assignor      string        `msgpack:"assignor"`
	Epoch         int32         `msgpack:"epoch"`
	PreviousEpoch int32         `msgpack:"previous"`
	RevokedIn     int32         `msgpack:"revoked"`
	Assigned      []storedTopic `msgpack:"assigned"`
	Revoking      []storedTopic `msgpack:"revoking"`
}

type storedTopic struct {
	ID         [16]byte `msgpack:"id"`
	Partitions []int32  `msgpack:"partitions"`
}

func (s partitionSet) stored() (topics []storedTopic) {
	for id, indexes := range s.assignment() {
		topics = append(topics, storedTopic{id, indexes})
	}
	slices.SortFunc(topics, func(a, b storedTopic) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return topics
}

func encode(record any) []byte {
	value, _ := msgpack.Marshal(record) // The records have only strings, bytes and numbers.
	return value
}

// Changes returns the values that have changed since the last call, by their keys. Nil deletes a key. The caller must
// store the changes in order, and before it sends a response that has a member id, a generation, an epoch or partitions.
// If a value cannot be stored, its key may be deleted instead; those members then join again after a restart.
func (c *Coordinator) Changes() map[string][]byte {
	changes := c.changes
	c.changes = map[string][]byte{}
	return changes
}

// storeClassic keeps a group stored while it is stable. During a rebalance its members must join again in any case.
func (c *Coordinator) storeClassic(g *group) {
	if g.state != Stable && g.stored {
		c.changes[classicKey+g.name] = nil
		g.stored = false
	}
	if g.state != Stable || g.stored && !g.replaced {
		return
	}
	record := storedGroup{Generation: g.generation, ProtocolType: g.protocolType, Protocol: g.protocol}
	for _, m := range g.members {
		s := storedMember{Client: storeClient(m.Identity, m.client, m.sessionTimeout, m.rebalanceTimeout), Assignment: m.assignment}
		for _, p := range m.protocols {
			s.Protocols = append(s.Protocols, storedProtocol{p.Name, p.Metadata})
		}
		record.Members = append(record.Members, s)
	}
	c.changes[classicKey+g.name] = encode(record)
	g.stored = true
	g.replaced = false
}

func consumerKeyOf(group, member string) string { return consumerKey + strconv.Quote(group) + member }

// storeConsumer stores a member if it has changed. The members of a share group own nothing, and are not stored.
func (c *Coordinator) storeConsumer(name string, g *assignedGroup, m *assignedMember) {
	if g.typ != Consumer || g.members[m.Member] != m {
		return
	}
	value := encode(storedConsumer{Group: name, Client: storeClient(m.Identity, m.client, m.sessionTimeout, m.rebalanceTimeout),
		Names: m.names, Pattern: m.pattern, Assignor: m.assignor, Epoch: m.epoch, PreviousEpoch: m.previousEpoch, RevokedIn: m.revokedIn,
		Assigned: m.assigned.stored(), Revoking: m.revoking.stored()})
	if digest := sha256.Sum256(value); digest != m.digest {
		c.changes[consumerKeyOf(name, m.Member)], m.digest = value, digest
	}
}

// Restore adds the stored groups to a new coordinator. The session timeouts of their members restart.
func (c *Coordinator) Restore(now time.Time, catalog *streamlog.Catalog, values map[string][]byte) error {
	for key, value := range values {
		var err error
		if name, ok := strings.CutPrefix(key, classicKey); ok {
			err = c.restoreClassic(now, name, value)
		} else if strings.HasPrefix(key, consumerKey) {
			err = c.restoreConsumer(now, value)
		}
		if err != nil {
			return fmt.Errorf("reading the members of %.300q: %w", key, err)
		}
	}
	for name, g := range c.assigned {
		g.useCatalog(catalog)
		c.settleAssigned(name, g)
	}
	return nil
}

func (c *Coordinator) restoreClassic(now time.Time, name string, value []byte) error {
	var s storedGroup
	if err := unpack.Unmarshal(value, &s); err != nil {
		return err
	}
	g := &group{name: name, state: Stable, generation: s.Generation, protocolType: s.ProtocolType, protocol: s.Protocol,
		offered: map[string]time.Time{}, stored: true}
	for _, stored := range s.Members {
		m := &member{assignment: stored.Assignment, seen: now}
		m.Identity, m.client, m.sessionTimeout, m.rebalanceTimeout = stored.Client.fields()
		for _, p := range stored.Protocols {
			m.protocols = append(m.protocols, protocol{Name: p.Name, Metadata: p.Metadata})
		}
		g.token = m.client.Token
		g.members = append(g.members, m)
	}
	c.settle(g, now)
	return nil
}

func (c *Coordinator) restoreConsumer(now time.Time, value []byte) error {
	var s storedConsumer
	if err := unpack.Unmarshal(value, &s); err != nil {
		return err
	}
	compiled, err := (&Heartbeat{Pattern: &s.Pattern}).validate()
	if err != nil {
		return err
	}
	if c.assigned[s.Group] == nil {
		c.assigned[s.Group] = newAssignedGroup(Consumer)
	}
	g := c.assigned[s.Group]
	m := &assignedMember{names: s.Names, pattern: s.Pattern, compiled: compiled, assignor: s.Assignor,
		epoch: s.Epoch, previousEpoch: s.PreviousEpoch, revokedIn: s.RevokedIn, digest: sha256.Sum256(value)}
	m.Identity, m.client, m.sessionTimeout, m.rebalanceTimeout = s.Client.fields()
	m.assigned, m.revoking = g.own(m, s.Assigned), g.own(m, s.Revoking)
	m.target, m.expires, m.revokeBy = maps.Clone(m.assigned), now.Add(m.sessionTimeout), now.Add(m.rebalanceTimeout)
	g.token = m.client.Token
	g.members[m.Member] = m
	g.epoch = max(g.epoch, m.epoch, m.previousEpoch, m.revokedIn)
	g.changed = true
	c.wakeBy(m.deadline())
	return nil
}

// own makes a member the owner of some partitions, and returns them.
func (g *assignedGroup) own(m *assignedMember, topics []storedTopic) partitionSet {
	s := partitionSet{}
	for _, t := range topics {
		for _, i := range t.Partitions {
			s[topicPartition{t.ID, i}] = true
			g.owners[topicPartition{t.ID, i}] = m
		}
	}
	return s
}

package gossip

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/unpack"
)

// MaxMeta is the library's limit on a member's encoded metadata, in bytes.
const MaxMeta = 512

// ErrMeta is wrapped by errors about metadata.
var ErrMeta = errors.New("gossip: member metadata")

// Meta is the metadata that a member advertises.
type Meta struct {
	Node api.Node `json:"node"`
	// Raft is a server's Raft address, and Expect its bootstrap size. Started is true if it has a Raft configuration.
	Raft    string `json:"raft,omitempty"`
	Expect  int    `json:"expect,omitempty"`
	Started bool   `json:"started,omitempty"`
	// Level is the highest level of registry commands that a server supports. Releases that support only level 1 omit it.
	Level int `json:"level,omitempty"`
	// Instance is a random number that changes with each start of the agent. Open sets it.
	Instance uint32   `json:"instance,omitempty"`
	Streams  Streams  `json:"streams,omitzero"`
	Database Database `json:"database,omitzero"`
	// Disk says whether the member can write to its data directory.
	Disk DiskState `json:"disk,omitempty"`
}

// DiskState is the condition of a member's data directory. A member in any state but DiskOK counts as unable to write.
type DiskState int

// The states of disks. Their numbers are part of the wire format.
const (
	DiskOK DiskState = iota
	DiskFull
	DiskFailing
)

// Database is a server's part in running the SQL server.
type Database struct {
	// Relay is the address to which other agents forward clients.
	Relay string `json:"relay,omitempty" msgpack:"w,omitempty"`
	// Checksum identifies the storage and the key, on which the servers must agree.
	Checksum uint32 `json:"checksum,omitempty" msgpack:"u,omitempty"`
	// KeyChecksum identifies the key alone, which tells the two causes of a different Checksum apart. Release 0.3.0 omits it.
	KeyChecksum uint16 `json:"key_checksum,omitempty" msgpack:"y,omitempty"`
	// MaxFormat is the latest version of the databases' format that the server accepts. Releases that know only version 1 omit it.
	MaxFormat int `json:"max_format,omitempty" msgpack:"df,omitempty"`
	// Standbys means that the server runs a standby, and serves the standbys of the others while it leads.
	Standbys bool `json:"standbys,omitempty" msgpack:"ds,omitempty"`
}

// Streams is a member's part in stream storage that several agents share.
type Streams struct {
	// Replica is the address of the member's replicas, and Kafka that of its Kafka port.
	Replica string `json:"replica,omitempty" msgpack:"p,omitempty"`
	Kafka   string `json:"kafka,omitempty" msgpack:"k,omitempty"`
	// PeerPort is the port, on the host of the RPC address, at which the other brokers reach a broker.
	PeerPort int `json:"peer_port,omitempty" msgpack:"o,omitempty"`
	// Advertise is what Kafka clients are told instead of Kafka, if it differs.
	Advertise string `json:"advertise,omitempty" msgpack:"d,omitempty"`
	// LeaderEpochs means that the server reports the stored leader epoch to Kafka clients, and not always 0.
	LeaderEpochs bool `json:"leader_epochs,omitempty" msgpack:"le,omitempty"`
	// Listeners has the advertised addresses of the further Kafka ports by their names, as a URL query.
	Listeners string `json:"listeners,omitempty" msgpack:"j,omitempty"`
	// Storage is a checksum of the keys on which the servers must agree.
	Storage uint32 `json:"storage,omitempty" msgpack:"g,omitempty"`
	// Format is the newest format of stream files that the server can open.
	Format int `json:"format,omitempty" msgpack:"sf,omitempty"`
	// Import means that the server had local streams when it started.
	Import bool `json:"import,omitempty" msgpack:"m,omitempty"`
}

// wireMeta is the wire format; see docs/format/gossip.md. It has no lists or maps, because a decoder would allocate as
// many elements as a message claims to have.
type wireMeta struct {
	Name    string `msgpack:"n"`
	Zone    string `msgpack:"z,omitempty"`
	Server  bool   `msgpack:"s,omitempty"`
	Slots   int    `msgpack:"l,omitempty"`
	RPC     string `msgpack:"r,omitempty"`
	HTTP    string `msgpack:"h,omitempty"`
	Version string `msgpack:"v,omitempty"`
	Tags    string `msgpack:"t,omitempty"` // a URL query string, sorted and escaped
	Raft    string `msgpack:"a,omitempty"`
	Expect  int    `msgpack:"e,omitempty"`
	Started bool   `msgpack:"b,omitempty"`
	// Instance is as in Meta.
	Instance uint32 `msgpack:"i,omitempty"`
	Level    int    `msgpack:"c,omitempty"`
	Streams  `msgpack:",inline"`
	Database `msgpack:",inline"`
	Disk     DiskState `msgpack:"f,omitempty"`
}

func (m *Meta) encode() ([]byte, error) {
	tags := url.Values{}
	for k, v := range m.Node.Tags {
		tags.Set(k, v)
	}
	n := &m.Node
	w := wireMeta{n.Name, n.Zone, n.Server, n.Slots, n.RPC, n.HTTP, n.Version, tags.Encode(), m.Raft, m.Expect, m.Started, m.Instance, m.Level, m.Streams, m.Database, m.Disk}
	data, err := msgpack.Marshal(&w)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMeta, err)
	}
	if len(data) > MaxMeta {
		return nil, fmt.Errorf("%w has %d bytes, and the limit is %d: shorten %s", ErrMeta, len(data), MaxMeta, longest(&w))
	}
	return data, nil
}

// longest names the two longest fields, with their lengths.
func longest(w *wireMeta) string {
	parts := map[string]int{
		"the name": len(w.Name), "the zone": len(w.Zone), "the rpc address": len(w.RPC), "the http address": len(w.HTTP),
		"the version": len(w.Version), "the tags": len(w.Tags), "the raft address": len(w.Raft), "streams.advertise": len(w.Advertise),
		"streams.listeners": len(w.Listeners),
	}
	names := slices.SortedFunc(maps.Keys(parts), func(x, y string) int {
		return cmp.Or(cmp.Compare(parts[y], parts[x]), cmp.Compare(x, y))
	})
	return fmt.Sprintf("%s (%d bytes) or %s (%d)", names[0], parts[names[0]], names[1], parts[names[1]])
}

func decodeMeta(id string, data []byte) (m Meta, err error) {
	if id == "" || len(id) > 100 {
		return m, fmt.Errorf("%w: its id has %d bytes, and must have 1 to 100", ErrMeta, len(id))
	}
	if len(data) > MaxMeta {
		return m, fmt.Errorf("%w has %d bytes; the limit is %d", ErrMeta, len(data), MaxMeta)
	}
	var w wireMeta
	if err := unpack.Unmarshal(data, &w); err != nil {
		return m, fmt.Errorf("%w cannot be read: %w", ErrMeta, err)
	}
	if w.Name == "" || w.Slots < 0 || strings.ContainsFunc(w.Name+w.Zone+w.Version, func(r rune) bool { return r < ' ' }) {
		return m, fmt.Errorf("%w is invalid: name %.100q, zone %.100q, version %.100q, %d slots", ErrMeta, w.Name, w.Zone, w.Version, w.Slots)
	}
	tags, err := url.ParseQuery(w.Tags)
	if err != nil {
		return m, fmt.Errorf("%w: tags: %w", ErrMeta, err)
	}
	m = Meta{
		Node: api.Node{ID: api.NodeID(id), Name: w.Name, Zone: w.Zone, Server: w.Server, Slots: w.Slots, RPC: w.RPC, HTTP: w.HTTP, Version: w.Version},
		Raft: w.Raft, Expect: w.Expect, Started: w.Started, Instance: w.Instance, Level: w.Level, Streams: w.Streams, Database: w.Database, Disk: w.Disk,
	}
	for k, v := range tags {
		if m.Node.Tags == nil {
			m.Node.Tags = map[string]string{}
		}
		m.Node.Tags[k] = v[0]
	}
	return m, nil
}

func (m Meta) clone() Meta {
	m.Node.Tags = maps.Clone(m.Node.Tags)
	return m
}

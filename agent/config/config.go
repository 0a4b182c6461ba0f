// Package config loads an agent's configuration from a YAML file, the environment and flags.
//
// A key is a path in the file, such as "tls.ca", and corresponds to the variable WEIR_AGENT_TLS_CA and the flag
// --tls-ca. The source of a value is where it was set. Flags override the environment, which overrides the file, which
// overrides the default.
//
// Invariants:
//
//  1. Unknown keys, and unknown variables that begin with WEIR_AGENT_, are rejected, with the line and a suggestion
//     where possible. All errors are reported together.
//  2. Sizes and durations have units: "512MiB", "3s".
//  3. Check rejects settings that would allow unauthenticated remote access, before the agent listens.
//
// Variables begin with WEIR_AGENT_, not just WEIR_, because the programs that an agent starts read their own WEIR_
// variables, such as WEIR_MEMORY.
//
// This package starts no goroutines; a [Config] is plain data.
package config

import (
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs/traces"
	"github.com/weirflow/weir/web"
)

// Config is an agent's configuration.
type Config struct {
	Name    string            `yaml:"name" about:"name of this agent; defaults to the host name"`
	DataDir string            `yaml:"data_dir" about:"directory for the Raft log, streams, databases, uploaded programs, executor logs and shuffle partitions"`
	Zone    string            `yaml:"zone" about:"availability zone of this host, used to place executors"`
	Tags    map[string]string `yaml:"tags" about:"name-value labels that describe this agent"`

	Listen    Listen   `yaml:"listen"`
	Advertise string   `yaml:"advertise" about:"IP address at which other agents reach this one; required when it listens on all addresses"`
	Join      []string `yaml:"join" about:"gossip addresses of other agents: host:port, a DNS name with a port, or file:PATH for a file with one address per line"`
	Server    Server   `yaml:"server"`
	Beam      Beam     `yaml:"beam"`
	Streams   Streams  `yaml:"streams"`
	Database  Database `yaml:"database"`
	Backup    Backup   `yaml:"backup"`

	Slots  int  `yaml:"slots" about:"number of task slots, each of which runs one subtask of every operator chain of a job; defaults to the number of CPUs"`
	Memory Size `yaml:"memory" about:"memory for all executors together, divided by slots among jobs that set no limit of their own; 0 means no limit"`

	TLS        TLS    `yaml:"tls"`
	Gossip     Gossip `yaml:"gossip"`
	TokenFile  string `yaml:"token_file" about:"file of hashed tokens for the HTTP API, Kafka clients and PostgreSQL clients; see weir token"`
	SecretsDir string `yaml:"secrets_dir" about:"directory with one file per secret that jobs can reference; a file NAME.tokens restricts the secret NAME to the tokens that it lists"`

	Locations    []string `yaml:"locations" about:"directories and URLs below which jobs may store checkpoints and savepoints; if empty, any location is allowed"`
	SQL          SQL      `yaml:"sql"`
	ExecutorUser string   `yaml:"executor_user" about:"user name, or UID:GID, that executors run as, which keeps jobs from reading the agent's keys, tokens and secrets; requires the agent to run as root; defaults to the agent's own user"`

	Log       Log      `yaml:"log"`
	Traces    Traces   `yaml:"traces"`
	Limits    Limits   `yaml:"limits"`
	Lease     Duration `yaml:"lease" about:"how long an agent keeps running its executors without hearing from the leader"`
	Heartbeat Duration `yaml:"heartbeat" about:"interval between the agent's heartbeats to the leader"`
}

// Listen is where an agent listens, as host:port.
type Listen struct {
	HTTP      string `yaml:"http" about:"host:port of the HTTP API and the web UI"`
	Gossip    string `yaml:"gossip" about:"host:port for gossip, by which agents discover each other (TCP and UDP)"`
	RPC       string `yaml:"rpc" about:"host:port for RPC between agents; servers also use the next port for Raft"`
	Executors string `yaml:"executors" about:"host that executors listen on; the operating system chooses their ports"`
	// Beam is empty by default if the agent requires tokens, because Beam clients cannot send one.
	Beam     string `yaml:"beam" about:"host:port at which a server accepts Apache Beam pipelines, without TLS or tokens; an address that other hosts can reach requires beam.open; empty disables the port, which is the default when token_file is set"`
	Kafka    string `yaml:"kafka" about:"host:port at which this agent serves streams to Kafka clients, which makes it a broker; on the servers, empty disables stream storage"`
	Postgres string `yaml:"postgres" about:"host:port at which this agent accepts PostgreSQL clients; empty disables the SQL server"`
}

// Beam configures Apache Beam jobs, including the defaults for options that their clients do not set.
type Beam struct {
	Parallelism int    `yaml:"parallelism" about:"parallelism of Beam pipelines that do not set the parallelism option"`
	State       string `yaml:"state" about:"checkpoint directory or URL, the same on all agents, for Beam pipelines that do not set the weir_state option; defaults to weir:// with replicated streams; otherwise, or with the value none, those pipelines take no checkpoints"`
	Open        bool   `yaml:"open" about:"confirms that anyone who can reach listen.beam may run any command in the cluster"`
}

// SQL configures the SQL queries and SQL jobs that run on this agent.
type SQL struct {
	Locations []string `yaml:"locations" about:"directories and bucket URLs below which SQL queries and SQL jobs may read and write files, or * for anywhere; if empty, nowhere when token_file or tls is set and anywhere otherwise; the agent's keys, tokens, secrets and data directory are always excluded"`
}

// SQLLocations returns the locations that SQL may access. Without tokens and TLS, every user of this host can
// already run any program as the agent, so a default restriction would protect nothing.
func (c *Config) SQLLocations() []string {
	if len(c.SQL.Locations) == 0 && c.TokenFile == "" && !c.TLS.Files().Given() {
		return []string{confine.Anywhere}
	}
	return c.SQL.Locations
}

// Server configures agents that form the control plane.
type Server struct {
	Enabled         bool `yaml:"enabled" about:"makes this agent a server, which takes part in Raft"`
	BootstrapExpect int  `yaml:"bootstrap_expect" about:"number of servers that form a new cluster: 1, 3 or 5; if unset, the server waits to be added to an existing cluster"`

	ElectionTimeout Duration `yaml:"election_timeout" about:"time without contact from the leader after which the servers elect another, at most half of lease; defaults to 35% of lease, but from 500ms to 1.4s"`
	QuorumTimeout   Duration `yaml:"quorum_timeout" about:"time without contact with a majority after which the leader steps down, at most server.election_timeout; defaults to 95% of that"`
}

// TLS is the files of the agent's identity; see weir tls.
type TLS struct {
	CA   string `yaml:"ca" about:"file with the certificate of the cluster's CA"`
	Cert string `yaml:"cert" about:"file with this agent's certificate, which must have the role server, agent or broker"`
	Key  string `yaml:"key" about:"file with the private key of this agent's certificate"`
}

// Files returns the agent's certificate files.
func (t TLS) Files() certs.Files { return certs.Files{CA: t.CA, Cert: t.Cert, Key: t.Key} }

// Gossip configures the membership protocol.
type Gossip struct {
	KeyFile string `yaml:"key_file" about:"file with one or two base64-encoded 32-byte keys, one per line; the first encrypts outgoing gossip"`
}

// Log configures the agent's own log.
type Log struct {
	Level  string `yaml:"level" about:"log level: debug, info, warn or error"`
	Format string `yaml:"format" about:"log format: text or json"`
}

// Traces configures the export of OpenTelemetry traces.
type Traces struct {
	Endpoint string `yaml:"endpoint" about:"URL of an OpenTelemetry collector (OTLP over HTTP) that receives the traces of this agent and its executors"`
}

// Limits bound the storage and work that clients and jobs can demand of the agent.
type Limits struct {
	Artifact          Size `yaml:"artifact" about:"maximum size of one uploaded program"`
	Artifacts         Size `yaml:"artifacts" about:"maximum total size of stored programs; programs that no job needs are deleted first"`
	ExecutorLog       Size `yaml:"executor_log" about:"maximum size of one executor's log; the oldest lines are deleted"`
	Audit             Size `yaml:"audit" about:"maximum size of a server's audit log; the oldest entries are deleted"`
	Spill             Size `yaml:"spill" about:"maximum total size of shuffle partitions on disk; 0 means no limit"`
	LocalFiles        Size `yaml:"local_files" about:"maximum total size of the local copies of checkpoint files, from which tasks that restart on this host recover; 0 disables local recovery"`
	RequestsPerSecond int  `yaml:"requests_per_second" about:"rate limit for HTTP requests, per token"`
	KeysPerSecond     int  `yaml:"keys_per_second" about:"rate limit for keys in state lookups, per token"`
}

// Default returns the default configuration.
func Default() Config {
	name, err := os.Hostname()
	if err != nil || !nameForm().MatchString(name) {
		name = "agent"
	}
	return Config{
		Name:    name,
		DataDir: "weir-data",
		Listen:  Listen{HTTP: "127.0.0.1:7470", Gossip: "127.0.0.1:7471", RPC: "127.0.0.1:7472", Executors: "127.0.0.1", Beam: "127.0.0.1:8099"},
		Beam:    Beam{Parallelism: 1},
		Streams: Streams{Storage: StorageLocal, RepairDelay: Duration(5 * time.Minute), Limits: defaultStreamLimits, Expiry: defaultStreamExpiry,
			Auth: AuthBoth, TLSMinVersion: "1.3", Spread: true, Balance: defaultStreamBalance,
			AutoCreate: true, Partitions: 1, MinFree: 512 << 20, Buffers: 256 << 20, LocalSize: 4 << 30, BucketCache: 64 << 20, IndexMemory: 256 << 20},
		Database:  Database{Memory: 1 << 30, MaxConnections: 1000},
		Backup:    Backup{Interval: Duration(time.Minute), Retention: Duration(24 * time.Hour)},
		Slots:     runtime.GOMAXPROCS(0),
		Log:       Log{Level: "info", Format: "text"},
		Limits:    Limits{Artifact: 1 << 30, Artifacts: 10 << 30, LocalFiles: 32 << 30, ExecutorLog: 64 << 20, Audit: 16 << 20, RequestsPerSecond: 100, KeysPerSecond: 200_000},
		Lease:     Duration(4 * time.Second),
		Heartbeat: Duration(150 * time.Millisecond),
	}
}

// Names appear in the cluster state and in URL paths. The length limit allows for the suffix of the node ID.
var nameForm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,79}$`) })

// Check returns an error with one line per invalid setting. Each line names the key.
func (c *Config) Check() error {
	var all []error
	wrong := func(key, format string, args ...any) { all = append(all, fmt.Errorf(key+": "+format, args...)) }
	if !nameForm().MatchString(c.Name) {
		wrong("name", "%q must consist of 1 to 80 letters, digits, dashes, dots and underscores, and begin with a letter or digit", c.Name)
	}
	if c.Zone != "" && !nameForm().MatchString(c.Zone) {
		wrong("zone", "%q must consist of letters, digits, dashes, dots and underscores", c.Zone)
	}
	if c.DataDir == "" {
		wrong("data_dir", "name a directory")
	}
	if c.Slots < 0 || c.Slots > 4096 {
		wrong("slots", "%d must be from 0 to 4096", c.Slots)
	}
	if n := c.Server.BootstrapExpect; c.Server.Enabled && n != 0 && n != 1 && n != 3 && n != 5 {
		wrong("server.bootstrap_expect", "%d must be 1, 3 or 5: an even number of servers tolerates no more failures than the odd number below it", n)
	}
	if !c.Server.Enabled && c.Server.BootstrapExpect != 0 {
		wrong("server.bootstrap_expect", "this agent is not a server: set server.enabled")
	}
	if c.Server.BootstrapExpect != 1 && len(c.Join) == 0 {
		wrong("join", "list the gossip addresses of other agents, or, for a cluster with one server, set server.enabled and server.bootstrap_expect: 1")
	}
	if slices.Contains(c.Join, "") {
		wrong("join", "an entry is empty")
	}
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, c.Log.Level) {
		wrong("log.level", "%q must be debug, info, warn or error", c.Log.Level)
	}
	if c.Log.Format != "text" && c.Log.Format != "json" {
		wrong("log.format", "%q must be text or json", c.Log.Format)
	}
	if h := time.Duration(c.Heartbeat); h < 10*time.Millisecond || 4*h > time.Duration(c.Lease) {
		wrong("heartbeat", "%s must be at least 10ms and at most a quarter of lease, which is %s", c.Heartbeat, c.Lease)
	}
	for key, n := range map[string]int64{"limits.artifact": int64(c.Limits.Artifact), "limits.artifacts": int64(c.Limits.Artifacts),
		"limits.executor_log": int64(c.Limits.ExecutorLog), "limits.audit": int64(c.Limits.Audit), "limits.requests_per_second": int64(c.Limits.RequestsPerSecond),
		"limits.keys_per_second": int64(c.Limits.KeysPerSecond)} {
		if n < 1 {
			wrong(key, "it must be more than 0")
		}
	}
	if c.Memory < 0 || c.Limits.Spill < 0 || c.Limits.LocalFiles < 0 {
		wrong("memory", "memory, limits.spill and limits.local_files must not be negative")
	}
	if n := c.Beam.Parallelism; n < 0 || n > flow.MaxMaxParallelism {
		wrong("beam.parallelism", "%d must be from 1 to %d", n, flow.MaxMaxParallelism)
	}
	if _, _, err := net.SplitHostPort(c.Listen.Beam); c.Listen.Beam != "" && err != nil {
		wrong("listen.beam", "%q is not host:port", c.Listen.Beam)
	} else {
		c.checkBeam(wrong)
	}
	if err := traces.CheckEndpoint(c.Traces.Endpoint); err != nil {
		wrong("traces.endpoint", "%w", err)
	}
	for _, location := range c.SQL.Locations {
		if err := confine.CheckLocation(location); err != nil {
			wrong("sql.locations", "%w", err)
		}
	}
	c.checkElection(wrong)
	c.checkStreams(wrong)
	c.checkDatabase(wrong)
	c.checkBackup(wrong)
	c.checkTrust(wrong)
	slices.SortFunc(all, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return errors.Join(all...)
}

// checkTrust rejects listeners that would allow unauthenticated remote access.
func (c *Config) checkTrust(wrong func(key, format string, args ...any)) {
	if err := c.TLS.Files().Check(); err != nil {
		wrong("tls", "%w", err)
	}
	tls := c.TLS.Files().Given()
	for key, l := range map[string]web.Listen{
		"listen.http":      {Address: c.Listen.HTTP, TLS: tls, Tokens: c.TokenFile != ""},
		"listen.rpc":       {Address: c.Listen.RPC, TLS: tls, NoTokens: true},
		"listen.executors": {Address: net.JoinHostPort(c.Listen.Executors, "0"), TLS: tls, NoTokens: true},
	} {
		if err := web.Exposure(l); err != nil {
			wrong(key, "%w", err)
		}
	}
	if err := web.Exposure(web.Listen{Address: c.Listen.Gossip}); err != nil && c.Gossip.KeyFile == "" {
		if _, _, split := net.SplitHostPort(c.Listen.Gossip); split != nil {
			wrong("listen.gossip", "%q is not host:port", c.Listen.Gossip)
		} else {
			wrong("gossip.key_file", "gossip on %s without a key would let anyone join the cluster: listen on 127.0.0.1, or set this to a file with a key from weir gossip keys create", c.Listen.Gossip)
		}
	}
	if ip := net.ParseIP(c.Advertise); c.Advertise != "" && (ip == nil || ip.IsUnspecified()) {
		wrong("advertise", "%q is not an IP address at which other hosts can reach this one", c.Advertise)
	}
	if host, _, err := net.SplitHostPort(c.Listen.Gossip); err == nil && net.ParseIP(host) == nil {
		wrong("listen.gossip", "%q: gossip requires an IP address before the port; use 0.0.0.0 for all interfaces", c.Listen.Gossip)
	}
	for _, a := range []string{c.Listen.HTTP, c.Listen.Gossip, c.Listen.RPC, net.JoinHostPort(c.Listen.Executors, "0")} {
		if AllAddresses(a) && c.Advertise == "" {
			wrong("advertise", "this agent listens on all addresses (%s): set the IP address at which other hosts can reach it", a)
			break
		}
	}
}

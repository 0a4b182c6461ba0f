package config

import (
	"math"
	"net"
	"path/filepath"
	"strings"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/web"
)

// Database configures the SQL server, which listen.postgres enables.
type Database struct {
	Storage        string `yaml:"storage" about:"weir://, an absolute directory or a bucket URL for the durable data of the SQL server, the same on all servers; defaults to weir:// with replicated streams, and otherwise to the data directory of a single server"`
	KeyFile        string `yaml:"secret_key_file" about:"file with the base64-encoded 32-byte key that encrypts the secrets of CREATE SECRET, the same on all servers; a single server defaults to a generated key in its data directory"`
	Memory         Size   `yaml:"memory" about:"memory limit of the SQL server's process, which is not counted in memory"`
	MaxConnections int    `yaml:"max_connections" about:"maximum number of connections to the SQL server"`
	MaxFormat      int    `yaml:"max_format" about:"latest version of the stored format to which the databases are upgraded; 1 keeps them readable by release 0.3.0, and 0 sets no limit"`
	RelayPort      int    `yaml:"relay_port" about:"port on the host of listen.rpc to which other agents forward PostgreSQL clients; 0 lets the operating system choose"`
}

// Directory returns database.storage if that is a directory.
func (d *Database) Directory() (path string, local bool) {
	path = strings.TrimPrefix(d.Storage, "file://")
	return path, path != "" && !object.IsURL(path) && !weirstore.Is(path)
}

const minDatabaseMemory Size = 256 << 20

func (c *Config) checkDatabase(wrong func(key, format string, args ...any)) {
	d, tls, tokens := &c.Database, c.TLS.Files().Given(), c.TokenFile != ""
	if dir, local := d.Directory(); local && !filepath.IsAbs(dir) {
		wrong("database.storage", "%q must be an absolute path or the URL of a bucket", d.Storage)
	} else if weirstore.Is(d.Storage) {
		c.checkDatabaseInCluster(wrong)
	} else if !local && d.Storage != "" {
		c.checkPrivateBucket("database.storage", d.Storage, wrong)
	}
	if c.Listen.Postgres == "" {
		return
	}
	if _, _, err := net.SplitHostPort(c.Listen.Postgres); err != nil {
		wrong("listen.postgres", "%q is not host:port", c.Listen.Postgres)
	} else if web.Exposure(web.Listen{Address: c.Listen.Postgres, TLS: tls, Tokens: tokens}) != nil {
		wrong("listen.postgres", "anyone who can reach %s could read and change the databases: listen on 127.0.0.1, "+
			"or configure both tls (see weir tls) and token_file (see weir token)", c.Listen.Postgres)
	} else if tls && !tokens {
		wrong("listen.postgres", "PostgreSQL clients present no certificate, so any user of this host could connect: set token_file (see weir token)")
	}
	if c.Server.Enabled && c.Server.BootstrapExpect != 1 {
		if d.Storage == "" && c.Streams.Storage != StorageReplicated {
			wrong("database.storage", "any server may take over the databases, so name a bucket, or a directory that all servers share, "+
				"or set streams.storage to replicated")
		}
		if d.KeyFile == "" {
			wrong("database.secret_key_file", "any server may take over the databases, so give all of them the same key: weir gossip keys create generates one")
		}
	}
	if dir, local := d.Directory(); local && d.KeyFile != "" {
		if key, err := filepath.Abs(d.KeyFile); err == nil && contains(filepath.Clean(dir), key) {
			wrong("database.secret_key_file", "the key must not be in database.storage, with the secrets that it encrypts")
		}
	}
	if d.Memory < minDatabaseMemory {
		wrong("database.memory", "%s must be at least %s", d.Memory, minDatabaseMemory)
	}
	if d.MaxConnections < 1 {
		wrong("database.max_connections", "it must be more than 0")
	}
	if d.MaxFormat < 0 {
		wrong("database.max_format", "it must be a version, or 0 for the latest")
	}
	if d.RelayPort < 0 || d.RelayPort > math.MaxUint16 {
		wrong("database.relay_port", "%d is not a port", d.RelayPort)
	}
}

func (c *Config) checkDatabaseInCluster(wrong func(key, format string, args ...any)) {
	switch location := c.Database.Storage; {
	case location != weirstore.Root && location != weirstore.Databases:
		wrong("database.storage", "the cluster chooses the path of the databases: use %s instead of %q", weirstore.Root, location)
	case c.Server.Enabled && c.Listen.Kafka == "":
		wrong("database.storage", "%s requires stream storage: set listen.kafka", weirstore.Root)
	}
}

// checkPrivateBucket keeps SQL away from a location. Unlike a directory, a prefix cannot be excluded from an allowed
// location. Without tokens, every user may do everything anyway.
func (c *Config) checkPrivateBucket(key, location string, wrong func(key, format string, args ...any)) {
	if err := object.Check(location); err != nil {
		wrong(key, "%v", err)
		return
	}
	root, prefix, _, _ := object.Split(location)
	for _, allowed := range c.SQL.Locations {
		r, p, _, err := object.Split(allowed)
		overlaps := err == nil && r == root && (contains("/"+p, "/"+prefix) || contains("/"+prefix, "/"+p))
		if overlaps || allowed == confine.Anywhere && c.TokenFile != "" {
			wrong("sql.locations", "%q would let SQL read and overwrite %s: list only other directories and prefixes", allowed, key)
		}
	}
}

// contains reports whether path is dir or is inside it.
func contains(dir, path string) bool {
	return strings.HasPrefix(path+"/", strings.TrimSuffix(dir, "/")+"/")
}

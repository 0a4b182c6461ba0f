package agent

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/internal/node/sqljob/sqlserver"
)

// The files of the SQL server in the data directory.
const (
	databaseStorageDir = "database/storage"
	databaseWorkDir    = "database/work"
	databaseTokenFile  = "database/streams-token.json"
	databaseKeyFile    = "database.key"
)

// storageIDFile, in a directory that is the storage, shows whether the servers really share that directory.
const storageIDFile = ".storage-id"

// sqlServer is the agent's part in the SQL server. Every server runs it as a child process, which is the primary on the
// leader and a standby elsewhere. All agents with listen.postgres accept its clients.
type sqlServer struct {
	agent   *Agent
	clients net.Listener
	// tls is for the clients that this agent forwards. It is nil if there is no TLS.
	tls *tls.Config
	// queries bounds the scripts of the HTTP API.
	queries chan struct{}

	// A server has these.
	relayListener net.Listener
	meta          gossip.Database
	storage       string
	key           []byte
	// childLocation is that of the latest child. It differs from storage after a move.
	childLocation atomic.Pointer[string]
	// ownPassword lets the agent read the catalog.
	ownPassword string

	// process is set while the child accepts orders, and child while it is also the primary.
	process, child atomic.Pointer[sqlserver.Process]
	// promoted is set from the start of a promotion until the child is a standby again, and restoring until it is the primary.
	promoted  atomic.Bool
	restoring atomic.Pointer[time.Time]
	// term is the Raft term of the latest promotion. It changes only while the child is a standby.
	term atomic.Uint64
	// switching counts the planned transfers of the leadership, during which the child is not promoted.
	switching atomic.Int32
	reign     atomic.Pointer[reign]
	// changes is notified after the fields above or the members have changed.
	changes broadcast
	// problem is the child's latest failure, until it works again.
	problem        atomic.Pointer[string]
	restarts       atomic.Int64
	certificate    atomic.Pointer[childCertificate]
	streamsAddress atomic.Pointer[string]

	// relayed has each *relayedSession of a server as a key.
	relayed sync.Map
	relays  struct {
		sync.Mutex
		all map[*relay]struct{}
	}
}

// maxDatabaseQueries is how many scripts of the HTTP API run at a time.
const maxDatabaseQueries = 16

func (a *Agent) openDatabase() (err error) {
	c := &a.o.Config
	if c.Listen.Postgres == "" {
		return nil
	}
	s := &sqlServer{agent: a, ownPassword: rand.Text(), queries: make(chan struct{}, maxDatabaseQueries)}
	s.reign.Store(newReign(""))
	s.relays.all = map[*relay]struct{}{}
	if s.clients, err = a.o.Host.At(c.Listen.Postgres); err != nil {
		return fmt.Errorf("listen.postgres: %w", err)
	}
	a.closeListener(s.clients)
	a.database, s.tls = s, a.serverTLS()
	if s.tls != nil {
		s.tls.ClientAuth = tls.NoClientCert
		s.tls.VerifyConnection = nil
		s.tls.NextProtos = []string{"postgresql"}
	}
	if !c.Server.Enabled {
		return nil
	}
	if err := s.openStorage(); err != nil {
		return err
	}
	host, _, _ := net.SplitHostPort(c.Listen.RPC)
	if s.relayListener, err = a.o.Host.At(net.JoinHostPort(host, strconv.Itoa(c.Database.RelayPort))); err != nil {
		return fmt.Errorf("database.relay_port: %w", err)
	}
	a.closeListener(s.relayListener)
	s.meta.Relay = a.advertised(s.relayListener)
	s.meta.Standbys = true
	s.meta.MaxFormat = acceptedFormat(a.o.Config.Database.MaxFormat)
	if a.id != nil {
		s.relayListener = tls.NewListener(s.relayListener, a.serverTLS(certs.Server, certs.Agent))
	}
	return a.scrapes.own.Register(databaseCollector{s})
}

// openStorage prepares the storage and the key, and computes the checksum by which the servers compare them.
func (s *sqlServer) openStorage() (err error) {
	a, c := s.agent, s.agent.o.Config.Database
	c.Storage, err = a.locationAtStart()
	if err != nil {
		return err
	}
	own := a.dir(databaseStorageDir)
	if err := errors.Join(os.MkdirAll(filepath.Dir(own), 0o711), os.Chmod(filepath.Dir(own), 0o711)); err != nil {
		return err
	}
	dir, local := c.Directory()
	if files, _ := os.ReadDir(own); len(files) > 1 && filepath.Clean(dir) != own && !wasMovedFrom(own) { // more than storageIDFile
		return fmt.Errorf("database.storage is set, but this agent has databases in %s, which it would no longer find; "+
			"remove the key, and move them with weir storage move --databases", own)
	}
	s.storage = c.Storage
	identity, _, _ := strings.Cut(c.Storage, "?")
	if local {
		if identity, err = s.identifyDirectory(dir); err != nil {
			return fmt.Errorf("database.storage: %w", err)
		}
		s.storage = dir
	}
	if c.KeyFile == "" {
		c.KeyFile = a.dir(databaseKeyFile)
		if _, err := createOnce(a.o.Config.DataDir, databaseKeyFile, base64.StdEncoding.EncodeToString(gossip.NewKey())+"\n", 0o600); err != nil {
			return fmt.Errorf("database.secret_key_file: %w", err)
		}
	}
	if s.key, err = config.DatabaseKey(c.KeyFile); err != nil {
		return err
	}
	sum := sha256.Sum256(append([]byte(strings.TrimSuffix(identity, "/")), s.key...))
	s.meta.Checksum = binary.BigEndian.Uint32(sum[:])
	return nil
}

// identifyDirectory returns the id of the storage, and creates both if necessary.
func (s *sqlServer) identifyDirectory(dir string) (string, error) {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		if err := s.makeChildDir(dir); err != nil {
			return "", err
		}
	}
	return createOnce(dir, storageIDFile, rand.Text()+"\n", 0o644)
}

// makeChildDir creates a directory that only the child's user can access.
func (s *sqlServer) makeChildDir(dir string) error {
	err := errors.Join(os.MkdirAll(filepath.Dir(dir), 0o711), os.MkdirAll(dir, 0o700))
	if u := s.agent.user; err == nil && u != nil {
		return os.Lchown(dir, int(u.UID), int(u.GID))
	}
	return err
}

// createOnce returns the content of a file, which it first creates durably if it is missing. If several processes try
// at the same time, all get the same content.
func createOnce(dir, name, content string, mode fs.FileMode) (_ string, err error) {
	root, err := os.OpenRoot(dir) // The directory may belong to the executors' user, who could plant a link.
	if err != nil {
		return "", err
	}
	defer root.Close()
	if data, err := root.ReadFile(name); !errors.Is(err, fs.ErrNotExist) {
		return string(data), err
	}
	temporary := name + "." + randomText()
	f, err := root.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, root.Remove(temporary)) }()
	_, err = f.WriteString(content)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return "", err
	}
	if err := root.Link(temporary, name); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	parent, err := root.Open(".")
	if err != nil {
		return "", err
	}
	data, err := root.ReadFile(name)
	return string(data), errors.Join(err, parent.Sync(), parent.Close())
}

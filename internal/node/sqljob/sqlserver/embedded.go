package sqlserver

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/database/pgwire"
	"github.com/weirflow/weir/internal/base/atomicfile"
	"github.com/weirflow/weir/internal/node/sqljob/local"
)

// Embedded is a SQL server within the process of its client. It listens on no port.
//
// Its directory has the layout and the lock of an agent's data directory, so that an agent can take it over.
type Embedded struct {
	*database.Server
	wire     *pgwire.Server
	ctx      context.Context
	stop     context.CancelFunc
	sessions sync.WaitGroup
	closers  []func() error // in the order of opening
}

// OpenEmbedded opens or creates the database in a directory or, if dir is "", a temporary one. It sets the options for
// the storage, the host and the key. o.Memory is required.
func OpenEmbedded(ctx context.Context, dir string, o database.Options) (_ *Embedded, err error) {
	e := &Embedded{}
	e.ctx, e.stop = context.WithCancel(context.WithoutCancel(ctx))
	defer func() {
		if err != nil {
			err = errors.Join(err, e.Close())
		}
	}()
	o.Embedded = true
	o.Temporary = dir == ""
	if dir, err = e.claim(dir); err != nil {
		return nil, err
	}
	if o.SecretKey, err = secretKey(filepath.Join(dir, "database.key")); err != nil {
		return nil, err
	}
	host, err := local.NewHost(database.StateMemory(o.Memory))
	if err != nil {
		return nil, err
	}
	e.closers = append(e.closers, host.Close)
	o.Host = host
	o.Location = filepath.Join(dir, "database", "storage")
	o.Work = filepath.Join(dir, "database", "work", "jobs")
	if e.Server, err = database.Open(ctx, o); err != nil {
		return nil, err
	}
	e.closers = append(e.closers, e.Server.Close, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		return e.ReleaseSlots(ctx)
	})
	e.wire = pgwire.New(pgwire.Options{Server: e.Server, Log: o.Log})
	return e, nil
}

// claim returns the absolute path of a directory that no other process uses.
func (e *Embedded) claim(dir string) (string, error) {
	if dir == "" {
		temporary, err := os.MkdirTemp("", "weir-database-")
		if err != nil {
			return "", err
		}
		e.closers = append(e.closers, func() error { return os.RemoveAll(temporary) })
		return filepath.Abs(temporary)
	}
	if _, err := os.Stat(filepath.Join(dir, "node-id")); err == nil { // Its sources and sinks need that agent's streams.
		return "", fmt.Errorf("%s is the data directory of an agent: start that agent, and use weir sql --database weir", dir)
	}
	if err := os.MkdirAll(filepath.Join(dir, "executors"), 0o700); err != nil {
		return "", err
	}
	lock, err := vfs.Default.Lock(lockPath(dir))
	if err != nil {
		return "", fmt.Errorf("another process is using %s (%w): end it, or serve the database to several clients with weir dev --data-dir", dir, err)
	}
	e.closers = append(e.closers, lock.Close)
	return filepath.Abs(dir)
}

func lockPath(dir string) string { return filepath.Join(dir, "executors", "lock") }

// InUse reports whether an agent or an embedded database in another process has a data directory open.
func InUse(dir string) bool {
	lock, err := vfs.Default.Lock(lockPath(dir))
	if err == nil {
		_ = lock.Close() // Nothing was written.
	}
	return errors.Is(err, syscall.EAGAIN)
}

// secretKey reads the key that encrypts secrets, and creates it if it is missing.
func secretKey(path string) ([]byte, error) {
	const size = 32
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		key := make([]byte, size)
		rand.Read(key)
		return key, atomicfile.WriteFile(path, []byte(base64.StdEncoding.EncodeToString(key)+"\n"), 0o600)
	} else if err != nil {
		return nil, err
	}
	key, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(text)))
	if err != nil || len(key) != size {
		return nil, fmt.Errorf("%s does not contain a key of %d bytes in base64: restore it from a backup", path, size)
	}
	return key, nil
}

// Dial returns a new connection that speaks the PostgreSQL protocol.
func (e *Embedded) Dial(context.Context) (net.Conn, error) {
	ours, file, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer file.Close()
	theirs, err := net.FileConn(file)
	if err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	e.sessions.Go(func() { e.wire.ServeConn(e.ctx, theirs) })
	return ours, nil
}

// Close ends the connections and the jobs, and deletes a temporary database.
func (e *Embedded) Close() (err error) {
	e.stop()
	e.sessions.Wait()
	for _, release := range slices.Backward(e.closers) {
		err = errors.Join(err, release())
	}
	e.closers = nil
	return err
}

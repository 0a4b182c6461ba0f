// Package weirstore implements weir:// storage, whose objects are stored with a cluster's streams. It has the client, the
// protocol and the access rules. Package streamlog/objectstore executes the requests, and docs/format/objects.md specifies them.
//
//	executor or SQL server ── token, loopback ──► its agent ── mutual TLS ──► the leader ─► stream log
//	weir command ──────────── HTTP API ─────────► a server ───────────────────┘
//
// Each step is a [Handler]. A process talks only to its own agent, which knows the leader as soon as there is one, and
// which alone must recognise the process's token. The cluster therefore needs no shared secret.
//
// Invariants:
//
//  1. Only [Storage] repeats requests. A repeated write has the same nonce, so it recognises its own earlier success.
//  2. No step holds more than a chunk of an object in memory.
//  3. A reader returns the bytes of one version of an object, or an error.
//
// All types are safe for concurrent use.
package weirstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/weirflow/weir/checkpoint/store"
)

// The locations in a cluster.
const (
	// Root is the checkpoint location of jobs.
	Root = "weir://"
	// Savepoints has a directory for each job.
	Savepoints = Root + "savepoints"
	// Databases is the storage of the SQL server.
	Databases = Root + "databases"
)

// None is the checkpoint location of a submitted job that declines the default.
const None = "none"

// Env is the variable by which an agent gives a process access, as TOKEN@HOST:PORT.
const Env = "WEIR_STORAGE"

// Is reports whether a location is in the cluster's storage.
func Is(location string) bool { return strings.HasPrefix(location, Root) }

// Prefix returns the prefix of the keys at a location. It is empty, or ends with a slash.
func Prefix(location string) (string, error) {
	path, ok := strings.CutPrefix(location, Root)
	if !ok {
		return "", fmt.Errorf("%q does not begin with %s", location, Root)
	}
	path = strings.Trim(path, "/")
	if path == "" {
		return "", nil
	}
	return path + "/", store.CheckKey(path)
}

// Op is the operation of a request.
type Op uint8

// The values are part of the protocol.
const (
	Put Op = iota + 1
	PutIfAbsent
	PutIfLast
	Delete
	Read
	List
)

// PageSize is the maximum number of objects in a response.
const PageSize = 1000

// Request is one operation.
type Request struct {
	Op Op `msgpack:"op"`
	// Key is the prefix of a listing, which begins at From.
	Key  string `msgpack:"key"`
	From string `msgpack:"from,omitempty"`
	// A write has Size bytes in Body, and a random Nonce.
	Size  int64     `msgpack:"size,omitempty"`
	Nonce uint64    `msgpack:"nonce,omitempty"`
	Body  io.Reader `msgpack:"-"`
	// A read returns one chunk from Offset on, in the memory of Buffer. Version is 0 for the current one.
	Version uint64  `msgpack:"version,omitempty"`
	Offset  int64   `msgpack:"offset,omitempty"`
	Buffer  *[]byte `msgpack:"-"`
}

// Object describes an object. Modified is in Unix milliseconds.
type Object struct {
	Key      string `msgpack:"key"`
	Version  uint64 `msgpack:"version"`
	Size     int64  `msgpack:"size"`
	Modified int64  `msgpack:"modified"`
}

// Response is the result of a request.
type Response struct {
	// Objects has a page of a listing, or the object that was read. Next is where the next page begins, if there is one.
	Objects []Object `msgpack:"objects,omitempty"`
	Next    string   `msgpack:"next,omitempty"`
	Data    []byte   `msgpack:"-"`
}

// Handler executes requests. It does not use a request after it has returned.
type Handler interface {
	Do(context.Context, *Request) (Response, error)
}

var (
	// ErrUnavailable is wrapped by errors that a change of the leader may cause. It wraps [store.ErrTemporary].
	ErrUnavailable = fmt.Errorf("%w: the cluster's storage is unavailable", store.ErrTemporary)
	// ErrDenied is wrapped by errors about a token or its [Scope].
	ErrDenied = errors.New("access denied")
)

var defaultHandler atomic.Pointer[func() (Handler, error)]

// SetDefault makes [store.Open] use the handler that connect returns, instead of the agent in [Env]. It is called once,
// when the handler is first needed.
func SetDefault(connect func() (Handler, error)) { defaultHandler.Store(new(sync.OnceValues(connect))) }

func init() {
	SetDefault(func() (Handler, error) { return Local(os.Getenv(Env)) })
	store.Register("weir", func(_ context.Context, u *url.URL) (store.Storage, error) {
		if u.RawQuery != "" || u.User != nil || u.Fragment != "" {
			return nil, errors.New("a weir:// location has only a path")
		}
		h, err := (*defaultHandler.Load())()
		if err != nil {
			return nil, err
		}
		return Open(h, Root+u.Host+u.EscapedPath())
	})
}

package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Storage stores bytes by key. A key consists of names separated by slashes; see [CheckKey]. Acknowledged writes
// survive a power failure. Methods may be called from any goroutine, and return an error soon after ctx is cancelled.
type Storage interface {
	// Put stores the contents of r under key, and replaces any existing value atomically: a reader sees either all of
	// the old bytes or all of the new ones. It returns an error if r does not yield exactly size bytes.
	Put(ctx context.Context, key string, r io.Reader, size int64) error
	// PutFile stores a local file, by hard link if possible. The file must not be modified afterwards, but may be
	// removed.
	PutFile(ctx context.Context, key, path string) error
	// PutIfAbsent stores data if key does not exist. Of any number of calls, one succeeds and the others return
	// [ErrExists]. After any other error, it is unknown whether the data was stored, or still will be.
	PutIfAbsent(ctx context.Context, key string, data []byte) error
	// Get opens the value of key, or returns [ErrNotFound]. Cancelling ctx also cancels reads.
	Get(ctx context.Context, key string) (io.ReadCloser, error)
	// Fetch places the value of key in a new local file, by hard link if possible, so the file must not be modified.
	Fetch(ctx context.Context, key, path string) error
	// List returns the keys that begin with prefix, in order.
	List(ctx context.Context, prefix string) iter.Seq2[Info, error]
	// Delete removes a key. It is not an error if the key does not exist.
	Delete(ctx context.Context, key string) error
	Close() error
}

// Info is one entry of a listing.
type Info struct {
	Key      string
	Size     int64
	Modified time.Time
}

// Stamper is implemented by storages that can cheaply report the modification time of a blob. See [Files].
type Stamper interface {
	Stat(ctx context.Context, key string) (Info, error)
}

var (
	// ErrNotFound is wrapped by errors about a key that does not exist.
	ErrNotFound = errors.New("store: not found")
	// ErrExists is wrapped by the error of PutIfAbsent if the key exists.
	ErrExists = errors.New("store: already exists")
	// ErrTemporary is wrapped by transient errors of a Storage.
	ErrTemporary = errors.New("store: temporary error")
	// ErrKey is wrapped by errors about invalid keys.
	ErrKey = errors.New("store: key is not valid")
)

// maxKey is what all storages take: names of files have 255 bytes, S3 keys 1024.
const (
	maxKey  = 900
	maxName = 240
)

// CheckKey returns an error unless key consists of names separated by single slashes. A name has up to 240 letters,
// digits and characters from "-_.=+@%,", and does not begin with a dot.
func CheckKey(key string) error {
	if key == "" || len(key) > maxKey {
		return fmt.Errorf("%w: %d bytes; 1 to %d are allowed", ErrKey, len(key), maxKey)
	}
	for name := range strings.SplitSeq(key, "/") {
		if name == "" || name[0] == '.' || len(name) > maxName {
			return fmt.Errorf("%w: %q: a name is empty, begins with a dot, or is longer than %d bytes", ErrKey, key, maxName)
		}
		for i := range len(name) {
			if !keyByte(name[i]) {
				return fmt.Errorf("%w: %q has the byte %q", ErrKey, key, name[i])
			}
		}
	}
	return nil
}

func keyByte(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.IndexByte("-_.=+@%,", c) >= 0
}

// keyName makes a name of a key out of any text: other bytes become %XX, and what is
// too long is cut, so that it is for ids only if they are short.
func keyName(text string) string {
	var b strings.Builder
	for i := range len(text) {
		if c := text[i]; keyByte(c) && c != '%' && (c != '.' || i > 0) {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "%%%02X", c)
		}
	}
	return b.String()
}

// Opener opens the storage that a URL names.
type Opener func(ctx context.Context, u *url.URL) (Storage, error)

var openers struct {
	mu struct {
		sync.Mutex
		byScheme map[string]Opener
	}
}

// Register registers a URL scheme for [Open]. Storage packages call it in their init functions, so importing
// checkpoint/store/s3 is enough to open s3:// URLs.
func Register(scheme string, open Opener) {
	openers.mu.Lock()
	defer openers.mu.Unlock()
	if openers.mu.byScheme == nil {
		openers.mu.byScheme = map[string]Opener{}
	}
	openers.mu.byScheme[scheme] = open
}

// packages are where the schemes are that a program may have left out.
var packages = map[string]string{"s3": "s3", "gs": "cloud", "azblob": "cloud"}

// Open opens the storage at a URL. A path or file:///path is a directory, which is created if necessary. mem://name is
// in the memory of this process, and is shared by all who open the same name. Other schemes are handled by registered
// packages.
func Open(ctx context.Context, location string) (Storage, error) {
	scheme, _, ok := strings.Cut(location, "://")
	if !ok {
		if location == "" {
			return nil, errors.New("store: open: no directory or URL is given")
		}
		return OpenDir(vfs.Default, location)
	}
	u, err := url.Parse(location)
	if err != nil {
		return nil, fmt.Errorf("store: open %q: %w", location, err)
	}
	switch scheme {
	case "file":
		if u.Host != "" && u.Host != "localhost" || u.Path == "" {
			return nil, fmt.Errorf("store: open %q: a file URL has three slashes: file:///path", location)
		}
		return OpenDir(vfs.Default, u.Path)
	case "mem":
		return openMem(u.Host + u.Path), nil
	}
	openers.mu.Lock()
	open := openers.mu.byScheme[scheme]
	openers.mu.Unlock()
	if open != nil {
		st, err := open(ctx, u)
		if err != nil {
			return nil, fmt.Errorf("store: open %s: %w", u.Redacted(), err)
		}
		return st, nil
	}
	if p := packages[scheme]; p != "" {
		return nil, fmt.Errorf("store: open %s: this program has no %s storage; import github.com/weirflow/weir/checkpoint/store/%s", u.Redacted(), scheme, p)
	}
	return nil, fmt.Errorf("store: open %s: unknown scheme %q; the supported schemes are file, s3, gs, azblob and mem", u.Redacted(), scheme)
}

// Package object reads and writes objects in buckets that hold user data, for the file sources and sinks. The user, not
// the engine, determines the names, sizes and number of these objects. Checkpoints are stored by package store, with
// the same clients, credentials and URLs.
//
//	s3://bucket/prefix?region=eu-central-1
//
// A package that implements a scheme registers it when it is imported: checkpoint/store/s3 registers s3,
// checkpoint/store/cloud registers gs and azblob, and connector/file/hdfs registers hdfs.
//
// Terms: an object has a name, in which slashes separate directories. Its version distinguishes it from earlier and
// later objects with the same name. An upload is a multipart upload: it is invisible until it is completed, and any
// process can complete it.
//
// Invariants:
//
//  1. Read returns either data of the requested version or an error.
//  2. An upload becomes visible atomically, and never overwrites an existing object.
//  3. Temporary errors are retried according to [store.RetryPolicy]. Errors that are returned wrap the errors of
//     package store.
//  4. No goroutine outlives the Close of the [File] or [Writer] that started it.
//  5. A bucket that is opened with a [Lease] never uses the default credentials, and no other bucket gets the lease's.
//
// A Bucket is safe for concurrent use; a File and a Writer are not.
package object

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"strings"
	"sync"
	"time"
)

// Info describes an object in a listing.
type Info struct {
	Name     string // within the bucket; a directory name ends with a slash
	Folder   bool   // true for a common prefix of other names
	Size     int64
	Modified time.Time
	Version  string
	Mark     string // the Mark of the upload that created it; set by Stat if the store records it
}

// Upload is a multipart upload that has been sent but not completed. It is plain data, so any process that has it can
// complete it.
type Upload struct {
	Name string `msgpack:"name"`
	// ID is the store's identifier for the upload.
	ID string `msgpack:"id,omitempty"`
	// Mark identifies the object that the upload creates, as opposed to others with the same name.
	Mark string `msgpack:"mark"`
	// Parts are in order.
	Parts []string `msgpack:"parts"`
	Size  int64    `msgpack:"size"`
	// Begun is the start time of the upload in Unix seconds, or 0 if unknown.
	Begun int64 `msgpack:"begun,omitempty"`
}

// Bucket is the interface of an object store. Names are object names; [Open] splits a URL into bucket and name.
type Bucket interface {
	// List returns the objects whose names begin with prefix, in name order. If shallow is true, names with a slash
	// after the prefix are grouped as directories. Names up to after are skipped if the store can do so at no cost.
	List(ctx context.Context, prefix, after string, shallow bool) iter.Seq2[Info, error]
	// Stat returns the metadata of one object, or [store.ErrNotFound] if it does not exist.
	Stat(ctx context.Context, name string) (Info, error)
	// Read fills p with the bytes of the given version, starting at offset at; "" means any version. It returns
	// [ErrChanged] if the object has a different version.
	Read(ctx context.Context, name, version string, p []byte, at int64) error
	// Put stores a small object. If absent is true, it returns [store.ErrExists] instead of overwriting an object.
	Put(ctx context.Context, name string, data []byte, absent bool) error
	// Delete removes an object. It is not an error if the object does not exist.
	Delete(ctx context.Context, name string) error

	// Begin starts an upload and sets its ID.
	Begin(ctx context.Context, u *Upload) error
	// Add uploads the next part, which must be at least 5 MB unless it is the last. The caller appends the result to
	// Parts.
	Add(ctx context.Context, u *Upload, data []byte) (part string, err error)
	// Complete makes the object visible. It returns [ErrNoUpload] if the upload does not exist or no longer exists, and
	// [store.ErrExists] if the name is taken.
	Complete(ctx context.Context, u *Upload) error
	// Abort discards an upload. It is not an error if the upload does not exist.
	Abort(ctx context.Context, u *Upload) error
	// Unfinished lists the incomplete uploads whose names begin with prefix, if the store tracks them separately from
	// objects and does not expire them automatically.
	Unfinished(ctx context.Context, prefix string) iter.Seq2[Upload, error]
	Close() error
}

var (
	// ErrChanged is wrapped by the error of a Read that finds another version.
	ErrChanged = errors.New("object: there is another version")
	// ErrNoUpload is wrapped by the error of Complete if the upload does not exist, because it was already completed or
	// aborted.
	ErrNoUpload = errors.New("object: there is no such upload")
	// ErrScheme is wrapped by the error about a URL whose scheme no package of the program has registered.
	ErrScheme = errors.New("object: the program does not support the scheme")
)

// Opener opens the bucket of a URL that has no path.
type Opener func(ctx context.Context, u *url.URL) (Bucket, error)

var openers struct {
	sync.Mutex
	byScheme map[string]Opener
}

// Register registers a URL scheme. Packages call it in their init functions.
func Register(scheme string, open Opener) {
	openers.Lock()
	defer openers.Unlock()
	if openers.byScheme == nil {
		openers.byScheme = map[string]Opener{}
	}
	openers.byScheme[scheme] = open
}

// packages are where the schemes are that a program may have left out.
var packages = map[string]string{
	"s3": "checkpoint/store/s3", "gs": "checkpoint/store/cloud", "azblob": "checkpoint/store/cloud", "hdfs": "connector/file/hdfs",
}

// IsURL reports whether a path is a URL instead of a local file name.
func IsURL(path string) bool {
	scheme, _, ok := strings.Cut(path, "://")
	return ok && scheme != "" && !strings.ContainsAny(scheme, `/\.`)
}

// Split splits a URL into its parts. Names are taken literally: they are not percent-decoded, and a "?" is part of the
// name unless a parameter follows, as in ?region=eu-central-1.
func Split(location string) (root, name string, query url.Values, err error) {
	rest := location
	for i := 0; i < len(location); i++ {
		if location[i] == '?' && parameter(location[i+1:]) {
			if query, err = url.ParseQuery(location[i+1:]); err != nil {
				return "", "", nil, fmt.Errorf("%s: its parameters cannot be read: %w", location[:i], err)
			}
			rest = location[:i]
			break
		}
	}
	scheme, rest, _ := strings.Cut(rest, "://")
	host, name, _ := strings.Cut(rest, "/")
	if host == "" {
		return "", "", nil, fmt.Errorf("%s names no bucket; the form is %s://bucket/folder", location, scheme)
	}
	return scheme + "://" + host, name, query, nil
}

// parameter reports whether text begins as "region=eu" does.
func parameter(text string) bool {
	name, _, ok := strings.Cut(text, "=")
	return ok && name != "" && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz_") == ""
}

// Check validates a URL without accessing the bucket.
func Check(location string) error {
	root, _, _, err := Split(location)
	if err != nil {
		return err
	}
	_, err = opener(root)
	return err
}

func opener(root string) (Opener, error) {
	scheme, _, _ := strings.Cut(root, "://")
	openers.Lock()
	defer openers.Unlock()
	if open := openers.byScheme[scheme]; open != nil {
		return open, nil
	}
	if p := packages[scheme]; p != "" {
		return nil, fmt.Errorf(`%w %s://; add this import to it: _ "github.com/weirflow/weir/%s"`, ErrScheme, scheme, p)
	}
	return nil, fmt.Errorf("%w %s://; the available schemes are file, s3, gs, azblob and hdfs", ErrScheme, scheme)
}

// Open opens the bucket of a URL. root is the URL of the bucket, to which a slash and an object name can be appended.
func Open(ctx context.Context, location string) (b Bucket, root string, err error) {
	root, _, query, err := Split(location)
	if err != nil {
		return nil, "", err
	}
	open, err := opener(root)
	if err != nil {
		return nil, "", err
	}
	lease := Leased(ctx)
	if lease != nil && !lease.Covers(root) {
		lease = nil
		ctx = WithGrant(ctx, nil)
	}
	scheme, host, _ := strings.Cut(root, "://")
	if b, err = open(ctx, &url.URL{Scheme: scheme, Host: host, RawQuery: query.Encode()}); err != nil {
		return nil, "", fmt.Errorf("opening %s: %w", root, err)
	}
	return &retrying{Bucket: b, lease: lease}, root, nil
}

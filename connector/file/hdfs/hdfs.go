// Package hdfs adds support for hdfs:// URLs to the file sources and sinks. Importing it is enough:
//
//	import _ "github.com/weirflow/weir/connector/file/hdfs"
//
//	hdfs://namenode:8020/folder
//
// Separate several namenodes with commas. The user is taken from HADOOP_USER_NAME or from the process, or is the owner
// of the delegation token in HADOOP_TOKEN_FILE_LOCATION. Other settings are read from HADOOP_CONF_DIR, as in Hadoop's
// own programs. If a cluster requires Kerberos, create a delegation token with "hdfs fetchdt".
//
// A sink's file has a hidden name until its checkpoint completes, and is then renamed.
package hdfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"net/url"
	"os"
	"os/user"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/colinmarc/hdfs/v2"
	"github.com/colinmarc/hdfs/v2/hadoopconf"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/internal/base/retry"
)

func init() { object.Register("hdfs", open) }

// patience is how long an answer may take.
const patience = time.Minute

func open(_ context.Context, u *url.URL) (object.Bucket, error) {
	if u.RawQuery != "" {
		return nil, errors.New("hdfs: the URL must not have parameters; settings are read from HADOOP_CONF_DIR")
	}
	conf, err := hadoopconf.LoadFromEnvironment()
	if err != nil {
		return nil, fmt.Errorf("hdfs: reading the Hadoop configuration: %w", err)
	}
	o := hdfs.ClientOptionsFromConf(conf)
	o.Addresses = strings.Split(u.Host, ",")
	o.DatanodeRecovery = true
	o.NamenodeReadTimeout = patience
	o.NamenodeWriteTimeout = patience
	if o.User = os.Getenv("HADOOP_USER_NAME"); o.User == "" {
		me, err := user.Current()
		if err != nil {
			return nil, fmt.Errorf("hdfs: determining the current user: %w; set HADOOP_USER_NAME", err)
		}
		o.User = me.Username
	}
	if file := os.Getenv("HADOOP_TOKEN_FILE_LOCATION"); file != "" {
		if o.Token, err = hdfs.LoadDelegationTokenFile(file); err != nil {
			return nil, fmt.Errorf("hdfs: reading the token in HADOOP_TOKEN_FILE_LOCATION: %w", err)
		}
	} else if o.KerberosClient != nil {
		return nil, errors.New("hdfs: the cluster requires Kerberos: create a delegation token with \"hdfs fetchdt FILE\", and set HADOOP_TOKEN_FILE_LOCATION to the file")
	}
	c, err := hdfs.NewClient(o)
	if err != nil {
		return nil, fmt.Errorf("%w: hdfs: connecting to %s: %w", store.ErrTemporary, u.Host, err)
	}
	return &bucket{c}, nil
}

// bucket is a file system of Hadoop. Its client knows no contexts; each answer has its time.
type bucket struct{ c *hdfs.Client }

func place(name string) string { return "/" + strings.TrimSuffix(name, "/") }

// wrap sorts errors. Those that the namenode gives by name stay, others are the network's.
func wrap(ctx context.Context, what, name string, err error) error {
	if err == nil {
		return nil
	}
	kind := store.ErrTemporary
	switch remote := hdfs.Error(nil); {
	case ctx.Err() != nil:
		kind = context.Cause(ctx)
	case errors.Is(err, fs.ErrNotExist):
		kind = store.ErrNotFound
	case errors.Is(err, fs.ErrExist):
		kind = store.ErrExists
	case errors.Is(err, fs.ErrPermission), errors.Is(err, fs.ErrInvalid):
		return fmt.Errorf("hdfs: %s /%s: %w", what, name, err)
	case errors.As(err, &remote) && !strings.Contains(remote.Exception(), "StandbyException") && !strings.Contains(remote.Exception(), "SafeModeException") &&
		!strings.Contains(remote.Exception(), "RetriableException"):
		return fmt.Errorf("hdfs: %s /%s: %s", what, name, cmp.Or(strings.SplitN(remote.Message(), "\n", 2)[0], remote.Exception()))
	}
	return fmt.Errorf("%w: hdfs: %s /%s: %w", kind, what, name, err)
}

func infoOf(name string, f fs.FileInfo) object.Info {
	if f.IsDir() {
		return object.Info{Name: name + "/", Folder: true}
	}
	return object.Info{Name: name, Size: f.Size(), Modified: f.ModTime(),
		Version: strconv.FormatInt(f.ModTime().UnixMilli(), 36) + "-" + strconv.FormatInt(f.Size(), 36)}
}

// List implements object.Bucket.
func (b *bucket) List(ctx context.Context, prefix, _ string, shallow bool) iter.Seq2[object.Info, error] {
	return func(yield func(object.Info, error) bool) {
		dir, begin := path.Split(prefix)
		b.list(ctx, dir, begin, shallow, yield)
	}
}

// list tells what is in a folder, and reports whether more is wanted.
func (b *bucket) list(ctx context.Context, dir, begin string, shallow bool, yield func(object.Info, error) bool) bool {
	if err := context.Cause(ctx); err != nil {
		yield(object.Info{}, err)
		return false
	}
	files, err := b.c.ReadDir(place(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return true
	}
	if err != nil {
		yield(object.Info{}, wrap(ctx, "list", dir, err))
		return false
	}
	infos := make([]object.Info, 0, len(files))
	for _, f := range files {
		if strings.HasPrefix(f.Name(), begin) {
			infos = append(infos, infoOf(dir+f.Name(), f))
		}
	}
	slices.SortFunc(infos, func(a, b object.Info) int { return strings.Compare(a.Name, b.Name) })
	for _, info := range infos {
		if info.Folder && !shallow {
			if !b.list(ctx, info.Name, "", false, yield) {
				return false
			}
		} else if !yield(info, nil) {
			return false
		}
	}
	return true
}

// Stat implements object.Bucket.
func (b *bucket) Stat(ctx context.Context, name string) (object.Info, error) {
	f, err := b.c.Stat(place(name))
	if err == nil && f.IsDir() {
		err = fs.ErrNotExist
	}
	if err != nil {
		return object.Info{}, wrap(ctx, "stat", name, err)
	}
	return infoOf(name, f), nil
}

// Read implements object.Bucket.
func (b *bucket) Read(ctx context.Context, name, version string, p []byte, at int64) error {
	if len(p) == 0 {
		return nil
	}
	f, err := b.c.Open(place(name))
	if err != nil {
		return wrap(ctx, "read", name, err)
	}
	defer f.Close()
	if version != "" && infoOf(name, f.Stat()).Version != version {
		return fmt.Errorf("%w of /%s", object.ErrChanged, name)
	}
	if err := f.SetDeadline(time.Now().Add(patience)); err != nil {
		return wrap(ctx, "read", name, err)
	}
	if _, err = f.ReadAt(p, at); errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: hdfs: read /%s: unexpected end of file", store.ErrTemporary, name)
	}
	return wrap(ctx, "read", name, err)
}

// Put implements object.Bucket. A condition can't be kept: who reads a new file may see a part of it.
func (b *bucket) Put(ctx context.Context, name string, data []byte, absent bool) error {
	if absent {
		return fmt.Errorf("hdfs: conditional put of /%s: %w", name, errors.ErrUnsupported)
	}
	temp := hidden(&object.Upload{Name: name, Mark: strconv.FormatInt(time.Now().UnixNano(), 36)})
	if err := b.write(ctx, temp, data, 0); err != nil {
		return err
	}
	return wrap(ctx, "rename", temp, b.c.Rename(place(temp), place(name)))
}

// Delete implements object.Bucket.
func (b *bucket) Delete(ctx context.Context, name string) error {
	if err := b.c.Remove(place(name)); !errors.Is(err, fs.ErrNotExist) {
		return wrap(ctx, "remove", name, err)
	}
	return nil
}

// hidden is the name of an upload's file. The sinks know it when they clean up.
func hidden(u *object.Upload) string {
	dir, base := path.Split(u.Name)
	return dir + "." + base + "." + u.Mark + "-0.inprogress"
}

// Begin implements object.Bucket.
func (b *bucket) Begin(context.Context, *object.Upload) error { return nil }

// Add implements object.Bucket.
func (b *bucket) Add(ctx context.Context, u *object.Upload, data []byte) (string, error) {
	return "", b.write(ctx, hidden(u), data, u.Size)
}

// write writes a file's bytes from a place on, which is its end. What an earlier try has written there goes.
func (b *bucket) write(ctx context.Context, name string, data []byte, at int64) error {
	fail := func(err error) error { return wrap(ctx, "write", name, err) }
	if at == 0 {
		dir, _ := path.Split(name)
		if err := b.c.MkdirAll(place(dir), 0o755); err != nil {
			return fail(err)
		}
		if err := b.Delete(ctx, name); err != nil {
			return err
		}
	} else if f, err := b.c.Stat(place(name)); err != nil {
		return fail(err)
	} else if f.Size() > at {
		if done, err := b.c.Truncate(place(name), at); err != nil || !done {
			return fail(cmp.Or(err, errors.New("the file is still being truncated")))
		}
	}
	begin := b.c.Append
	if at == 0 {
		begin = b.c.Create
	}
	w, err := begin(place(name))
	if err != nil {
		return fail(err)
	}
	if err = w.SetDeadline(time.Now().Add(patience)); err == nil && len(data) > 0 { // It would begin a block that never ends.
		_, err = w.Write(data)
	}
	for cerr := w.Close(); ; cerr = w.Close() {
		if !hdfs.IsErrReplicating(cerr) {
			return fail(cmp.Or(err, cerr))
		}
		// All has been written; the namenode waits for the copies.
		if retry.Sleep(ctx, 100*time.Millisecond) != nil {
			return fail(cerr)
		}
	}
}

// Complete implements object.Bucket.
func (b *bucket) Complete(ctx context.Context, u *object.Upload) error {
	if _, err := b.c.Stat(place(hidden(u))); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w of /%s", object.ErrNoUpload, u.Name)
	}
	// Renaming would replace a file.
	if _, err := b.c.Stat(place(u.Name)); err == nil {
		return fmt.Errorf("%w: hdfs: /%s", store.ErrExists, u.Name)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return wrap(ctx, "stat", u.Name, err)
	}
	return wrap(ctx, "rename", u.Name, b.c.Rename(place(hidden(u)), place(u.Name)))
}

// Abort implements object.Bucket.
func (b *bucket) Abort(ctx context.Context, u *object.Upload) error { return b.Delete(ctx, hidden(u)) }

// Unfinished implements object.Bucket: they are files.
func (b *bucket) Unfinished(context.Context, string) iter.Seq2[object.Upload, error] {
	return func(func(object.Upload, error) bool) {}
}

// Close implements object.Bucket.
func (b *bucket) Close() error { return b.c.Close() }

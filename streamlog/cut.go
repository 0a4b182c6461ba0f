package streamlog

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/weirflow/weir/streamlog/journal"
)

// Cut is the log as of one moment. It pins its files until it is closed, and belongs to one goroutine.
type Cut struct {
	version string
	reader  *Reader
	sealed  []localCutFile
	active  localCutFile
	// packs are those with archived files.
	packs   []*file
	release func()
	// remote is nil unless this is the root of several shards.
	remote *remoteCuts
}

// CutFile is a file of a [Cut].
type CutFile struct {
	// Name has a directory unless the file belongs to the root.
	Name string
	// Version is the same in all cuts of one open shard. Within a version, the stable bytes of a file never change.
	Version string
	// Stable is Size without what the cut has added at the end.
	Size, Stable int64

	source interface {
		copyTo(ctx context.Context, to io.Writer, f *CutFile, from int64) error
		readAt(ctx context.Context, p []byte, position int64) error
	}
}

type localCutFile struct {
	name    string
	stable  int64
	reader  *Reader
	file    *file // nil if there are no stable bytes
	trailer []byte
	unpin   func()
}

// cutLocked cuts this shard alone.
func (l *Log) cutLocked() *Cut {
	if l.mu.cutVersion == "" {
		l.mu.cutVersion = rand.Text()[:12]
	}
	s := l.mu.state
	c := &Cut{version: l.mu.cutVersion, reader: l.newBackgroundReader()}
	for _, f := range s.sealed {
		c.sealed = append(c.sealed, c.newFile(f, l.pinLocked(f)))
		if f.Pack != nil && f.Pack.Archived > 0 {
			c.packs = append(c.packs, f)
		}
	}
	c.active = c.newFile(s.active, l.pinLocked(s.active))
	l.mu.archiveReaders += min(len(c.packs), 1)
	c.release = sync.OnceFunc(func() { l.inspect(func(*state) { l.mu.archiveReaders -= min(len(c.packs), 1) }) })
	return c
}

func (c *Cut) newFile(f *file, unpin func()) localCutFile {
	return localCutFile{name: f.Name, stable: f.Size, reader: c.reader, file: f, unpin: unpin}
}

func (c *Cut) member(f localCutFile) *CutFile {
	return &CutFile{Name: f.name, Version: c.version, Size: f.stable + int64(len(f.trailer)), Stable: f.stable, source: f}
}

// Close releases the files.
func (c *Cut) Close() {
	c.reader.Close()
	for _, f := range c.sealed {
		f.unpin()
	}
	c.active.unpin()
	c.release()
	if c.remote != nil {
		c.remote.close()
	}
}

// Files returns the members of a backup, in the order in which they must be copied. They include the offloaded files, and
// do not refer to the bucket.
func (c *Cut) Files(ctx context.Context) ([]*CutFile, error) {
	inState := map[string]bool{}
	for _, f := range c.sealed {
		inState[f.name] = true
	}
	archived, err := c.reader.listArchived(c.packs, inState)
	if err != nil {
		return nil, err
	}
	c.active.trailer = detachEntry(archived).Encode(c.active.stable)
	last := c.member(c.active)
	// The first member names the last one, so no prefix of the archive can pass for a log.
	end := journal.Entry{Metadata: durablePosition{last.Name, last.Size}.encode()}
	files := []*CutFile{c.member(localCutFile{name: durableFile, trailer: end.Encode(0), unpin: func() {}})}
	if c.remote != nil {
		others, err := c.remote.files(ctx)
		if err == nil {
			err = c.reader.log.Confirm(ctx) // The shards may have orders that a former root does not know.
		}
		if err != nil {
			return nil, err
		}
		files = append(files, others...)
	}
	slices.SortFunc(c.sealed, func(a, b localCutFile) int { return strings.Compare(a.name, b.name) })
	for _, f := range c.sealed {
		files = append(files, c.member(f))
	}
	for _, f := range archived {
		files = append(files, c.member(c.newFile(f, func() {})))
	}
	return append(files, last), nil
}

// Copy verifies and writes the file from 0 or from its stable size in an earlier cut, and then may release it.
func (f *CutFile) Copy(ctx context.Context, to io.Writer, from int64) error {
	return f.source.copyTo(ctx, to, f, from)
}

// ReadStable reads stable bytes without verifying them. It must precede the copies of all files.
func (f *CutFile) ReadStable(ctx context.Context, p []byte, position int64) error {
	if position+int64(len(p)) > f.Stable || f.Stable == 0 {
		return io.ErrUnexpectedEOF
	}
	return f.source.readAt(ctx, p, position)
}

func (f localCutFile) copyTo(ctx context.Context, to io.Writer, _ *CutFile, from int64) error {
	defer f.unpin()
	if from < f.stable {
		if err := f.reader.copyRange(ctx, to, f.file, from, f.stable); err != nil {
			return err
		}
	}
	_, err := to.Write(f.trailer)
	return err
}

func (f localCutFile) readAt(ctx context.Context, p []byte, position int64) error {
	return f.reader.use(f.file, func(handle io.ReaderAt) error {
		if o, ok := handle.(*offloadedFile); ok {
			handle = object{ctx, f.reader.log.o.Bucket, o.info.Object}
		}
		return journal.ReadAt(handle, p, position)
	})
}

// jobTxnPrefix begins the transactional ids of Weir's Kafka sinks, unless they have been given another.
const jobTxnPrefix = "weir-"

// HoldJobCommits makes further commits of sinks wait until release is called. Other clients are not affected.
func (l *Log) HoldJobCommits() (release func()) {
	_, release = l.jobCommits.Close()
	return release
}

func (l *Log) awaitJobCommits(ctx context.Context) error {
	err := l.jobCommits.Enter(ctx)
	if err == nil {
		l.jobCommits.Leave()
	}
	return err
}

// Edit opens a log for the duration of a function. It runs no maintenance, because retention and expiry depend on the configuration of the
// agent that will serve the log.
func Edit(o Options, edit func(*Log) error) error {
	o.EnsureDefaults()
	l := newLog(o)
	if err := l.lockAndRecover(); err != nil {
		l.stop()
		return errors.Join(err, l.closeFiles())
	}
	l.measureFreeSpace()
	l.loadClients()
	l.recoverBlobs()
	l.goroutines.Go(func() { l.runWriter(l.ctx) })
	return errors.Join(edit(l), l.Close())
}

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

// Cut is the log as of one commit. It pins its files until it is closed, and belongs to one goroutine.
type Cut struct {
	// Version is the same in all cuts of one open log. Within a version, the stable bytes of a file never change.
	Version string

	reader *Reader
	sealed []*CutFile
	active *CutFile
	// packs are those with archived files.
	packs   []*file
	release func()
}

// CutFile is a file of a [Cut].
type CutFile struct {
	Name string
	// Stable is the size without what the cut has added at the end.
	Stable int64

	reader  *Reader
	file    *file // nil if there are no stable bytes
	trailer []byte
	unpin   func()
}

// Cut does no I/O.
func (l *Log) Cut() *Cut {
	c := &Cut{reader: l.newBackgroundReader()}
	l.inspect(func(s *state) {
		if l.mu.cutVersion == "" {
			l.mu.cutVersion = rand.Text()[:12]
		}
		c.Version = l.mu.cutVersion
		for _, f := range s.sealed {
			c.sealed = append(c.sealed, c.newFile(f, l.pinLocked(f)))
			if f.Pack != nil && f.Pack.Archived > 0 {
				c.packs = append(c.packs, f)
			}
		}
		c.active = c.newFile(s.active, l.pinLocked(s.active))
		l.mu.archiveReaders += min(len(c.packs), 1)
	})
	c.release = sync.OnceFunc(func() { l.inspect(func(*state) { l.mu.archiveReaders -= min(len(c.packs), 1) }) })
	return c
}

func (c *Cut) newFile(f *file, unpin func()) *CutFile {
	return &CutFile{Name: f.Name, Stable: f.Size, reader: c.reader, file: f, unpin: unpin}
}

// Close releases the files.
func (c *Cut) Close() {
	c.reader.Close()
	for _, f := range c.sealed {
		f.unpin()
	}
	c.active.unpin()
	c.release()
}

// Files returns the members of a backup, in order. They include the offloaded files, and do not refer to the bucket.
func (c *Cut) Files() ([]*CutFile, error) {
	inState := map[string]bool{}
	for _, f := range c.sealed {
		inState[f.Name] = true
	}
	archived, err := c.reader.listArchived(c.packs, inState)
	if err != nil {
		return nil, err
	}
	c.active.trailer = detachEntry(archived).Encode(c.active.Stable)
	// The first member names the last one, so no prefix of the archive can pass for a log.
	end := journal.Entry{Metadata: durablePosition{c.active.Name, c.active.Size()}.encode()}
	files := []*CutFile{{Name: durableFile, trailer: end.Encode(0), unpin: func() {}}}
	slices.SortFunc(c.sealed, func(a, b *CutFile) int { return strings.Compare(a.Name, b.Name) })
	files = append(files, c.sealed...)
	for _, f := range archived {
		files = append(files, c.newFile(f, func() {}))
	}
	return append(files, c.active), nil
}

// Size returns the size of the file in a backup.
func (f *CutFile) Size() int64 { return f.Stable + int64(len(f.trailer)) }

// Copy verifies and writes the file from 0 or from its stable size in an earlier cut, and then releases it.
func (f *CutFile) Copy(ctx context.Context, to io.Writer, from int64) error {
	defer f.unpin()
	if from < f.Stable {
		if err := f.reader.copyRange(ctx, to, f.file, from, f.Stable); err != nil {
			return err
		}
	}
	_, err := to.Write(f.trailer)
	return err
}

// ReadStable reads stable bytes without verifying them.
func (f *CutFile) ReadStable(ctx context.Context, p []byte, position int64) error {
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

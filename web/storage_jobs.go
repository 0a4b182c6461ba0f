package web

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/web/token"
)

const (
	// maxJobTransfers is the number of reads, of uploads, and of commits that hold batches in memory.
	maxJobTransfers = 8
	commitLimit     = 24 * time.Hour
	// Small commits need no slot, and large ones have their own, so that they do not delay those of other streams.
	smallCommit = 32 << 10
	largeCommit = 8 << 20
	// maxWrites is the size of the line that lists the writes of a commit.
	maxWrites = 256 << 10
	// maxRead is the size of a read request, which may name every partition.
	maxRead = 8 << 20
	// maxFrames is the size of a request of a mirror, or of an upload. It has room for a batch of the maximum size.
	maxFrames = 24 << 20
)

var frameBuffers = sync.Pool{New: func() any { return new([]byte) }}

func pinVersion(s Streams, c *call) (any, error) {
	var request streams.VersionRequest
	if err := c.body(&request); err != nil {
		return nil, err
	}
	return s.Version(c.ctx, c.about, request)
}

// batchReader is the part of [Streams] that a shard has too.
type batchReader interface {
	Await(ctx context.Context, name string, r streams.Fetch) error
	Read(ctx context.Context, dst []byte, name string, r streams.Read) ([]byte, error)
}

func readBatches(s Streams, c *call) (any, error) { return nil, c.sendBatches(s) }

func (c *call) sendBatches(s batchReader) (err error) {
	var request streams.Read
	if err := c.decode(http.MaxBytesReader(c.w, c.r.Body, maxRead), &request); err != nil {
		return err
	}
	fetch := streams.Fetch{ID: request.ID, WaitMillis: request.WaitMillis}
	named := map[int32]bool{}
	for _, split := range request.Splits {
		if !named[split.Partition] {
			fetch.From = append(fetch.From, streams.Position{Partition: split.Partition, Offset: split.Start})
			named[split.Partition] = true
		}
	}
	if err := c.awaitRecords(s, fetch, c.server.reads); err != nil {
		return err
	}
	defer c.server.reads.free()
	frames := frameBuffers.Get().(*[]byte)
	defer frameBuffers.Put(frames)
	if *frames, err = s.Read(c.ctx, (*frames)[:0], c.about, request); err == nil {
		c.w.Header().Set("Content-Type", "application/octet-stream")
		c.w.Header().Set("Content-Length", strconv.Itoa(len(*frames)))
		_, _ = c.w.Write(*frames) // the client notices an incomplete response
	}
	return err
}

func commitBatches(s Streams, c *call) (any, error) {
	// an unknown length is -1
	size := uint64(c.r.ContentLength)
	slots := c.server.commits
	if size > largeCommit {
		slots = c.server.largeCommits
	}
	if size > smallCommit {
		if err := c.await(slots); err != nil {
			return nil, err
		}
		defer slots.free()
	}
	body := bufio.NewReaderSize(c.r.Body, int(min(size, maxWrites)))
	var writes []streams.Write
	if line, err := body.ReadSlice('\n'); err != nil || json.Unmarshal(line, &writes) != nil || len(writes) == 0 {
		return nil, invalid("the body must begin with a line of at most %d bytes that has a JSON array of writes", maxWrites)
	}
	var names []string
	for _, w := range writes {
		if err := c.requireGrant(token.Submit, "produce", w.Stream); err != nil {
			return nil, err
		}
		if uint64(w.Bytes) > size {
			return nil, invalid("the writes have more bytes than the request")
		}
		names = append(names, w.Stream)
		size -= uint64(w.Bytes)
	}
	c.detail = "streams " + strings.Join(names, ", ")
	return api.Done{Message: "committed"}, s.Commit(c.ctx, writes, body)
}

func (c *call) checkFramesLength() error {
	if c.r.ContentLength < 0 || c.r.ContentLength > maxFrames {
		return api.Errorf(api.CodeTooLarge, "the request must declare its length, of at most %d bytes", maxFrames)
	}
	return nil
}

func mirrorBatches(s Streams, c *call) (any, error) {
	if err := c.checkFramesLength(); err != nil {
		return nil, err
	}
	if err := c.await(c.server.largeCommits); err != nil {
		return nil, err
	}
	defer c.server.largeCommits.free()
	var request streams.Mirror
	body := bufio.NewReaderSize(c.r.Body, maxWrites)
	line, err := body.ReadSlice('\n')
	if err != nil || json.Unmarshal(line, &request) != nil {
		return nil, invalid("the body must begin with a line of at most %d bytes that has a JSON object", maxWrites)
	}
	return api.Done{Message: "appended"}, s.Mirror(c.ctx, c.about, request, body, c.r.ContentLength-int64(len(line)))
}

package backup

import (
	"context"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirflow/weir/streamlog"
)

type memoryBucket struct{ objects sync.Map }

func (b *memoryBucket) Upload(_ context.Context, name string, r io.Reader) error {
	data, err := io.ReadAll(r)
	b.objects.Store(name, data)
	return err
}

func (b *memoryBucket) Read(_ context.Context, name string, p []byte, position int64) error {
	data, ok := b.objects.Load(name)
	if !ok {
		return streamlog.ErrNoObject
	}
	copy(p, data.([]byte)[position:])
	return nil
}

func (b *memoryBucket) Delete(_ context.Context, name string) error {
	b.objects.Delete(name)
	return nil
}

// TestOffloadedIncrement continues a file that has been sealed and offloaded since the previous backup, after a restart.
func TestOffloadedIncrement(t *testing.T) {
	s := newSite(t)
	s.log.Bucket = &memoryBucket{}
	s.log.ExtentSize = 1 << 20
	s.log.LocalBytes = 1
	s.reopen()
	s.produce(900_000)
	s.add()
	s.produce(200_000)
	for deadline := time.Now().Add(time.Minute); ; <-time.After(5 * time.Millisecond) {
		names, err := s.log.FS.List(s.log.Dir)
		s.must(nil, err)
		if !slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, "01.extent") }) {
			break
		} else if time.Now().After(deadline) {
			t.Fatalf("the first extent has not been offloaded: %q", names)
		}
	}
	s.reopen()
	if n := s.add(); n < 200_000 || n > 210_000 {
		t.Errorf("the backup has copied %d bytes", n)
	}
	s.must(nil, Pipe(func(to io.Writer) error { return s.repository.Export(t.Context(), to, 0) }, func(from io.Reader) error {
		s.checkRestore(from)
		return nil
	}))
}

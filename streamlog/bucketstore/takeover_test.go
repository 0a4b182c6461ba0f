package bucketstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/test/kit/takeover"
	"github.com/weirflow/weir/streamlog/journal"
)

// suiteBucket presents the suite's storage as a bucket.
type suiteBucket struct{ takeover.Objects }

func (b suiteBucket) Put(ctx context.Context, name string, data []byte, absent bool) error {
	if absent {
		return b.PutIfAbsent(ctx, name, data)
	}
	return b.Objects.Put(ctx, name, bytes.NewReader(data), int64(len(data)))
}

func (b suiteBucket) read(ctx context.Context, name string) ([]byte, error) {
	data, found, err := takeover.Read(ctx, b.Objects, name)
	if err == nil && !found {
		err = fs.ErrNotExist
	}
	return data, err
}

func (b suiteBucket) Get(ctx context.Context, name string, p []byte) error {
	data, err := b.read(ctx, name)
	copy(p, data)
	return err
}

func (b suiteBucket) Size(ctx context.Context, name string) (int64, error) {
	data, err := b.read(ctx, name)
	return int64(len(data)), err
}

func (b suiteBucket) List(ctx context.Context, prefix string) (map[string]int64, error) {
	sizes := map[string]int64{}
	for info, err := range b.Objects.List(ctx, prefix) {
		if err != nil {
			return nil, err
		}
		sizes[info.Key] = info.Size
	}
	return sizes, nil
}

// historyJournal begins a file with its whole history at every other value.
type historyJournal struct {
	*Store
	file journal.Appender
}

func openHistory(_ *testing.T, st takeover.Objects) (takeover.Writer, []string, error) {
	s, err := open(suiteBucket{st})
	if err != nil {
		return nil, nil, err
	}
	h := &historyJournal{Store: s}
	var history []string
	names, err := s.List()
	if len(names) > 0 {
		h.file, err = s.Resume(names[len(names)-1], func(_ int64, metadata []byte) error {
			history = append(history, strings.Fields(string(metadata))...)
			return nil
		})
	}
	return h, history, err
}

func (h *historyJournal) Commit(_ context.Context, history []string) error {
	if len(history)%2 == 1 {
		h.file = h.Create(fmt.Sprintf("%04d", len(history)), journal.OnAppend)
	} else {
		history = history[len(history)-1:]
	}
	return h.file.Append(&journal.Entry{Metadata: []byte(strings.Join(history, " "))})
}

func (h *historyJournal) Truncate(context.Context) error {
	names, err := h.List()
	for _, name := range names[:len(names)-1] {
		err = errors.Join(err, h.Remove(name))
	}
	return err
}

func TestTakeover(t *testing.T) {
	takeover.Run(t, takeover.Subject{Open: openHistory, Fenced: journal.ErrFenced, Requests: 3}) // the upload, its size and the next epoch
}

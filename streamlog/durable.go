package streamlog

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/journal"
)

// durableFile records a position that the journal is known to have reached. The journal alone cannot reveal that its
// end is missing.
const durableFile = "DURABLE"

type durablePosition struct {
	extent string
	size   int64
}

func (p durablePosition) encode() []byte {
	return append(le.AppendUint64(nil, uint64(p.size)), p.extent...)
}

func parseDurablePosition(b []byte) (p durablePosition, ok bool) {
	if len(b) < 8 {
		return p, false
	}
	return durablePosition{string(b[8:]), int64(le.Uint64(b))}, true
}

// recordDurable updates the file if the journal has grown. A failure only weakens the check, so it is just logged.
func (l *Log) recordDurable() {
	l.durable.Lock()
	defer l.durable.Unlock()
	var p durablePosition
	if l.inspect(func(s *state) { p = durablePosition{s.active.Name, s.active.Size} }); p == l.durable.recorded {
		return
	}
	if _, err := l.writeAtomically(durableFile+temporarySuffix, durableFile, p.encode()); err != nil {
		l.o.Log.Warn("cannot record the position of the stream journal", "err", err)
		return
	}
	l.durable.recorded = p
}

// checkDurable returns an error if the journal, which ends at the given position, has been longer.
func (l *Log) checkDurable(end durablePosition) error {
	handle, err := l.o.FS.Open(l.path(durableFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer handle.Close()
	info, err := handle.Stat()
	if err != nil {
		return err
	}
	data, err := journal.ReadMetadata(handle, info.Size(), 0)
	p, ok := parseDurablePosition(data)
	if err != nil || !ok {
		l.o.Log.Warn("cannot check that the stream journal is complete", "file", l.path(durableFile), "err", err)
		return nil
	}
	switch {
	case end.extent < p.extent:
		return fmt.Errorf("%w: %s is missing; %s", ErrCorrupt, p.extent, restoreRemedy)
	case end.extent == p.extent && end.size < p.size:
		return fmt.Errorf("%w: %s had %d bytes, of which only the first %d are valid; restore the directory from a backup, "+
			"or delete the file %s to accept the loss of the last writes", ErrCorrupt, p.extent, p.size, end.size, durableFile)
	}
	return nil
}

// writeAtomically creates or replaces a file with one entry, and returns its size.
func (l *Log) writeAtomically(temporary, name string, metadata []byte) (int64, error) {
	handle, err := l.o.FS.Create(l.path(temporary), vfs.WriteCategoryUnspecified)
	if err != nil {
		return 0, err
	}
	w := journal.NewWriter(handle, 0)
	if err := errors.Join(w.Append(&journal.Entry{Metadata: metadata}), handle.Close()); err != nil {
		return 0, err
	}
	if err := l.o.FS.Rename(l.path(temporary), l.path(name)); err != nil {
		return 0, err
	}
	return w.Size(), l.syncDir(l.o.Dir)
}

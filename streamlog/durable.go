package streamlog

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/weirflow/weir/streamlog/journal"
)

// durableFile records a position that the journal is known to have reached. The journal alone cannot reveal that its
// end is missing. Only a log in a directory has this file.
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
	l.inspect(func(s *state) { p = durablePosition{s.active.Name, s.active.Size} })
	if p == l.durable.recorded || l.Redundant() {
		return
	}
	if err := journal.WriteFile(l.dir, durableFile, &journal.Entry{Metadata: p.encode()}); err != nil {
		l.o.Log.Warn("cannot record the position of the stream journal", "err", err)
		return
	}
	l.durable.recorded = p
}

// checkDurable returns an error if the journal, which ends at the given position, has been longer.
func (l *Log) checkDurable(end durablePosition) error {
	if l.Redundant() {
		return nil
	}
	data, err := l.dir.ReadFile(durableFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil && !errors.Is(err, ErrCorrupt) {
		return err
	}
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

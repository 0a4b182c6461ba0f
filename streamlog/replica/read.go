package replica

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/weirflow/weir/streamlog/journal"
)

// readOrder sorts nodes for reading: the leader's own, then other usable ones, then the rest.
func (l *leader) readOrder(nodes []string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	cost := func(id string) int {
		switch {
		case !l.mu.nodes[id].usable():
			return 2
		case id != l.o.Self:
			return 1
		}
		return 0
	}
	return slices.SortedStableFunc(slices.Values(nodes), func(a, b string) int { return cost(a) - cost(b) })
}

// readAny tries a request on each of some nodes, until accept returns true.
func (l *leader) readAny(p port, f fragment, nodes []string, r request, accept func(reply) bool) error {
	r.Fragment = f.id
	r.Start = f.Start
	allAnswered, bypassed := true, false
	for _, r.Node = range l.readOrder(nodes) {
		answer := l.call(p, new(r))
		if answer.err == nil && accept(answer) {
			if bypassed && !f.Open {
				l.suspect(f.id)
			}
			return nil
		}
		bypassed = bypassed || answer.Corrupt
		allAnswered = allAnswered && (answer.err == nil || errors.Is(answer.err, errAbsent))
	}
	l.update(f.id, func(t *tracked) { allAnswered = allAnswered && slices.Equal(t.Nodes, f.Nodes) }) // it may have moved
	if allAnswered {
		return fmt.Errorf("%w: no replica of %s is intact at byte %d", journal.ErrCorrupt, f, r.Position)
	}
	err := l.unreachable(fmt.Sprintf("no reachable replica of %s has byte %d", f, r.Position))
	if l.o.UncleanRecovery && errors.Is(err, journal.ErrUnreachable) { // callers must not see both kinds of error
		return fmt.Errorf("%w, or so streams.unclean_recovery assumes (%s); before anything else, start those of the agents that still have their disks",
			journal.ErrCorrupt, err.Error())
	}
	return err
}

// readEntries returns one or more verified entries from a position on.
func (l *leader) readEntries(p port, f fragment, position int64, into []byte) (entries []byte, err error) {
	r := request{Op: opReadEntries, Position: position, End: min(f.End, position+chunkSize), into: into}
	err = l.readAny(p, f, f.Nodes, r, func(answer reply) bool {
		entries = answer.data
		return len(entries) > 0 && walk(entries, position, nil) == nil
	})
	return entries, err
}

func walk(entries []byte, position int64, visit func(position int64, payload, metadata []byte) error) error {
	part := journal.Part{Data: bytes.NewReader(entries), Start: position, End: position + int64(len(entries))}
	_, err := part.Walk(part.Start, part.End, visit)
	return err
}

// reader reads one file. It holds the file's fragments, so that it can continue after the file has been removed.
type reader struct {
	*leader
	port      port
	name      string
	fragments []*tracked
	// used is the replica of the latest read, and rejected lists those that have returned corrupt data.
	used     replicaID
	rejected []replicaID
}

type replicaID struct {
	fragment uint64
	node     string
}

func (l *leader) newReader(p port, name string) (*reader, error) {
	r := &reader{leader: l, port: p, name: name}
	l.locked(r.refreshLocked)
	if len(r.fragments) == 0 {
		return nil, fs.ErrNotExist
	}
	return r, nil
}

// refreshLocked holds the fragments that the file has gained.
func (r *reader) refreshLocked() {
	for _, f := range r.mu.files[r.name] {
		if len(r.fragments) == 0 || f.id > r.fragments[len(r.fragments)-1].id {
			r.fragments = append(r.fragments, f)
			r.mu.held[f.id]++
		}
	}
}

func (r *reader) Close() error {
	for _, f := range r.fragments {
		r.release(f.id)
	}
	r.fragments = nil
	return nil
}

// fragmentAt returns io.EOF at the end of the file.
func (r *reader) fragmentAt(position int64) (fragment, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refreshLocked()
	for _, f := range r.fragments {
		if position < f.End {
			return f.fragment, nil
		}
	}
	return fragment{}, io.EOF
}

func (r *reader) ReadAt(b []byte, position int64) (n int, err error) {
	r.used = replicaID{}
	for n < len(b) {
		at := position + int64(n)
		f, err := r.fragmentAt(at)
		if err != nil {
			return n, err
		}
		part := b[n:][:min(int64(len(b)-n), f.End-at)]
		nodes := slices.DeleteFunc(slices.Clone(f.Nodes), func(node string) bool { return slices.Contains(r.rejected, replicaID{f.id, node}) })
		err = r.readAny(r.port, f, nodes, request{Op: opRead, Position: at, End: at + int64(len(part)), into: slices.Clip(part)}, func(answer reply) bool {
			if n == 0 { // an entry lies in one fragment, so the rest is read-ahead
				r.used = replicaID{f.id, answer.request.Node}
			}
			return len(answer.data) == len(part)
		})
		if err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

// Reject implements [journal.Replicated].
func (r *reader) Reject() bool {
	if r.used.node == "" {
		return false
	}
	r.suspect(r.used.fragment)
	r.rejected = append(r.rejected, r.used)
	r.used = replicaID{}
	return true
}

// entriesAt returns verified entries, or io.EOF.
func (r *reader) entriesAt(position int64, into []byte) ([]byte, error) {
	f, err := r.fragmentAt(position)
	if err != nil {
		return nil, err
	}
	return r.readEntries(r.port, f, position, into)
}

// Scan implements [journal.Replicated].
func (r *reader) Scan(size int64) io.Reader { return r.ScanRange(0, size) }

// ScanRange serves [journal.ScanRange].
func (r *reader) ScanRange(from, end int64) io.Reader {
	r.used = replicaID{}
	return io.LimitReader(&scanner{file: r, position: from}, end-from)
}

type scanner struct {
	file            *reader
	position        int64
	entries, unread []byte
}

func (s *scanner) Read(b []byte) (n int, err error) {
	if len(s.unread) == 0 {
		if s.entries, err = s.file.entriesAt(s.position, s.entries); err != nil {
			return 0, err
		}
		s.unread = s.entries
		s.position = s.position + int64(len(s.entries))
	}
	n = copy(b, s.unread)
	s.unread = s.unread[n:]
	return n, nil
}

// replay visits the entries of a file, and returns its size.
func (l *leader) replay(p port, name string, apply func(position int64, metadata []byte) error) (size int64, err error) {
	r, err := l.newReader(p, name)
	if err != nil {
		return 0, err
	}
	defer r.Close()
	var lost bool
	l.locked(func() { lost = r.fragments[0].Open })
	if lost {
		return 0, l.unreachable("no reachable replica has the start of the file; start the agents that are down, or restore a backup into a new cluster")
	}
	var entries []byte
	for {
		if entries, err = r.entriesAt(size, entries); err == io.EOF { //nolint:errorlint // a wrapped one is about a connection
			return size, nil
		} else if err != nil {
			return 0, err
		}
		if err := walk(entries, size, func(position int64, _, metadata []byte) error { return apply(position, metadata) }); err != nil {
			return 0, err
		}
		size += int64(len(entries))
	}
}

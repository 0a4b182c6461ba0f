package registry

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"slices"
)

// The snapshot format is described in docs/format/cluster-snapshot.md. The last byte of the magic number is the
// version.
const (
	snapshotMagic = "weirreg\x01"
	// maxFrame bounds one frame. A job with all its versions and events is much smaller.
	maxFrame = 4 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// frame is the body of one snapshot frame. Exactly one field is set.
type frame struct {
	Head     *snapshotHead  `json:"head,omitempty"`
	Node     *Node          `json:"node,omitempty"`
	Artifact *Artifact      `json:"artifact,omitempty"`
	Job      *Job           `json:"job,omitempty"`
	Alloc    *Alloc         `json:"alloc,omitempty"`
	Schedule *Schedule      `json:"schedule,omitempty"`
	Streams  *StreamCatalog `json:"streams,omitempty"`
	Fragment *Fragment      `json:"fragment,omitempty"`
	Storage  *Storage       `json:"storage,omitempty"`
	Events   []Event        `json:"events,omitempty"`

	Spread        bool           `json:"spread,omitempty"`
	Shard         *Shard         `json:"shard,omitempty"`
	ShardFragment *shardFragment `json:"shard_fragment,omitempty"`
}

type snapshotHead struct {
	Level   int    `json:"level"`
	Applied uint64 `json:"applied"`
	Index   uint64 `json:"index"`
}

// Snapshot is a point-in-time state that can be written while the registry applies further entries.
type Snapshot struct{ s *state }

// Snapshot captures the current state. It fails on a replica that is [Registry.Behind].
func (r *Registry) Snapshot() (*Snapshot, error) {
	if err := r.Behind(); err != nil {
		return nil, fmt.Errorf("registry: cannot take a snapshot, because an entry from a newer release has not been applied: %w", err)
	}
	return &Snapshot{r.View().s.withApplied(r.Applied())}, nil
}

// withApplied returns the state with the given applied index. A view's index may be older, because rejected entries do
// not replace the view.
func (s *state) withApplied(applied uint64) *state {
	c := *s
	c.applied = max(c.applied, applied)
	return &c
}

// WriteTo writes the snapshot. Equal states give equal bytes.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	out := frameWriter{w: bufio.NewWriterSize(w, 64<<10)}
	out.write([]byte(snapshotMagic))
	out.frame(&frame{Head: &snapshotHead{Level: s.s.level(), Applied: s.s.applied, Index: s.s.index}})
	for _, n := range byKey(s.s.nodes) {
		out.frame(&frame{Node: n})
	}
	for _, a := range byKey(s.s.artifacts) {
		out.frame(&frame{Artifact: a})
	}
	for _, j := range byKey(s.s.jobs) {
		out.frame(&frame{Job: j})
	}
	for _, a := range byKey(s.s.allocs) {
		out.frame(&frame{Alloc: a})
	}
	for _, x := range byKey(s.s.schedules) {
		out.frame(&frame{Schedule: x})
	}
	if s.s.streams.ID != "" {
		out.frame(&frame{Streams: &s.s.streams})
	}
	for f := range (&View{s.s}).Fragments {
		out.frame(&frame{Fragment: &f})
	}
	s.s.shards.writeTo(&out)
	if s.s.storage.Move.Revision > 0 {
		out.frame(&frame{Storage: &s.s.storage})
	}
	if len(s.s.events) > 0 {
		out.frame(&frame{Events: s.s.events})
	}
	out.end()
	if out.err != nil {
		return out.bytes, fmt.Errorf("registry: write a snapshot: %w", out.err)
	}
	return out.bytes, nil
}

func byKey[K cmp.Ordered, V any](m map[K]V) (list []V) {
	for _, k := range slices.Sorted(maps.Keys(m)) {
		list = append(list, m[k])
	}
	return list
}

// frameWriter keeps the first error.
type frameWriter struct {
	w     *bufio.Writer
	err   error
	bytes int64
	count uint64
}

func (f *frameWriter) write(b []byte) {
	if f.err != nil {
		return
	}
	n, err := f.w.Write(b)
	f.bytes += int64(n)
	f.err = err
}

func (f *frameWriter) frame(p *frame) {
	body, err := marshal(p)
	if err == nil && len(body) > maxFrame {
		err = rejectf(ErrLimit, "a record has %d bytes", len(body))
	}
	if f.err == nil {
		f.err = err
	}
	if f.err != nil {
		return
	}
	var head [8]byte
	binary.LittleEndian.PutUint32(head[:], uint32(len(body)))
	binary.LittleEndian.PutUint32(head[4:], crc32.Checksum(body, castagnoli))
	f.write(head[:])
	f.write(body)
	f.count++
}

func (f *frameWriter) end() {
	var end [16]byte
	binary.LittleEndian.PutUint64(end[8:], f.count)
	binary.LittleEndian.PutUint32(end[4:], crc32.Checksum(end[8:], castagnoli))
	f.write(end[:])
	if f.err == nil {
		f.err = f.w.Flush()
	}
}

// Restore replaces the state with a snapshot. After an error the state is unchanged.
func (r *Registry) Restore(from io.Reader) error {
	s, err := readState(bufio.NewReaderSize(from, 64<<10))
	if err != nil {
		return fmt.Errorf("registry: restore a snapshot: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.s = s
	r.mu.behind = nil
	r.wakeLocked()
	r.notifyAppliedLocked()
	return nil
}

func readState(in io.Reader) (*state, error) {
	magic := make([]byte, len(snapshotMagic))
	if _, err := io.ReadFull(in, magic); err != nil {
		return nil, truncated(err)
	}
	switch {
	case string(magic[:7]) != snapshotMagic[:7]:
		return nil, rejectf(ErrForm, "it does not have a snapshot header")
	case string(magic) != snapshotMagic:
		return nil, rejectf(ErrNewer, "version %d, and this release reads 1: upgrade this server", magic[7])
	}
	s := newState()
	for count := uint64(0); ; count++ {
		body, err := readFrame(in, count)
		if err == nil && body == nil {
			if count == 0 {
				return nil, rejectf(ErrForm, "it is empty")
			}
			break
		}
		var p frame
		if err == nil {
			err = unmarshal(body, &p)
			if err != nil {
				err = rejectf(ErrForm, "%w", err)
			}
		}
		if err == nil {
			err = s.add(&p, count == 0)
		}
		if err != nil {
			return nil, fmt.Errorf("piece %d: %w", count+1, err)
		}
	}
	if n, err := in.Read(make([]byte, 1)); n != 0 || !errors.Is(err, io.EOF) {
		return nil, rejectf(ErrForm, "it has trailing data")
	}
	for _, j := range s.jobs {
		s.sortByCreation(j.Allocs)
	}
	return s, nil
}

// readFrame returns the next frame's body. At the trailer it verifies the frame count and returns nil.
func readFrame(in io.Reader, count uint64) ([]byte, error) {
	var head [8]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return nil, truncated(err)
	}
	size := binary.LittleEndian.Uint32(head[:])
	sum := binary.LittleEndian.Uint32(head[4:])
	isEnd := size == 0
	if isEnd {
		size = 8
	}
	if size > maxFrame {
		return nil, rejectf(ErrForm, "%d bytes; the limit is %d", size, maxFrame)
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(in, body); err != nil {
		return nil, truncated(err)
	}
	if crc32.Checksum(body, castagnoli) != sum {
		return nil, rejectf(ErrForm, "checksum mismatch")
	}
	if !isEnd {
		return body, nil
	}
	if n := binary.LittleEndian.Uint64(body); n != count {
		return nil, rejectf(ErrForm, "it has %d pieces, and %d were written", count, n)
	}
	return nil, nil
}

func truncated(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return rejectf(ErrForm, "it is truncated")
	}
	return err
}

// add adds one frame to a state that is being restored. It validates the invariants that the rest of the package relies
// on, because checksums detect only corruption, not a faulty writer.
func (s *state) add(p *frame, first bool) error {
	if first != (p.Head != nil) {
		return rejectf(ErrForm, "the head is missing, or not the first piece")
	}
	switch {
	case p.Head != nil:
		if p.Head.Level > Level {
			return rejectf(ErrNewer, "level %d, and this release supports up to %d: upgrade this server", p.Head.Level, Level)
		}
		s.applied, s.index = p.Head.Applied, p.Head.Index
		return nil
	case p.Node != nil:
		return s.addNode(p.Node)
	case p.Artifact != nil:
		if err := checkHash(p.Artifact.Hash); err != nil || s.artifacts[p.Artifact.Hash] != nil || len(s.artifacts) >= MaxArtifacts {
			return rejectf(ErrForm, "program %.100q", p.Artifact.Hash)
		}
		s.artifacts[p.Artifact.Hash] = p.Artifact
		return nil
	case p.Job != nil:
		return s.addJob(p.Job)
	case p.Alloc != nil:
		return s.addAlloc(p.Alloc)
	case p.Schedule != nil:
		return s.addSchedule(p.Schedule)
	case p.Streams != nil || p.Fragment != nil:
		return s.addStreams(p)
	case p.Spread || p.Shard != nil || p.ShardFragment != nil:
		return s.addShards(p)
	case p.Storage != nil:
		s.storage = *p.Storage
		return nil
	case len(p.Events) > MaxEvents:
		return rejectf(ErrForm, "%d events", len(p.Events))
	case len(p.Events) > 0:
		s.events = p.Events
		return nil
	}
	return rejectf(ErrNewer, "it contains nothing that this release can read: upgrade this server")
}

func (s *state) addNode(n *Node) error {
	err := checkName("a node", string(n.Info.ID))
	if err != nil || s.nodes[n.Info.ID] != nil || len(s.nodes) >= MaxNodes {
		return rejectf(ErrForm, "node %.100q", n.Info.ID)
	}
	s.nodes[n.Info.ID] = n
	return nil
}

func (s *state) addJob(j *Job) error {
	err := checkName("a job", j.Name)
	if err != nil || s.jobs[j.Name] != nil || len(s.jobs) >= 2*(MaxJobs+MaxEnded) ||
		len(j.Versions) == 0 || len(j.Versions) > MaxVersions || j.Spec().Name != j.Name ||
		len(j.Savepoints) > MaxSavepoints || len(j.Events) > MaxJobEvents {
		return rejectf(ErrForm, "job %.100q", j.Name)
	}
	for i := range j.Versions {
		size, err := specSize(&j.Versions[i].Spec)
		if err != nil {
			return rejectf(ErrForm, "job %s: %w", j.Name, err)
		}
		j.bytes += size
	}
	s.specs += j.bytes
	s.jobs[j.Name] = j
	return nil
}

func (s *state) addAlloc(a *Alloc) error {
	id := a.Alloc.ID
	j, n := s.jobs[a.Alloc.Job], s.nodes[a.Alloc.Node]
	if checkName("an allocation", string(id)) != nil || s.allocs[id] != nil || a.Status.Alloc != id || j == nil ||
		a.Live() && (n == nil || s.live >= MaxAllocs) {
		return rejectf(ErrForm, "allocation %.100q of job %.100q on node %.100q", id, a.Alloc.Job, a.Alloc.Node)
	}
	a.Status.Job = nil
	s.allocs[id] = a
	j.Allocs = append(j.Allocs, id)
	if a.Live() {
		s.live++
		at, _ := slices.BinarySearch(n.Allocs, id)
		n.Allocs = slices.Insert(n.Allocs, at, id)
	}
	return nil
}

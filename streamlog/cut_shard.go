package streamlog

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"time"
)

// The root's orders and requests for one backup, in the sequence in which it sends them. Each may arrive late or twice.
const (
	prepareCutMethod Method[cutRequest, cutReply] = "cut-prepare"
	cutMethod        Method[cutRequest, cutReply] = "cut"
	resumeMethod     Method[cutRequest, cutReply] = "cut-resume"
	listCutMethod    Method[cutRequest, cutReply] = "cut-list"
	peekCutMethod    Method[cutRequest, cutReply] = "cut-peek"
	copyCutMethod    Method[cutRequest, cutReply] = "cut-copy"
	renewCutMethod   Method[cutRequest, cutReply] = "cut-renew"
	closeCutMethod   Method[cutRequest, cutReply] = "cut-close"
)

const (
	// maxCutHold is the time after which a shard resumes by itself, which abandons the backup.
	maxCutHold = time.Second
	// cutLease is how long a shard keeps its files for a silent root.
	cutLease    = time.Minute
	maxOpenCuts = 64
	// A reply has at most cutPage files, or cutChunk bytes.
	cutPage  = 4096
	cutChunk = 1 << 20
)

type cutRequest struct {
	ID string `msgpack:"id"`
	// File is a position in the list of the files.
	File     int   `msgpack:"file,omitempty"`
	Position int64 `msgpack:"position,omitempty"`
	Size     int   `msgpack:"size,omitempty"`
}

type cutReply struct {
	Version string       `msgpack:"version,omitempty"`
	Files   []listedFile `msgpack:"files,omitempty"`
	Data    []byte       `msgpack:"data,omitempty"`
}

type listedFile struct {
	Name   string `msgpack:"name"`
	Stable int64  `msgpack:"stable"`
	Size   int64  `msgpack:"size"`
}

// cutShell has the backups in which a shard takes part. It is not stored, so a new owner abandons them.
type cutShell struct {
	sessions map[string]*cutSession
	// hold is set from a cut until its resume, when it finishes.
	hold *Commit
}

// cutSession is a shard's part of one backup.
type cutSession struct {
	log   *Log
	ctx   context.Context
	end   context.CancelFunc
	lease *time.Timer
	// turn has an element while a request runs, and guards the other fields.
	turn chan struct{}

	cut  *Cut
	hold *Commit
	// resumed means that the hold has lasted until the root ended it.
	resumed bool
	files   []*CutFile
	copying *chunkedFile
}

func (l *Log) startCuts() {
	l.mu.cut.sessions = map[string]*cutSession{}
	prepareCutMethod.Handle(l, l.prepareCut)
	for method, step := range map[Method[cutRequest, cutReply]]func(*cutSession, cutRequest) (cutReply, error){
		cutMethod: (*cutSession).take, resumeMethod: (*cutSession).resume, listCutMethod: (*cutSession).list,
		peekCutMethod: (*cutSession).peek, copyCutMethod: (*cutSession).copyChunk,
	} {
		method.Handle(l, func(ctx context.Context, q cutRequest) (cutReply, error) { return l.stepCut(ctx, q, step) })
	}
	renewCutMethod.Handle(l, func(_ context.Context, q cutRequest) (cutReply, error) {
		_, err := l.renewCut(q.ID)
		return cutReply{}, err
	})
	closeCutMethod.Handle(l, func(_ context.Context, q cutRequest) (cutReply, error) {
		s, err := l.renewCut(q.ID)
		if err == nil {
			s.end()
		}
		return cutReply{}, nil
	})
}

// awaitResumeLocked keeps the writer from applying an entry, so that nothing is acknowledged or becomes readable. It may
// release the lock, for at most maxCutHold for each backup.
func (l *Log) awaitResumeLocked(ctx context.Context) {
	for l.mu.cut.hold != nil {
		_ = l.awaitLocked(context.WithoutCancel(ctx), l.mu.cut.hold) // Close ends the hold.
	}
}

// endHold reports whether the hold was still in force.
func (l *Log) endHold(hold *Commit) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if hold == nil || l.mu.cut.hold != hold {
		return false
	}
	l.mu.cut.hold = nil
	hold.finish(nil)
	return true
}

func (l *Log) prepareCut(_ context.Context, q cutRequest) (cutReply, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	sessions := l.mu.cut.sessions
	if sessions[q.ID] != nil {
		return cutReply{}, nil
	} else if len(sessions) >= maxOpenCuts {
		return cutReply{}, fmt.Errorf("it takes part in %d other backups", len(sessions))
	}
	s := &cutSession{log: l, turn: make(chan struct{}, 1)}
	s.ctx, s.end = context.WithCancel(l.ctx)
	s.lease = time.AfterFunc(cutLease, s.end)
	sessions[q.ID] = s
	context.AfterFunc(s.ctx, func() {
		l.inspect(func(*state) { delete(sessions, q.ID) })
		s.close()
	})
	return cutReply{}, nil
}

var errNoCut = errors.New("its owner has changed, or has lost contact with the root")

func (l *Log) renewCut(id string) (*cutSession, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.mu.cut.sessions[id]
	if s == nil {
		return nil, errNoCut
	}
	s.lease.Reset(cutLease)
	return s, nil
}

func (l *Log) stepCut(ctx context.Context, q cutRequest, step func(*cutSession, cutRequest) (cutReply, error)) (cutReply, error) {
	s, err := l.renewCut(q.ID)
	if err != nil {
		return cutReply{}, err
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
		return step(s, q)
	case <-s.ctx.Done():
		return cutReply{}, errNoCut
	case <-ctx.Done():
		return cutReply{}, ctx.Err()
	}
}

// close keeps the turn for ever.
func (s *cutSession) close() {
	s.lease.Stop()
	s.turn <- struct{}{}
	s.log.endHold(s.hold)
	if s.copying != nil {
		s.copying.stop()
	}
	if s.cut != nil {
		s.cut.Close()
	}
}

// take pins the files and begins the hold, in one critical section.
func (s *cutSession) take(cutRequest) (cutReply, error) {
	l := s.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.cut != nil {
		return cutReply{}, nil
	} else if l.mu.cut.hold != nil {
		return cutReply{}, errors.New("another backup is being cut")
	}
	s.cut = l.cutLocked()
	s.hold = &Commit{done: make(chan struct{})}
	l.mu.cut.hold = s.hold
	time.AfterFunc(maxCutHold, func() { l.endHold(s.hold) })
	return cutReply{}, nil
}

func (s *cutSession) resume(cutRequest) (cutReply, error) {
	s.resumed = s.resumed || s.log.endHold(s.hold)
	if !s.resumed {
		return cutReply{}, fmt.Errorf("it has resumed its writes after waiting %s for the others", maxCutHold)
	}
	return cutReply{}, nil
}

func (s *cutSession) list(q cutRequest) (out cutReply, err error) {
	if !s.resumed {
		return out, errNoCut
	}
	if s.files == nil {
		if err := s.log.Confirm(s.ctx); err != nil { // Its successor would not have been held.
			return out, err
		}
		s.files, err = s.cut.Files(s.ctx)
	}
	out.Version = s.cut.version
	for i := max(q.File, 0); i < len(s.files) && len(out.Files) < cutPage; i++ {
		out.Files = append(out.Files, listedFile{s.files[i].Name, s.files[i].Stable, s.files[i].Size})
	}
	return out, err
}

func (s *cutSession) file(q cutRequest) (*CutFile, error) {
	if q.File < 0 || q.File >= len(s.files) || q.Position < 0 || q.Size < 0 || q.Size > cutChunk {
		return nil, errors.New("the request is not for a part of the backup")
	}
	return s.files[q.File], nil
}

func (s *cutSession) peek(q cutRequest) (cutReply, error) {
	f, err := s.file(q)
	if err != nil {
		return cutReply{}, err
	} else if s.copying != nil { // They share a reader.
		return cutReply{}, errCutSequence
	}
	data := make([]byte, q.Size)
	return cutReply{Data: data}, f.ReadStable(s.ctx, data, q.Position)
}

var errCutSequence = errors.New("the files of a backup must be read in sequence")

// copyChunk returns the next bytes of a file, and none after the whole file has been verified.
func (s *cutSession) copyChunk(q cutRequest) (cutReply, error) {
	f, err := s.file(q)
	if err != nil {
		return cutReply{}, err
	}
	c := s.copying
	switch {
	case c == nil || q.File > c.index:
		if c != nil {
			c.stop()
		}
		c = &chunkedFile{index: q.File, position: q.Position}
		c.next, c.stop = iter.Pull2(f.chunks(s.ctx, q.Position))
		s.copying = c
	case q.File == c.index && q.Position == c.position:
		return cutReply{Data: c.chunk}, c.err
	case q.File != c.index || q.Position != c.position+int64(len(c.chunk)):
		return cutReply{}, errCutSequence
	}
	c.position = q.Position
	c.chunk, c.err, _ = c.next()
	return cutReply{Data: c.chunk}, c.err
}

// chunkedFile is a copy in progress. It keeps the latest chunk, for a repeated request.
type chunkedFile struct {
	index    int
	position int64
	chunk    []byte
	err      error
	next     func() ([]byte, error, bool)
	stop     func()
}

// chunks yields what [CutFile.Copy] writes, in new slices, and then its result.
func (f *CutFile) chunks(ctx context.Context, from int64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		to := &yieldingWriter{yield: yield}
		buffered := bufio.NewWriterSize(to, int(min(f.Size-from, cutChunk)))
		err := f.Copy(ctx, buffered, from)
		if err == nil {
			err = buffered.Flush()
		}
		if !to.stopped {
			yield(nil, err)
		}
	}
}

type yieldingWriter struct {
	yield   func([]byte, error) bool
	stopped bool
}

func (w *yieldingWriter) Write(p []byte) (int, error) {
	for chunk := range slices.Chunk(p, cutChunk) {
		w.stopped = w.stopped || !w.yield(slices.Clone(chunk), nil)
	}
	if w.stopped {
		return 0, io.ErrClosedPipe
	}
	return len(p), nil
}

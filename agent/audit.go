package agent

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/web"
)

// auditLog is a server's audit log. Changes, data access and rejected requests are kept in separate files, so that a
// caller who may only read, or nothing at all, cannot displace the entries about changes.
type auditLog struct {
	slog.Handler
	done, access, refused *rotatingFile
}

// openAudit opens the audit log in dir. Its files total at most limit bytes.
func openAudit(dir string, limit int64, server string) (_ *auditLog, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("the audit log: %w", err)
	}
	l := &auditLog{}
	if l.done, err = openRotating(filepath.Join(dir, "done.log"), limit/2); err != nil {
		return nil, fmt.Errorf("the audit log: %w", err)
	}
	if l.refused, err = openRotating(filepath.Join(dir, "refused.log"), limit/4); err != nil {
		return nil, errors.Join(fmt.Errorf("the audit log: %w", err), l.done.Close())
	}
	if l.access, err = openRotating(filepath.Join(dir, "access.log"), limit/4); err != nil {
		return nil, errors.Join(fmt.Errorf("the audit log: %w", err), l.done.Close(), l.refused.Close())
	}
	with := []slog.Attr{slog.String("server", server)}
	into := func(r *rotatingFile) slog.Handler { return slog.NewJSONHandler(r, nil).WithAttrs(with) }
	l.Handler = &splitHandler{into(l.done), into(l.access), into(l.refused)}
	return l, nil
}

func (l *auditLog) Close() error {
	return errors.Join(l.done.Close(), l.access.Close(), l.refused.Close())
}

// splitHandler routes each entry to the file of its category.
type splitHandler struct{ done, access, refused slog.Handler }

func (s *splitHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return s.done.Enabled(ctx, level)
}

func (s *splitHandler) Handle(ctx context.Context, r slog.Record) error {
	to := s.done
	r.Attrs(func(a slog.Attr) bool {
		switch code := api.ErrorCode(a.Value.String()); {
		case a.Key == web.AuditAccess:
			to = s.access
		case a.Key == "result" && (code == api.CodeUnauthenticated || code == api.CodeForbidden || code == api.CodeTooMany):
			to = s.refused
			return false
		}
		return true
	})
	return to.Handle(ctx, r)
}

func (s *splitHandler) WithAttrs(as []slog.Attr) slog.Handler {
	return &splitHandler{s.done.WithAttrs(as), s.access.WithAttrs(as), s.refused.WithAttrs(as)}
}

func (s *splitHandler) WithGroup(name string) slog.Handler {
	return &splitHandler{s.done.WithGroup(name), s.access.WithGroup(name), s.refused.WithGroup(name)}
}

// rotatingFile is a log of bounded size in two files. At half the limit, the current file replaces the older one.
type rotatingFile struct {
	path  string
	limit int64

	mu struct {
		sync.Mutex
		f    *os.File
		size int64
	}
}

func openRotating(path string, limit int64) (*rotatingFile, error) {
	r := &rotatingFile{path: path, limit: limit}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r, r.openLocked()
}

func (r *rotatingFile) older() string { return r.path + ".1" }

func (r *rotatingFile) openLocked() error {
	f, err := os.OpenFile(r.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	r.mu.f = f
	r.mu.size = size
	return nil
}

// Write writes one line.
func (r *rotatingFile) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.f != nil && r.mu.size > 0 && r.mu.size+int64(len(line)) > r.limit/2 {
		err := errors.Join(r.mu.f.Close(), os.Rename(r.path, r.older()))
		r.mu.f = nil
		if err != nil {
			return 0, err
		}
	}
	if r.mu.f == nil { // retry, because a full disk may have free space again
		if err := r.openLocked(); err != nil {
			return 0, err
		}
	}
	n, err := r.mu.f.Write(line)
	r.mu.size += int64(n)
	return n, err
}

func (r *rotatingFile) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.f == nil {
		return nil
	}
	err := r.mu.f.Close()
	r.mu.f = nil
	return err
}

// tail returns the last lines, oldest first.
func (r *rotatingFile) tail(lines int) (all [][]byte, err error) {
	r.mu.Lock()
	defer r.mu.Unlock() // prevents a rotation between the two reads
	for _, name := range []string{r.older(), r.path} {
		f, err := os.Open(name)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		s := bufio.NewScanner(io.LimitReader(f, r.limit))
		s.Buffer(nil, maxAuditLine)
		for s.Scan() {
			all = append(all, bytes.Clone(s.Bytes()))
			if len(all) >= 2*lines {
				all = slices.Delete(all, 0, len(all)-lines)
			}
		}
		if err := errors.Join(s.Err(), f.Close()); err != nil {
			return nil, err
		}
	}
	return all[max(0, len(all)-lines):], nil
}

// Read limits. Entries are short: they hold only names, addresses and messages.
const (
	maxAuditLine = 64 << 10
	maxAudit     = 1000
)

// read returns the latest entries as JSON lines.
func (l *auditLog) read(lines int) (io.ReadCloser, error) {
	var out bytes.Buffer
	for _, of := range []*rotatingFile{l.done, l.access, l.refused} {
		all, err := of.tail(min(lines, maxAudit))
		if err != nil {
			return nil, fmt.Errorf("the audit log: %w", err)
		}
		for _, line := range all {
			out.Write(line)
			out.WriteByte('\n')
		}
	}
	return io.NopCloser(&out), nil
}

// auditLine is an entry as slog writes it.
type auditLine struct {
	Time time.Time `json:"time"`
	api.AuditEntry
}

// parseAuditEntries parses JSON lines. It skips a line that a crash has truncated.
func parseAuditEntries(r io.Reader) (all []api.AuditEntry, err error) {
	s := bufio.NewScanner(r)
	s.Buffer(nil, maxAuditLine)
	for s.Scan() {
		var l auditLine
		if json.Unmarshal(s.Bytes(), &l) != nil || l.What == "" {
			continue
		}
		l.AuditEntry.Time = l.Time.UnixMicro()
		all = append(all, l.AuditEntry)
	}
	return all, s.Err()
}

// Audit merges the audit logs of all servers, because each server logs only the requests that it has received.
func (b *backend) Audit(ctx context.Context, limit int) (l api.AuditList, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	servers := slices.DeleteFunc(b.a.members(), func(m gossip.Member) bool { return m.Node.HTTP == "" || m.Status == gossip.Left })
	l.Items = []api.AuditEntry{}
	for _, a := range askEach(servers, func(m gossip.Member) ([]api.AuditEntry, error) {
		r, err := b.a.openNode(ctx, m.Node.ID, m.Node.RPC, &rpc.Read{Audit: limit})
		if err != nil {
			return nil, err
		}
		all, err := parseAuditEntries(r)
		return all, errors.Join(err, r.Close())
	}) {
		if a.err != nil {
			l.Missing = append(l.Missing, a.name)
			b.a.log.Debug("cannot read a server's audit log", "server", a.name, "err", a.err)
		}
		for _, e := range a.value {
			// Skip a forwarded request: the server that executed it has a more detailed entry.
			if e.ForwardedTo == "" || e.Result != "ok" && e.Result != string(api.CodeInternal) {
				l.Items = append(l.Items, e)
			}
		}
	}
	slices.Sort(l.Missing)
	slices.SortFunc(l.Items, func(x, y api.AuditEntry) int {
		return cmp.Or(cmp.Compare(x.Time, y.Time), strings.Compare(x.Server, y.Server), cmp.Compare(x.Request, y.Request))
	})
	l.Items = l.Items[max(0, len(l.Items)-limit):]
	return l, nil
}

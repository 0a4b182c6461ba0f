package web

import (
	"context"
	"io"
	"net/http"
	"strings"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/backups"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/web/token"
)

// Backups takes the backups of the whole cluster. It is called on the leader.
type Backups interface {
	Backup(ctx context.Context, r backups.Request, to io.Writer) error
	Status() backups.Status
	ResumeAfterRestore(ctx context.Context, job string) (api.Done, error)
}

// maxBackupRequest has room for a million files.
const maxBackupRequest = 256 << 20

var backupRoutes = []route{
	{method: "POST", path: "/v1/backup", id: "backupCluster", role: token.Admin, reads: true, limit: backupLimit,
		summary: "Download a backup of the whole cluster; if it fails midway, the trailer Weir-Error gives the reason",
		request: backups.Request{}, raw: "application/octet-stream", handle: withBackups(backupCluster)},
	{method: "GET", path: "/v1/backup-status", id: "getBackupStatus", role: token.Read, summary: "Get the state of the scheduled backups",
		response: backups.Status{}, handle: withBackups(func(b Backups, _ *call) (any, error) { return b.Status(), nil })},
	{method: "POST", path: "/v1/jobs/{job}/resume-after-restore", id: "resumeAfterRestore", role: token.Admin,
		summary:  "Run a restored job again, although the targets of its sinks are ahead of the backup",
		response: api.Done{}, handle: withBackups(func(b Backups, c *call) (any, error) { return b.ResumeAfterRestore(c.ctx, c.about) })},
}

func withBackups(handle func(Backups, *call) (any, error)) func(*Server, *call) (any, error) {
	return func(s *Server, c *call) (any, error) {
		if s.opts.Backups == nil {
			return nil, api.Errorf(api.CodeNotFound, "this server takes no backups")
		}
		return handle(s.opts.Backups, c)
	}
}

func backupCluster(b Backups, c *call) (any, error) {
	return nil, c.sendArchive("backup.tar", func(to io.Writer) error {
		var r backups.Request
		if err := c.decode(http.MaxBytesReader(c.w, c.r.Body, maxBackupRequest), &r); err != nil {
			return err
		}
		if len(r.ExcludeJobs) > 0 {
			c.detail = "without " + strings.Join(r.ExcludeJobs, ", ")
		}
		return b.Backup(c.ctx, r, to)
	})
}

// sendArchive returns an error that precedes the first byte, and sends a later one as a trailer.
func (c *call) sendArchive(name string, write func(io.Writer) error) error {
	if !c.server.backups.take() {
		return api.Errorf(api.CodeConflict, "%d backups are already running", maxBackups).WithHint("wait for one to end")
	}
	defer c.server.backups.free()
	w := &archiveWriter{response: c.w, name: name}
	err := write(w)
	if err == nil || !w.begun {
		return err
	}
	c.result, _ = c.server.errorOf(c, err)
	c.w.Header().Set(streams.BackupErrorTrailer, api.Shorten(c.result.Error(), maxError))
	return nil
}

// archiveWriter flushes each write, so that no write deadline is running while a backup waits for a bucket.
type archiveWriter struct {
	response http.ResponseWriter
	name     string
	begun    bool
}

func (w *archiveWriter) Write(p []byte) (int, error) {
	if !w.begun {
		w.begun = true
		h := w.response.Header()
		h.Set("Content-Type", "application/octet-stream")
		h.Set("Content-Disposition", `attachment; filename="`+w.name+`"`)
		h.Set("Trailer", streams.BackupErrorTrailer)
	}
	n, err := w.response.Write(p)
	if err != nil {
		return n, err
	}
	return n, http.NewResponseController(w.response).Flush()
}

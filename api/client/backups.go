package client

import (
	"context"
	"io"
	"net/http"
	"net/url"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/backups"
)

// Backup passes a backup of the whole cluster, which is a tar archive, to read.
func (c *Client) Backup(ctx context.Context, of backups.Request, read func(io.Reader) error) error {
	r := request{method: http.MethodPost, path: "/v1/backup", repeatable: true}
	if err := r.setJSON(of); err != nil {
		return err
	}
	return c.readArchive(ctx, r, read)
}

// BackupStatus describes the scheduled backups.
func (c *Client) BackupStatus(ctx context.Context) (s backups.Status, err error) {
	return s, c.call(ctx, request{method: http.MethodGet, path: "/v1/backup-status"}, nil, &s)
}

// ResumeAfterRestore runs a restored job again, although the targets of its sinks are ahead of the backup.
func (c *Client) ResumeAfterRestore(ctx context.Context, job string) (done api.Done, err error) {
	return done, c.call(ctx, request{method: http.MethodPost, path: "/v1/jobs/" + url.PathEscape(job) + "/resume-after-restore"}, nil, &done)
}

package agent

import (
	"errors"
	"path/filepath"
	"strings"

	"github.com/weirflow/weir/checkpoint/store/object"
)

// checkExportLocation applies the limits of SQL to the Iceberg table of a stream, which the agent itself writes.
func (a *Agent) checkExportLocation(location string) error {
	path := strings.TrimPrefix(location, "file://")
	if !object.IsURL(path) && !filepath.IsAbs(path) {
		return errors.New("it must be an absolute path or the URL of a bucket")
	}
	credentials, err := a.credentials()
	if err != nil {
		return err
	}
	return a.sqlPolicy(credentials).CheckAny(location)
}

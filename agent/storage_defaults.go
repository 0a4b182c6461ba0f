package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/internal/engine/weirstore"
)

// clusterStorageFile, in the data directory, records that the databases are at weir://.
const clusterStorageFile = "database.in-cluster"

// UseClusterStorage records in a server's data directory that an unset database.storage means weir://.
func UseClusterStorage(dataDir string) error {
	_, err := createOnce(dataDir, clusterStorageFile, weirstore.Databases+"\n", 0o600)
	return err
}

// databaseLocation returns database.storage or its default. The default is weir:// only for a server that has never had
// databases elsewhere, so it must be called before the SQL server's directory is created.
func (a *Agent) databaseLocation() (string, error) {
	c := &a.o.Config
	own := a.dir(databaseStorageDir)
	exists := func(path string) bool {
		_, err := os.Stat(path)
		return !errors.Is(err, fs.ErrNotExist)
	}
	switch files, _ := os.ReadDir(own); {
	case weirstore.Is(c.Database.Storage):
	case c.Database.Storage != "":
		return c.Database.Storage, os.RemoveAll(a.dir(clusterStorageFile))
	case len(files) > 1: // more than storageIDFile
		return own, nil
	case exists(a.dir(clusterStorageFile)):
	case c.Streams.Storage != config.StorageReplicated:
		return own, nil
	case exists(filepath.Dir(own)):
		return "", fmt.Errorf("database.storage is not set, but this server has used another location than %s, so it would start without its "+
			"databases; set the key to their location, or to %[1]s if they have been moved there", weirstore.Root)
	}
	if a.streams == nil {
		return "", fmt.Errorf("database.storage: %w", errNoStreamStorage)
	}
	return weirstore.Databases, UseClusterStorage(c.DataDir)
}

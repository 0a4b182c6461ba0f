package warehouse

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

func TestReadsContinueWithoutStorage(t *testing.T) {
	storage := filepath.Join(t.TempDir(), "storage")
	c := start(t, localcluster.Options{Servers: 3, Configure: func(node int, config map[string]any) {
		keepLeader(node, config)
		config["database"].(map[string]any)["storage"] = storage
	}})
	leader, standby, _ := c.awaitStandbys()
	writer := c.connect(leader, token.Submit)
	c.exec(writer, "CREATE TABLE t (n integer); INSERT INTO t VALUES (1)")
	reader := c.connectReadOnly(standby)
	c.wantValue(reader, 1, "TABLE t")

	c.must(os.Rename(storage, storage+".away"))
	c.must(os.Symlink(storage, storage)) // Every request fails with ELOOP, even for root.
	for range 3 {
		<-time.After(250 * time.Millisecond) // The primary's lease ends.
		c.wantValue(writer, 1, "TABLE t")
		c.wantValue(reader, 1, "TABLE t")
	}
	c.must(os.Remove(storage))
	c.must(os.Rename(storage+".away", storage))
	c.exec(writer, "UPDATE t SET n = 2")
	c.wantValue(reader, 2, "TABLE t")
}

//go:build integration

package warehouse

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// TestTakeoverFromBucket kills the leader of a cluster whose databases are in S3, after a base snapshot has become due.
func TestTakeoverFromBucket(t *testing.T) {
	s3, bucket := storetest.Servers(t)[0], fmt.Sprintf("database-%x", rand.Uint32())
	if err := s3.Bucket(t.Context(), bucket); err != nil {
		t.Fatal(err)
	}
	c := start(t, localcluster.Options{Servers: 3, Workers: 1, Configure: func(_ int, config map[string]any) {
		if database, ok := config["database"].(map[string]any); ok {
			database["storage"] = s3.Location(bucket, "weir")
		}
	}})
	worker := c.Workers()[0]
	w, conn := c.write(worker), c.connect(worker, token.Submit)
	c.exec(conn, "CREATE TABLE filler (n int)")
	for range 1000 {
		c.exec(conn, "INSERT INTO filler VALUES (1)")
	}
	w.awaitMore()
	c.must(c.leader().Kill())
	w.awaitMore()
	w.check()
}

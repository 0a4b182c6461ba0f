package warehouse

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sys/unix"

	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// TestUnwritablePrimary limits only the SQL server's files, so that the agent's own checks of the disk find nothing.
func TestUnwritablePrimary(t *testing.T) {
	c := start(t, localcluster.Options{Servers: 3, Streams: map[string]any{"storage": "replicated"},
		Configure: func(_ int, c map[string]any) { c["database"].(map[string]any)["storage"] = "weir://" }})
	leader, first, _ := c.awaitStandbys()
	c.exec(c.connect(first, token.Submit), "CREATE TABLE filler (n bigint, padding text)")
	w := c.write(first)
	c.eventually(func() error {
		if c.leader() != leader && strings.Contains(leader.Tail(1000), "the SQL server cannot write its working files") {
			return nil
		}
		ctx, cancel := context.WithTimeout(c.ctx, 2*time.Second)
		defer cancel()
		limitErr := unix.Prlimit(c.child(leader), unix.RLIMIT_FSIZE, &unix.Rlimit{}, nil)
		conn, err := pgx.Connect(ctx, first.DatabaseURL(token.Submit))
		if err == nil {
			defer conn.Close(ctx)
			_, err = conn.Exec(ctx, "INSERT INTO filler SELECT n, repeat('x', 1000) FROM generate_series(1, 4000) AS numbers (n)")
		}
		return errors.Join(errors.New("the leader has not resigned"), limitErr, err)
	})
	w.awaitMore()
	w.check()
}

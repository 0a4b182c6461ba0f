package localcluster

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"

	"github.com/weirflow/weir/web/token"
)

// AwaitRedundancy waits until the cluster tolerates the loss of any server: all of them vote, no replica is missing,
// and their standbys follow the databases.
func (c *Cluster) AwaitRedundancy(ctx context.Context) error {
	if err := c.Ready(ctx); err != nil {
		return err
	}
	return c.until(ctx, func(ctx context.Context) error {
		h, err := c.Client(token.Read).ClusterHealth(ctx)
		if err != nil {
			return err
		}
		if h.Tolerance < 1 || h.HealthyVoters < c.servers {
			return fmt.Errorf("the cluster lacks redundancy: %+v", h)
		}
		if c.o.Database == nil {
			return nil
		}
		leader, err := c.Leader(ctx)
		if err != nil {
			return err
		}
		for _, n := range c.Servers() {
			if n != leader && !n.standbyReady(ctx) {
				return fmt.Errorf("the standby of %s is not ready", n.Name)
			}
		}
		return nil
	})
}

var standbyReadySample = regexp.MustCompile(`(?m)^weir_database_standby_ready\S* 1$`)

func (n *Node) standbyReady(ctx context.Context) bool {
	response := httptest.NewRecorder()
	n.Client(token.Read).Proxy().ServeHTTP(response, httptest.NewRequestWithContext(ctx, http.MethodGet, n.HTTP+"/metrics", nil))
	return standbyReadySample.Match(response.Body.Bytes())
}

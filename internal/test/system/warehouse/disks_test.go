package warehouse

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/internal/test/program"
	"github.com/weirflow/weir/web/token"
)

// TestEachServerLosesItsDisk replaces the disks of all three servers, one after another, under the warehouse example and
// a job with state. The first to lose its disk is a follower, and the others are leaders.
func TestEachServerLosesItsDisk(t *testing.T) {
	o := selfContained(t, 3)
	o.Configure = func(_ int, c map[string]any) { c["sql"] = map[string]any{"locations": []string{"*"}} }
	c := start(t, o)
	c.awaitRedundancy()
	var output bytes.Buffer
	example := exec.CommandContext(c.ctx, program.Path(t, "examples/warehouse"), "--cluster", c.Dir(), "--rate", "200")
	example.Stdout = &output
	example.Stderr = &output
	c.must(example.Start())
	w := c.startWorkload()
	var orders int64
	awaitProgress := func() {
		t.Helper()
		w.awaitProgress(c.Nodes())
		w.awaitJob()
		want := orders + 100
		c.eventually(func() error {
			got, err := c.integers(c.leader(), token.Data, "SELECT coalesce(sum(orders), 0)::bigint FROM category_sales")
			if err != nil {
				return err
			}
			orders = got[0]
			if orders < want {
				return fmt.Errorf("the view has %d orders, want %d", orders, want)
			}
			return nil
		})
	}
	awaitProgress()
	first := c.leader().Index() + 2
	for i := range 3 {
		n := c.Servers()[(first+i)%3]
		if i > 0 {
			c.moveLeader(n)
		}
		w.logf("%s loses its disk", n.Name)
		c.loseDisk(n)
		w.awaitProgress(c.except(n))
		c.must(n.Start(c.ctx))
		c.awaitRedundancy()
		awaitProgress()
	}
	c.must(example.Process.Signal(os.Interrupt))
	w.finish()
	c.must(checkLinearizable(w.accesses))
	err := example.Wait()
	checkTotals(t, output.String(), err)
	if _, err := os.Stat(filepath.Join(c.Dir(), "database")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the servers share a directory: %v", err)
	}
}

// selfContained returns the options of a cluster that stores everything on the disks of its agents.
func selfContained(t *testing.T, servers int) localcluster.Options {
	o := localcluster.Options{Servers: servers, ServerSlots: 2, Secure: true, Streams: map[string]any{"min_free": "16MiB"}}
	if servers > 1 {
		o.Streams["storage"] = "replicated"
	}
	o.Prepare = func(c *localcluster.Cluster) error { return c.StoreStreamCredentials(t.Context()) }
	return o
}

func (c *cluster) awaitRedundancy() {
	c.t.Helper()
	c.must(c.AwaitRedundancy(c.ctx))
}

func (c *cluster) except(nodes ...*localcluster.Node) []*localcluster.Node {
	return slices.DeleteFunc(c.Nodes(), func(n *localcluster.Node) bool { return slices.Contains(nodes, n) })
}

func (c *cluster) loseDisk(n *localcluster.Node) {
	c.t.Helper()
	children := n.Children()
	c.must(n.Crash())
	for _, pid := range children {
		c.awaitExit(pid)
	}
	c.eventually(func() error { return os.RemoveAll(n.Data()) })
}

// moveLeader repeats the command if necessary, because a transfer can time out on a busy machine.
func (c *cluster) moveLeader(to *localcluster.Node) {
	c.t.Helper()
	c.eventually(func() error {
		if c.leader() == to {
			return nil
		}
		_, err := c.Run(c.ctx, "node", "lead", to.Name)
		if err != nil {
			c.t.Log(err)
		}
		return err
	})
}

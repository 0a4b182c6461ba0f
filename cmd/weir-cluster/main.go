// Command weir-cluster starts a cluster of three servers and two workers on loopback, with TLS, tokens
// and encrypted gossip, in a directory that is gone at the end, and says what to try. It is
// make cluster.
//
// It runs until it is interrupted, or is asked to end; then it kills all that it has started.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// startWithin is how long a host that is slow may take.
const startWithin = 2 * time.Minute

func main() {
	weir := flag.String("weir", "bin/weir", "`PATH` of the weir command")
	servers := flag.Int("servers", 3, "number `N` of servers: 1, 3 or 5")
	workers := flag.Int("workers", 2, "number `N` of worker agents, which run jobs")
	slots := flag.Int("slots", 4, "number `N` of slots per worker")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := run(ctx, os.Stdout, localcluster.Options{Binary: *weir, Servers: *servers, Workers: *workers, Slots: *slots, Secure: true}); err != nil {
		fmt.Fprintln(os.Stderr, "weir-cluster:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, w io.Writer, o localcluster.Options) (err error) {
	if o.Dir, err = os.MkdirTemp("", "weir-cluster-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(o.Dir)) }()
	o.Log = w
	o.Streams = map[string]any{}
	o.Database = map[string]any{}
	if o.Servers+o.Workers >= 3 {
		o.Streams["storage"] = "replicated"
	}
	// The cluster is for trying Weir out on this host, with whatever files are at hand.
	o.Configure = func(_ int, c map[string]any) { c["sql"] = map[string]any{"locations": []string{"*"}} }
	starting, cancel := context.WithTimeout(ctx, startWithin)
	defer cancel()
	began := time.Now()
	c, err := localcluster.Start(starting, o)
	if err != nil {
		if ctx.Err() != nil {
			return nil // it was not wanted any more
		}
		return err
	}
	defer func() {
		err = errors.Join(err, c.Close())
		fmt.Fprintln(w, "all processes have exited")
	}()
	if err := c.StoreStreamCredentials(ctx); err != nil {
		return err
	}
	if err := say(ctx, w, c, time.Since(began)); err != nil {
		return err
	}
	var watching sync.WaitGroup
	for _, n := range c.Nodes() {
		watching.Go(func() { watch(ctx, w, n) })
	}
	watching.Wait()
	fmt.Fprintln(w)
	return nil
}

// downFor is for how long who was killed stays away.
const downFor = 15 * time.Second

// watch starts a node again some time after it was killed.
func watch(ctx context.Context, w io.Writer, n *localcluster.Node) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.Ended():
			fmt.Fprintf(w, "%s has exited and will be restarted in %s\n", n.Name, downFor)
		}
		if retry.Sleep(ctx, downFor) != nil {
			return
		}
		if err := n.Start(ctx); err != nil {
			fmt.Fprintln(w, "weir-cluster:", err)
			return
		}
	}
}

// say prints what to try. What is typed works in any directory of the repository's.
func say(ctx context.Context, w io.Writer, c *localcluster.Cluster, took time.Duration) error {
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	follower := c.Servers()[(leader.Index()+1)%len(c.Servers())]
	victim := leader
	if workers := c.Workers(); len(workers) > 0 {
		victim = workers[0]
	}
	fmt.Fprintf(w, `
A cluster of %d agents is ready after %.1f s, and requires TLS and tokens. %s is the leader. In another terminal, in this directory:

  export WEIR_CONFIG=%s
  %[5]s members
  %[5]s submit ./examples/clickstream --parallelism 4 -- --input $PWD/examples/clickstream/testdata/clicks --watch --output %[6]s/clicks
  %[5]s job status clickstream
  %[5]s job top clickstream
  %[5]s job events clickstream
  kill -9 %[7]d     # %[8]s, which is restarted 15 s later; check the job's events again
  kill -9 %[9]d     # %[10]s, the leader: the job is not affected
  %[5]s job rescale clickstream 2
  %[5]s job save clickstream
  %[5]s job stop clickstream
  %[5]s audit log
  %[5]s submit ./examples/clickstream --context read     # is rejected

It also stores streams. Kafka clients connect to %[11]s, and submitted SQL jobs use credentials = '${STREAMS}':

  %[5]s stream create clicks
  echo '{"page": "/home"}' | %[5]s stream produce clicks
  %[5]s sql -e "CREATE TABLE clicks (page text) WITH (connector = 'stream', 'scan.bounded.mode' = 'latest-offset'); SELECT * FROM clicks"
  %[5]s stream status

PostgreSQL clients connect to any agent, with a token as the password. Kill the leader while the warehouse runs:

  make warehouse CLUSTER=%[6]s
  %[5]s views
  %[5]s sql --database weir -e "SELECT * FROM category_sales"
  PGPASSWORD=$(cat %[12]s) psql 'postgres://weir@%[13]s/weir?sslmode=verify-full&sslrootcert=%[14]s'

The agents share no storage: checkpoints and databases are replicated with the streams. One of three servers may lose its disk:

  %[5]s node status
  %[5]s node lead
  %[5]s backup create %[6]s/backup.tar
  kill -9 %[15]d; rm -r %[16]s     # %[17]s, which is restarted with an empty disk

The cluster's files are in %[6]s until you press Ctrl-C.
`, len(c.Nodes()), took.Seconds(), leader.Name, c.Contexts(), "bin/weir", c.Dir(), victim.PID(), victim.Name, leader.PID(), leader.Name, leader.Kafka,
		c.TokenFile(token.Submit), victim.Postgres, c.Files("ca").CA, follower.PID(), follower.Data(), follower.Name)
	return nil
}

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/internal/node/sqljob/remote"
	"github.com/weirflow/weir/internal/node/sqljob/sqlserver"
	"github.com/weirflow/weir/sql/session"
)

// embed opens the embedded database, and connects d to it.
func (s *sqlCommand) embed(ctx context.Context, d *databaseSession) (err error) {
	c := s.remote.cluster
	d.embedded, err = sqlserver.OpenEmbedded(ctx, s.dataDir, database.Options{
		Drivers: sqlDrivers(c.streamConnection), Memory: cmp.Or(s.options.Memory, int64(config.Default().Database.Memory)), Secret: os.LookupEnv,
		ClusterStreams: c.listStreams, ClusterJobs: c.listJobs, Log: slog.New(session.WarningHandler(d.options.Notice)),
	})
	if err != nil {
		return err
	}
	d.options.Dial = d.embedded.Dial
	d.options.Database = database.DefaultName
	d.Session, err = remote.Connect(ctx, d.options)
	if err == nil {
		_, err = d.Rows(ctx, fmt.Sprint("SET parallelism = ", s.options.Parallelism))
	}
	if err != nil {
		return errors.Join(err, d.embedded.Close())
	}
	if s.dataDir != "" {
		warnIfStartedElsewhere(d.messages, s.dataDir)
	}
	slow := time.AfterFunc(3*time.Second, func() { d.options.Notice("waiting for the sources to read their new input") })
	notices := d.embedded.AwaitSources(ctx)
	slow.Stop()
	for _, text := range notices {
		d.options.Notice(text)
	}
	return nil
}

func (c *cluster) listStreams(ctx context.Context) (all []database.ClusterStream, _ error) {
	cl, err := c.connect()
	if err != nil {
		return nil, err
	}
	defer cl.CloseIdle()
	listed, err := client.All(func(p client.Page) ([]streams.Info, string, error) {
		page, err := cl.Streams(ctx, p)
		return page.Items, page.Next, err
	})
	for _, s := range listed {
		all = append(all, database.ClusterStream{Name: s.Name, Partitions: s.Partitions})
	}
	return all, explained(err)
}

func (c *cluster) listJobs(ctx context.Context) (all []database.ClusterJob, _ error) {
	cl, err := c.connect()
	if err != nil {
		return nil, err
	}
	defer cl.CloseIdle()
	listed, err := client.All(func(p client.Page) ([]api.JobInfo, string, error) {
		page, err := cl.Jobs(ctx, p, client.Wait{})
		return page.Items, page.Next, err
	})
	for _, j := range listed {
		all = append(all, database.ClusterJob{Name: j.Spec.Name, State: string(j.Status), Detail: j.Reason})
	}
	return all, explained(err)
}

// moveToDatabase runs a script in a temporary database that has the session's tables and views. The shell stays there, unless
// the script fails or only shows something, so that a typing error does not change the meaning of later statements.
func (p *sqlPrompt) moveToDatabase(ctx context.Context, script string, output func() session.Output) error {
	d, err := p.openDatabase(ctx)
	if err != nil {
		return err
	}
	err = p.session.Dump(func(statement string) error {
		_, err := d.Rows(ctx, statement)
		return err
	})
	if err != nil { // Its position is not in the user's text, so it is not wrapped.
		return errors.Join(fmt.Errorf("the statement needs a database, but this session cannot be copied to one: %s; "+
			"correct that, or start again with weir sql --temporary", err.Error()), d.end())
	}
	changed := false
	err = d.Run(ctx, script, output, func(tag string) {
		changed = true
		fmt.Fprintln(d.messages, tag)
	})
	if !changed {
		return errors.Join(err, d.end())
	}
	p.database = d
	p.names.database = d
	p.session = nil
	p.names.session = nil
	fmt.Fprintln(p.out, "The session continues in a temporary database, with its tables and views. Queries of streams now end, and SUBSCRIBE follows changes.")
	return err
}

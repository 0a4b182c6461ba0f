package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/console"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/connector/kafka"
	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/connector/opensearch"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/connector/redis"
	"github.com/weirflow/weir/obs/display"
	"github.com/weirflow/weir/sql/session"
)

// sqlDrivers are the connectors that tables of SQL may have besides files.
func sqlDrivers() []connector.Driver {
	return []connector.Driver{kafka.Driver(), kafka.UpsertDriver(), iceberg.Driver(), delta.Driver(), postgres.Driver(), postgres.ChangeDriver(),
		mysql.Driver(), mysql.ChangeDriver(), redis.Driver(), opensearch.Driver(), datagen.Driver(), console.Driver(), blackhole.Driver()}
}

// submitSQL hands a text in as a job of a cluster, whose agents have the program: it is weir.
func submitSQL(c *cluster, cmd *cobra.Command, o session.Options, text string) error {
	job, notes, err := (&session.Session{Options: o}).Job(cmd.Context(), text)
	if err != nil {
		return err
	}
	for _, what := range notes {
		fmt.Fprintln(cmd.ErrOrStderr(), "weir: "+what)
	}
	return c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, _ []string) error {
		done, err := cl.Submit(ctx, job, false)
		if err != nil {
			return err
		}
		fmt.Fprintln(cmd.OutOrStdout(), done.Job)
		for _, what := range done.Notes {
			fmt.Fprintf(cmd.ErrOrStderr(), "version %d: %s\n", done.Version, display.Line(what))
		}
		return waitUntilRuns(ctx, cl, cmd.ErrOrStderr(), done.Job, done.Version)
	})(cmd, nil)
}

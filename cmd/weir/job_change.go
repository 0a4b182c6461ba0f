package main

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
)

// newJobActCmd is a command that only names the job.
func newJobActCmd(use, shortText, long string, do func(*client.Client, context.Context, string) (api.Done, error)) *cobra.Command {
	cmd := &cobra.Command{Use: use + " NAME", Short: shortText, Long: long, Args: exactly(1, "a job"), Example: "  weir job " + use + " clicks"}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		d, err := do(cl, ctx, args[0])
		if err != nil {
			return err
		}
		return c.done(cmd.OutOrStdout(), args[0], d)
	})
	return cmd
}

func newJobCancelCmd() *cobra.Command {
	return newJobActCmd("cancel", "Cancel a job immediately", `Cancel stops a job immediately, without taking a checkpoint. Its latest checkpoint is retained: if you
submit the job again, it resumes from there.`, (*client.Client).Cancel)
}

func newJobRestartCmd() *cobra.Command {
	return newJobActCmd("restart", "Restart a job from its latest checkpoint", "", (*client.Client).Restart)
}

func newJobRollbackCmd() *cobra.Command {
	var r api.RollbackRequest
	cmd := &cobra.Command{
		Use: "rollback NAME", Short: "Roll back a job to a previous version", Args: exactly(1, "a job"),
		Long: `Rollback replaces the current version with the most recent different version that has run, or with the version
given by --to. That version resumes from the latest checkpoint. If it cannot restore the checkpoint, the rollback
is rejected and nothing changes. Like weir submit, the command exits when the job is running.`,
		Example: `  weir job rollback clicks --dry-run
  weir job rollback clicks
  weir job rollback clicks --to 3`,
	}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.Flags().Uint64Var(&r.Version, "to", 0, "the `VERSION` to roll back to")
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "report what would happen without changing anything")
	noWait := cmd.Flags().Bool("no-wait", false, "do not wait until the job is running")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		d, err := cl.Rollback(ctx, args[0], r)
		if err != nil {
			return err
		}
		if err := c.done(cmd.OutOrStdout(), args[0], d); err != nil || r.DryRun || *noWait {
			return err
		}
		return waitUntilRuns(ctx, cl, cmd.ErrOrStderr(), args[0], d.Version)
	})
	return cmd
}

func newJobStopCmd() *cobra.Command {
	var savepoint string
	cmd := &cobra.Command{
		Use: "stop NAME [--savepoint [LOCATION]]", Short: "Stop a job's sources and let it drain",
		Long: `Stop drains a job: the sources stop, the records already read are processed and committed, and open
windows fire with their current contents. With --savepoint the job is not drained: its state is written to a
savepoint, and then it stops. A job that is submitted with that savepoint resumes from there.`,
		Example: `  weir job stop clicks
  weir job stop clicks --savepoint
  weir job stop clicks --savepoint s3://bucket/saved/clicks-1`,
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 2 && savepoint == beside { // a flag that may stand alone takes a value by = only
			return nil
		}
		return exactly(1, "a job")(cmd, args)
	}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.Flags().StringVar(&savepoint, "savepoint", "", "stop with a savepoint, written to `LOCATION` or next to the job's checkpoints")
	cmd.Flags().Lookup("savepoint").NoOptDefVal = beside
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		var d api.Done
		var err error
		switch {
		case !cmd.Flags().Changed("savepoint"):
			d, err = cl.Stop(ctx, args[0])
		case savepoint == beside:
			d, err = cl.Save(ctx, args[0], api.SaveRequest{Location: argAt(args, 1), Stop: true})
		default:
			d, err = cl.Save(ctx, args[0], api.SaveRequest{Location: savepoint, Stop: true})
		}
		if err != nil {
			return err
		}
		return c.done(cmd.OutOrStdout(), args[0], d)
	})
	return cmd
}

// beside is the value of --savepoint without one.
const beside = "beside its checkpoints"

func newJobSaveCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "save NAME [LOCATION]", Short: "Take a savepoint of a running job",
		Example: `  weir job save clicks
  weir job save clicks s3://bucket/saved/clicks-1`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return misuse("name a job: %s", cmd.UseLine())
			}
			return atMost(2)(cmd, args)
		},
	}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		d, err := cl.Save(ctx, args[0], api.SaveRequest{Location: argAt(args, 1)})
		if err != nil {
			return err
		}
		return c.done(cmd.OutOrStdout(), args[0], d)
	})
	return cmd
}

func newJobRescaleCmd() *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use: "rescale NAME N", Short: "Change the parallelism of a job", Args: exactly(2, "a job and a parallelism"),
		Example: `  weir job rescale clicks 8 --dry-run
  weir job rescale clicks 8`,
	}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.Flags().BoolVar(&dry, "dry-run", false, "report what would happen without changing anything")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		n, err := strconv.Atoi(args[1])
		if err != nil || n < 1 {
			return misuse("%q is not a valid parallelism: it must be a whole number of at least 1", args[1])
		}
		d, err := cl.Rescale(ctx, args[0], api.RescaleRequest{Parallelism: n, DryRun: dry})
		if err != nil {
			return err
		}
		return c.done(cmd.OutOrStdout(), fmt.Sprintf("%s%s", map[bool]string{true: "would rescale "}[dry], args[0]), d)
	})
	return cmd
}

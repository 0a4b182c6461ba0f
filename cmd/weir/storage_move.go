package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/moves"
	"github.com/weirflow/weir/checkpoint/store/move"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/base/size"
	"github.com/weirflow/weir/internal/node/storagemove"
	"github.com/weirflow/weir/obs/display"
)

const storageMoveExamples = `  weir storage move --databases weir://
  weir storage move --job orders weir://
  weir storage move --job orders --from ./state s3://bucket/state`

func newStorageCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "storage move", Short: "Move the databases or a job's checkpoints to another storage", Example: storageMoveExamples,
		Args: cobra.ArbitraryArgs, RunE: unknownBelow,
	}
	cmd.AddCommand(newStorageMoveCmd())
	return cmd
}

func newStorageMoveCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "move --databases|--job NAME DESTINATION",
		Short: "Move the databases or a job's checkpoints while they are in use",
		Long: `Move copies the data to weir://, a bucket or a directory while it is in use. It then stops the writer, copies the
remainder, and restarts the SQL server or the job at the destination. The old location is marked, so that nothing starts from it.

The leader runs the move, and finishes it even if this command or a server is killed. Repeat the command to see its progress.

With --from, this process moves data that no cluster manages, such as that of weir run. Start the job again afterwards.`,
		Example: storageMoveExamples, Args: exactly(1, "a destination"),
	}
	var task storagemove.Task
	c := addClusterFlags(cmd)
	format := addOutputFlag(cmd)
	databases := cmd.Flags().Bool("databases", false, "move all databases of the SQL server")
	cmd.Flags().StringVar(&task.Job, "job", "", "move the checkpoints of the job with this `NAME`")
	cmd.Flags().StringVar(&task.From, "from", "", "move from this `LOCATION` in this process, and change nothing in a cluster")
	cmd.Flags().BoolVar(&task.DeleteSource, "delete-source", false, "after the move, delete the data at the old location, except for its mark")
	cmd.Flags().BoolVar(&task.Cancel, "cancel", false, "abandon an unfinished move, and continue at the old location")
	cmd.Flags().BoolVar(&task.DryRun, "dry-run", false, "only check that the move can begin")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		task.To = storagemove.Canonical(args[0], task.Job)
		switch {
		case *databases == (task.Job != ""):
			return misuse("specify either --databases or --job NAME")
		case task.Cancel && (task.DryRun || task.DeleteSource):
			return misuse("--cancel cannot be combined with --dry-run or --delete-source")
		}
		if err := oneOf("-o", *format, "text", "json"); err != nil {
			return err
		}
		p := &movePrinter{cmd: cmd, task: task, json: *format == "json"}
		if task.From == "" {
			return c.with(p.follow)(cmd, args)
		}
		result, err := task.Run(cmd.Context(), p.progress)
		if err != nil {
			return err
		}
		return p.result(result)
	}
	return cmd
}

// movePrinter shows the progress of a move: each phase and error, and otherwise a line a second.
type movePrinter struct {
	cmd     *cobra.Command
	task    storagemove.Task
	json    bool
	last    moves.Progress
	printed time.Time
}

func (p *movePrinter) progress(now moves.Progress) {
	if now == p.last || now.Phase == p.last.Phase && now.Error == p.last.Error && time.Since(p.printed) < time.Second {
		return
	}
	p.last = now
	p.printed = time.Now()
	switch w := p.cmd.ErrOrStderr(); {
	case p.json:
		_ = json.NewEncoder(p.cmd.OutOrStdout()).Encode(now) // The result fails in the same way.
	case now.Error != "":
		fmt.Fprintf(w, "retrying: %s (--cancel abandons the move)\n", display.Line(now.Error))
	case now.Phase == moves.Deleting:
		fmt.Fprintln(w, "deleting the source")
	default:
		fmt.Fprintf(w, "%s: %s of %s\n", now.Phase, size.Format(now.Bytes), size.Format(now.Total))
	}
}

func (p *movePrinter) result(r moves.Progress) error {
	t := &p.task
	what := storagemove.Data(t.Request)
	switch w := p.cmd.OutOrStdout(); {
	case r.Phase == moves.Cancelled && !t.Cancel:
		return move.ErrCancelled
	case p.json:
		return json.NewEncoder(w).Encode(r)
	case r.Phase == moves.Cancelled:
		fmt.Fprintf(w, "cancelled: %s remain at %s\n", what, display.Line(t.From))
	case r.Phase != moves.Done:
		fmt.Fprintf(w, "would move %s (%s) from %s to %s\n", what, size.Format(r.Total), display.Line(t.From), t.To)
	case t.Cancel:
		fmt.Fprintf(w, "it is too late to cancel: %s are at %s\n", what, t.To)
	default:
		fmt.Fprintf(w, "%s are at %s\n", what, t.To)
	}
	if r.Error != "" {
		fmt.Fprintln(p.cmd.ErrOrStderr(), display.Line(r.Error))
	}
	return nil
}

const (
	movePoll = 250 * time.Millisecond
	// moveOutage is how long the cluster may be unavailable during a move before the command stops waiting.
	moveOutage = time.Minute
)

// follow starts a move on a cluster, and waits for its end.
func (p *movePrinter) follow(ctx context.Context, cl *client.Client, _ *cobra.Command, _ []string) error {
	m, err := cl.MoveStorage(ctx, p.task.Request, p.task.DryRun)
	if err != nil {
		return err
	}
	for answered := time.Now(); m.Progress.Phase.Active() && !p.task.DryRun; {
		p.progress(m.Progress)
		if err := retry.Sleep(ctx, movePoll); err != nil {
			return &exitError{code: 130, err: errors.New("the move continues on the leader; repeat the command to follow it, or add --cancel")}
		}
		switch now, err := cl.StorageMove(ctx); {
		case err == nil && now.Started != m.Started:
			return errors.New("the move has ended, and another has begun; repeat the command when that has ended too")
		case err == nil:
			m = now
			answered = time.Now()
		case time.Since(answered) > moveOutage:
			return api.Errorf(api.CodeUnavailable, "%v", err).WithHint("the next leader continues the move; repeat the command to follow it")
		}
	}
	p.task.From = m.From
	return p.result(m.Progress)
}

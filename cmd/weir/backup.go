package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/weirflow/weir/api/backups"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/internal/backup"
	"github.com/weirflow/weir/internal/base/size"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/obs/display"
)

func newBackupCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "backup", Short: "Save a whole cluster as of one moment, and restore it", Args: cobra.ArbitraryArgs, RunE: unknownBelow,
		Long: `A backup has the streams, schemas, databases, jobs, programs, schedules and checkpoints of a cluster, but none of its
keys. It is a file, or one of a series of incremental backups in a directory or a bucket.`,
		Example: `  weir backup create weir.tar
  weir backup restore weir.tar --data-dir weir-data`,
	}
	cmd.AddCommand(newBackupCreateCmd(), newBackupListCmd(), newBackupVerifyCmd(), newBackupRestoreCmd(), newBackupResumeCmd(), newBackupStatusCmd())
	return cmd
}

const backupArgument = "a file, a directory, the URL of a bucket, or -"

// isRepository reports whether an argument names a series of backups instead of a file.
func isRepository(name string) bool {
	info, err := os.Stat(name)
	return strings.Contains(name, "://") || strings.HasSuffix(name, "/") || err == nil && info.IsDir()
}

func withRepository(ctx context.Context, location string, use func(*backup.Repository) error) error {
	if weirstore.Is(location) {
		return misuse("backups must be outside the cluster: name a directory or a bucket")
	}
	st, err := store.Open(ctx, location)
	if err != nil {
		return err
	}
	return errors.Join(use(backup.NewRepository(st)), st.Close())
}

func newBackupCreateCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "create FILE|DIR/|URL", Short: "Save the cluster while its clients and jobs continue", Args: exactly(1, backupArgument),
		Long: `A file must not exist, and appears only when the backup is complete and verified. A directory, which exists or ends with
a slash, and a bucket receive only what their latest backup lacks. This command writes them, with its own credentials.`,
		Example: `  weir backup create weir.tar
  weir backup create - | zstd > weir.tar.zst
  weir backup create s3://backups/weir --retention 168h`}
	var request backups.Request
	cmd.Flags().StringArrayVar(&request.ExcludeJobs, "exclude-job", nil, "omit the job and the schedule with this `NAME`; can be repeated")
	full := cmd.Flags().Bool("full", false, "share no data with the earlier backups in the directory or bucket")
	retention := cmd.Flags().Duration("retention", 0, "then delete the backups in the directory or bucket that are older than this `DURATION`")
	cmd.RunE = addClusterFlags(cmd).with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) (err error) {
		progress := newProgressLine(cmd.ErrOrStderr())
		defer progress.clear()
		source := func(have []backups.File, read func(io.Reader) error) error {
			request.Have = have
			return cl.Backup(ctx, request, read)
		}
		var saved backup.Summary
		download := func(to io.Writer) error {
			return source(nil, func(from io.Reader) (err error) {
				saved, err = backup.Verify(io.TeeReader(from, to), progress.of("saved"))
				return err
			})
		}
		switch {
		case *retention < 0:
			return misuse("--retention must be positive")
		case isRepository(args[0]):
			saved, err = addBackup(ctx, args[0], source, *full, *retention, progress.of("saved"))
		case *retention > 0:
			return misuse("--retention requires a directory or a bucket")
		case args[0] == "-":
			err = download(cmd.OutOrStdout())
		default:
			err = createDurably(args[0], download)
		}
		if err == nil {
			progress.clear()
			fmt.Fprintf(cmd.ErrOrStderr(), "saved %s\n", describeBackup(saved))
		}
		return err
	})
	return cmd
}

func addBackup(ctx context.Context, location string, source backup.Source, full bool, retention time.Duration, progress backup.Progress) (saved backup.Summary, err error) {
	if dir := strings.TrimPrefix(location, "file://"); !strings.Contains(dir, "://") {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return saved, err
		}
	}
	err = withRepository(ctx, location, func(r *backup.Repository) (err error) {
		if saved, err = r.Add(ctx, source, full, progress); err != nil || retention == 0 {
			return err
		}
		if err := r.Expire(ctx, saved.Time.Add(-retention)); err != nil {
			return fmt.Errorf("backup %d is complete, but the expired ones remain: %w", saved.Number, err)
		}
		return nil
	})
	return saved, err
}

func describeBackup(s backup.Summary) string {
	at := s.Time.Format(time.RFC3339)
	if s.Format == 0 {
		return fmt.Sprintf("the backup of %s (%s), which has only streams", at, size.Format(s.Bytes))
	}
	name := fmt.Sprintf("the backup of %s (%s)", at, size.Format(s.Bytes))
	if s.Number > 0 {
		name = fmt.Sprintf("backup %d of %s (%s, %s new)", s.Number, at, size.Format(s.Bytes), size.Format(s.NewBytes))
	}
	return fmt.Sprintf("%s\nstreams: %d, databases: %s, jobs: %d, schedules: %d", name, s.Streams, countDatabases(s), s.Jobs, s.Schedules)
}

// countDatabases allows for a SQL server that was down, and whose databases the streams have.
func countDatabases(s backup.Summary) string {
	if s.DatabaseStorage != "" && len(s.Databases) == 0 {
		return "all"
	}
	return fmt.Sprint(len(s.Databases))
}

func newBackupResumeCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "resume JOB", Short: "Run a restored job whose sink has stopped it", Args: exactly(1, "the name of a job"),
		Long: `After a restore, a job stops if an external system may have output that is newer than the backup. Resume runs the job
from its restored checkpoint nevertheless. It may repeat that output, so remove the output first if that matters.`,
		Example: "  weir backup resume orders"}
	c := addClusterFlags(cmd).formats(cmd)
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		done, err := cl.ResumeAfterRestore(ctx, args[0])
		if err != nil {
			return err
		}
		return c.done(cmd.OutOrStdout(), "job "+args[0], done)
	})
	return cmd
}

func newBackupStatusCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "status", Short: "Show the state of the scheduled backups", Args: atMost(0),
		Long: "The leader takes incremental backups if the servers have the key backup.location.", Example: "  weir backup status --check"}
	c := addClusterFlags(cmd).formats(cmd)
	check := cmd.Flags().Bool("check", false, "exit with 1 if there is no scheduled backup, or the latest attempt has failed")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, _ []string) error {
		s, err := cl.BackupStatus(ctx)
		if err == nil {
			err = c.show(cmd.OutOrStdout(), s, func(t *tabwriter.Writer, _ bool) { printBackupStatus(t, s) })
		}
		switch {
		case err != nil || !*check:
			return err
		case s.Problem != "":
			return errors.New(s.Problem)
		case s.Number == 0:
			return errors.New("no scheduled backup is complete")
		}
		return nil
	})
	return cmd
}

func printBackupStatus(t io.Writer, s backups.Status) {
	if s.Location == "" {
		fmt.Fprintln(t, "no backups are scheduled; set backup.location on all servers")
		return
	}
	fmt.Fprintf(t, "Location\t%s\nInterval\t%s\n", s.Location, time.Duration(s.IntervalSeconds*float64(time.Second)))
	if s.Number > 0 {
		fmt.Fprintf(t, "Latest\tbackup %d of %s (%s, %s new)\n", s.Number, moment(s.Time), size.Format(s.Bytes), size.Format(s.NewBytes))
	}
	if s.ExpectedBytes > 0 {
		fmt.Fprintf(t, "Running\t%s of %s\n", size.Format(s.CopiedBytes), size.Format(s.ExpectedBytes))
	}
	if s.Problem != "" {
		fmt.Fprintf(t, "Problem\t%s\n", display.Line(s.Problem))
	}
}

// progressLine shows the progress of a long copy: in place on a terminal, and otherwise as a line now and then.
type progressLine struct {
	out             io.Writer
	terminal, shown bool
	every           time.Duration
	last            time.Time
}

func newProgressLine(out io.Writer) *progressLine {
	p := &progressLine{out: out, every: 10 * time.Second, last: time.Now()}
	if f, ok := out.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		p.terminal = true
		p.every = time.Second / 2
	}
	return p
}

func (p *progressLine) of(verb string) backup.Progress {
	return func(done, total int64) {
		if time.Since(p.last) < p.every {
			return
		}
		p.last = time.Now()
		p.clear()
		text := verb + " " + size.Format(done)
		if total > 0 {
			text += fmt.Sprintf(" of %s (%d%%)", size.Format(total), 100*done/total)
		}
		if !p.terminal {
			text += "\n"
		}
		p.shown = p.terminal
		fmt.Fprint(p.out, text)
	}
}

func (p *progressLine) clear() {
	if p.shown {
		fmt.Fprint(p.out, "\r\x1b[K")
		p.shown = false
	}
}

package main

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/internal/backup"
	"github.com/weirflow/weir/internal/base/size"
	"github.com/weirflow/weir/obs/display"
)

// readBackup passes the archive of a file, or of a backup in a repository, to read.
func readBackup(cmd *cobra.Command, name string, number uint64, read func(io.Reader) error) error {
	ctx := cmd.Context()
	if isRepository(name) {
		return withRepository(ctx, name, func(r *backup.Repository) error {
			return backup.Pipe(func(to io.Writer) error { return r.Export(ctx, to, number) }, read)
		})
	} else if number > 0 {
		return misuse("--number requires a directory or a bucket")
	}
	in, err := openInput(cmd, name)
	if err != nil {
		return err
	}
	defer in.Close()
	return read(interruptible(ctx, in))
}

func addNumberFlag(cmd *cobra.Command) *uint64 {
	return cmd.Flags().Uint64("number", 0, "the number `N` of a backup in the directory or bucket; default: the latest")
}

func newBackupListCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "list FILE|DIR|URL", Short: "List the backups at a location", Args: exactly(1, backupArgument),
		Long: "List needs no cluster.", Example: "  weir backup list s3://backups/weir"}
	output := new(cluster).formats(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		all := make([]backup.Summary, 1)
		err := output.checkFormat()
		switch {
		case err != nil:
		case isRepository(args[0]):
			err = withRepository(cmd.Context(), args[0], func(r *backup.Repository) (err error) {
				all, err = r.List(cmd.Context())
				return err
			})
		default:
			err = readBackup(cmd, args[0], 0, func(from io.Reader) (err error) {
				all[0], err = backup.Describe(from)
				return err
			})
		}
		if err != nil {
			return err
		}
		return output.show(cmd.OutOrStdout(), all, func(t *tabwriter.Writer, _ bool) { printBackups(t, all) })
	}
	return cmd
}

func printBackups(t io.Writer, all []backup.Summary) {
	fmt.Fprintln(t, "NUMBER\tTIME\tSIZE\tNEW\tSTREAMS\tDATABASES\tJOBS\tSCHEDULES")
	for _, s := range all {
		fmt.Fprintf(t, "%s\t%s\t", number(s.Number), s.Time.Format(time.RFC3339))
		if s.Format == 0 {
			fmt.Fprintln(t, "-\t-\tall\t-\t-\t-")
			continue
		}
		if s.Number == 0 {
			s.NewBytes = s.Bytes
		}
		fmt.Fprintf(t, "%s\t%s\t%d\t%s\t%d\t%d\n", size.Format(s.Bytes), size.Format(s.NewBytes), s.Streams, countDatabases(s), s.Jobs, s.Schedules)
	}
}

func newBackupVerifyCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "verify FILE|DIR|URL", Short: "Check that a backup is complete and undamaged", Args: exactly(1, backupArgument),
		Long:    "Verify reads every byte of one backup, and needs no cluster. It also shows which keys a restore needs.",
		Example: "  weir backup verify weir.tar\n  weir backup verify s3://backups/weir --number 1440"}
	which := addNumberFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		progress := newProgressLine(cmd.ErrOrStderr())
		var s backup.Summary
		err := readBackup(cmd, args[0], *which, func(from io.Reader) (err error) {
			s, err = backup.Verify(from, progress.of("verified"))
			return err
		})
		progress.clear()
		if err != nil {
			return fmt.Errorf("verifying %s: %w", backup.WithoutQuery(args[0]), err)
		}
		fmt.Fprintf(cmd.OutOrStdout(), "verified %s\n", describeBackup(s))
		printNeeds(cmd.OutOrStdout(), s)
		return nil
	}
	return cmd
}

func newBackupRestoreCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "restore FILE|DIR|URL", Short: "Restore a backup into the data directory of a new server", Args: exactly(1, backupArgument),
		Long: `Restore runs on one server of a new cluster, as the agent's user, before any server starts. The cluster may have other
names and another size. What was at weir:// stays there. Other databases and checkpoints go to the locations that
the flags name, which must be empty.`,
		Example: `  weir backup restore weir.tar --data-dir weir-data
  weir backup restore s3://backups/weir --data-dir /var/lib/weir --database-storage weir://`}
	var o backup.RestoreOptions
	cmd.Flags().StringVar(&o.DataDir, "data-dir", "", "the agent's data `DIR`, which must be empty or missing; required")
	cmd.Flags().StringVar(&o.DatabaseStorage, "database-storage", "", "the new `LOCATION` of databases from a directory or bucket: a directory, a bucket or weir://; default: the data directory")
	cmd.Flags().StringVar(&o.State, "state", "", "the new `LOCATION` of the jobs' checkpoints from directories or buckets; default: weir://")
	which := addNumberFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if o.DataDir == "" {
			return misuse("--data-dir is required")
		}
		progress := newProgressLine(cmd.ErrOrStderr())
		o.Reading = progress.of("read")
		o.Storing = progress.of("stored")
		var plan *backup.Plan
		err := readBackup(cmd, args[0], *which, func(from io.Reader) (err error) {
			plan, err = backup.Restore(cmd.Context(), from, o)
			return err
		})
		progress.clear()
		if err != nil {
			return fmt.Errorf("restoring %s: %w", backup.WithoutQuery(args[0]), err)
		}
		out := cmd.OutOrStdout()
		fmt.Fprintf(out, "restored %s\n", describeBackup(plan.Backup))
		if plan.DatabaseStorage != "" {
			fmt.Fprintf(out, "The databases are at %s.\n", backup.WithoutQuery(plan.DatabaseStorage))
		}
		if plan.State != "" {
			fmt.Fprintf(out, "The checkpoints from directories and buckets are at %s.\n", backup.WithoutQuery(plan.State))
		}
		printNeeds(out, plan.Backup)
		fmt.Fprintln(out, "Make sure that the original cluster has stopped, and then start all servers.")
		return nil
	}
	return cmd
}

func printNeeds(out io.Writer, s backup.Summary) {
	var needs []string
	if s.Needs.DatabaseKey != "" {
		needs = append(needs, fmt.Sprintf("the key of the databases' secrets, whose SHA-256 begins with %s: database.secret_key_file, "+
			"or %s in the data directory", s.Needs.DatabaseKey, backup.KeyFile))
	}
	if len(s.Needs.Secrets) > 0 {
		needs = append(needs, "these files in secrets_dir: "+strings.Join(s.Needs.Secrets, ", "))
	}
	if s.Needs.Tokens {
		needs = append(needs, "the token_file, with which the clients keep their tokens and passwords")
	}
	if len(s.Needs.Savepoints) > 0 {
		needs = append(needs, "the savepoints from which jobs start: "+strings.Join(s.Needs.Savepoints, ", "))
	}
	if len(s.ExcludedJobs) > 0 {
		needs = append(needs, "the excluded jobs: "+strings.Join(s.ExcludedJobs, ", "))
	}
	if len(needs) > 0 {
		fmt.Fprintln(out, "The cluster also needs what is not in the backup:")
	} else if s.Format > 0 {
		fmt.Fprintln(out, "The backup needs no keys.")
	}
	for _, need := range needs {
		fmt.Fprintln(out, "  * "+display.Line(need))
	}
}

package main

import (
	"fmt"

	"github.com/spf13/cobra"
)

func newRunCmd() *cobra.Command {
	var ui *bool
	cmd := &cobra.Command{
		Use:   "run PKG|FILE.go|BINARY [flags] [-- ARGS]",
		Short: "Build a pipeline program and run it",
		Long: `Run executes a Go program whose main function calls run.Main, and builds it first if
it is given as a package or a .go file. The program replaces this process: it has the
same standard input and output, receives the signals, and sets the exit code.

The flags below configure the engine. Arguments after -- are passed to the program,
which also accepts the engine's flags. Binaries are cached in the user's cache
directory and rebuilt when their sources change.

Ctrl-C drains the job: the sources stop, and the records already read are processed
and committed. A second Ctrl-C cancels the job immediately.

With --state the job takes checkpoints: it restarts after failures, and the same
command resumes from the latest checkpoint, however the previous run ended. Ctrl-C
then takes a checkpoint and stops the job without draining it.

Exit code: 0 finished, 1 failed, 2 invalid flags, a compile error or an invalid
pipeline, 130 stopped by a signal.`,
		Example: `  weir run ./examples/wordcount -- --input ./texts --output ./counts
  weir run ./examples/wordcount --parallelism 1 -o json -- --input ./texts --output ./counts
  weir run ./examples/wordcount --state ./state -- --input ./texts --output ./counts
  weir run ./examples/clickstream --ui -- --watch
  weir run pipeline.go
  weir run ./examples/wordcount -- --help`,
		Args: cobra.ArbitraryArgs, // program knows what must come before --
		RunE: func(cmd *cobra.Command, args []string) error {
			target, own, err := program(cmd, args)
			if err != nil {
				return err
			}
			b, err := find(target)
			if err != nil {
				return err
			}
			if err := b.build(cmd.Context(), cmd.ErrOrStderr()); err != nil {
				return err
			}
			defer b.release()
			if err := exportEngineFlags(cmd); err != nil {
				return fmt.Errorf("passing the flags to %s: %w", target, err)
			}
			if *ui {
				if err := showInBrowser(cmd.Context()); err != nil {
					return err
				}
			}
			return become(b.path, own)
		},
	}
	addEngineFlags(cmd)
	ui = cmd.Flags().Bool("ui", false, "print a link to the web UI, which is available while the job runs")
	return cmd
}

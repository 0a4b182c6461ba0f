package main

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/sql/session"
)

func newSQLCmd() *cobra.Command {
	var text, format string
	var session session.Session
	var submit bool
	var memory string
	var c *cluster
	cmd := &cobra.Command{
		Use:   "sql [FILE]",
		Short: "Run SQL over files and streams",
		Long: `SQL runs queries over CSV, JSON Lines and Parquet files. In place of a table name, write the path of a file or
directory, or a glob pattern, in single quotes. docs/reference/sql.md describes the language and streaming queries.

Statements are read from -e, a file, or standard input. On a terminal, weir sql without statements starts an interactive shell.`,
		Example: `  weir sql -e "SELECT page, count(*) FROM 'clicks/*.jsonl' GROUP BY page"
  weir sql -e "DESCRIBE 'orders.parquet'"
  weir sql report.sql -o csv > report.csv`,
		Args: atMost(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := oneOf("-o", format, session.Formats...); err != nil {
				return err
			}
			if session.Parallelism < 0 {
				return misuse("--parallelism %d: it must be at least 1", session.Parallelism)
			}
			if memory != "" {
				var err error
				if session.Memory, err = run.ParseSize(memory); err != nil || session.Memory < 64_000_000 {
					return misuse("--memory %s: it must be a size of at least 64 MB, such as 512MiB", memory)
				}
			}
			session.Drivers = sqlDrivers()
			session.Say = func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), "weir: "+text) }
			from := "-e"
			switch given := cmd.Flags().Changed("execute"); {
			case given && len(args) > 0:
				return misuse("pass the statements either with -e or in %s, not both", args[0])
			case !given && len(args) == 0 && isTerminal(cmd.InOrStdin()) && isTerminal(cmd.OutOrStdout()):
				return newSQLPrompt(&session, format).run(cmd.Context())
			case !given:
				b, name, err := readSQL(cmd.InOrStdin(), args)
				if err != nil {
					return err
				}
				text, from = string(b), name
			}
			all, err := session.Parse(text)
			if err != nil {
				return misuse("%s: %w", from, err)
			}
			if len(all) == 0 {
				return misuse("%s has no statement: write one such as SELECT count(*) FROM 'file.csv'", from)
			}
			if submit {
				return submitSQL(c, cmd, session.Options, text)
			}
			for _, s := range all {
				if err := session.Run(cmd.Context(), s, sqlOutput(cmd.OutOrStdout(), format)); err != nil {
					return fmt.Errorf("%s: %w", from, err)
				}
			}
			return nil
		},
	}
	cmd.Flags().StringVarP(&text, "execute", "e", "", "run `TEXT`")
	cmd.Flags().StringVarP(&format, "output", "o", "table", strings.Join(session.Formats, ", "))
	c = addClusterFlags(cmd)
	cmd.Flags().BoolVar(&submit, "submit", false, "submit the INSERT INTO statement as a job on a cluster")
	cmd.Flags().StringVar(&session.State, "state", "", "`DIR` for the checkpoints of INSERT INTO; running the same statement again resumes from there")
	cmd.Flags().StringVar(&memory, "memory", "", "memory limit of the process, such as 512MiB; queries spill to disk when they exceed a share of it (default: half of the available memory)")
	cmd.Flags().IntVar(&session.Parallelism, "parallelism", 0, "number of parallel tasks; 0 uses the number of CPUs")
	return cmd
}

// sqlOutput keeps tables up to date on a terminal.
func sqlOutput(w io.Writer, format string) session.Output {
	if format != "table" || !isTerminal(w) {
		return session.Print(w, format)
	}
	return session.Screen(w, func() (width, height int) {
		width, height, err := term.GetSize(int(w.(*os.File).Fd()))
		if err != nil || width == 0 {
			return 80, 24
		}
		return width, height
	})
}

// readSQL reads the file that is named, or the standard input if that is no terminal.
func readSQL(in io.Reader, args []string) (text []byte, name string, err error) {
	if len(args) > 0 && args[0] != "-" {
		text, err = os.ReadFile(args[0])
		return text, args[0], err
	}
	if isTerminal(in) {
		return nil, "", misuse("no statements were given: use weir sql -e \"SELECT …\", or name a file")
	}
	text, err = io.ReadAll(io.LimitReader(in, session.MaxSize+1))
	return text, "the standard input", err
}

// isTerminal reports whether people read or write this.
func isTerminal(f any) bool {
	file, ok := f.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

package main

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/weirflow/weir/internal/node/query"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/sql/parse"
)

func newSQLCmd() *cobra.Command {
	var text, format string
	var session query.Session
	var submit bool
	var memory string
	var c *cluster
	cmd := &cobra.Command{
		Use:   "sql [FILE]",
		Short: "Run SQL over files and streams",
		Long: `SQL runs queries over files of CSV, JSON Lines and Parquet: where a table is named, the path of a
file, a folder or a pattern stands between single quotes. docs/reference/sql.md has the language, and streams.

Statements come from -e, from a file, or from the standard input. On a terminal, weir sql without a text asks for them.`,
		Example: `  weir sql -e "SELECT page, count(*) FROM 'clicks/*.jsonl' GROUP BY page"
  weir sql -e "DESCRIBE 'orders.parquet'"
  weir sql report.sql -o csv > report.csv`,
		Args: atMost(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := oneOf("-o", format, query.Formats...); err != nil {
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
				return misuse("the text comes from -e or from %s, not from both", args[0])
			case !given && len(args) == 0 && isTerminal(cmd.InOrStdin()) && isTerminal(cmd.OutOrStdout()):
				return newSQLPrompt(&session, format).run(cmd.Context())
			case !given:
				b, name, err := readSQL(cmd.InOrStdin(), args)
				if err != nil {
					return err
				}
				text, from = string(b), name
			}
			all, err := parse.Parse(text)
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
	cmd.Flags().StringVarP(&format, "output", "o", "table", strings.Join(query.Formats, ", "))
	c = addClusterFlags(cmd)
	cmd.Flags().BoolVar(&submit, "submit", false, "run the INSERT INTO of the text as a job on a cluster")
	cmd.Flags().StringVar(&session.State, "state", "", "where INSERT INTO keeps its checkpoints, a `DIR`: the same statement goes on from there")
	cmd.Flags().StringVar(&memory, "memory", "", "what the process may take, such as 512MiB; what queries keep is on disk beyond a part of it (default: half of what there is)")
	cmd.Flags().IntVar(&session.Parallelism, "parallelism", 0, "how many tasks share the work; 0: as many as there are CPUs")
	return cmd
}

// sqlOutput keeps tables up to date on a terminal.
func sqlOutput(w io.Writer, format string) query.Output {
	if format != "table" || !isTerminal(w) {
		return query.Print(w, format)
	}
	return query.Screen(w, func() (width, height int) {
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
		return nil, "", misuse("there is no text: write weir sql -e \"SELECT …\", or name a file")
	}
	text, err = io.ReadAll(io.LimitReader(in, parse.MaxSize+1))
	return text, "the standard input", err
}

// isTerminal reports whether people read or write this.
func isTerminal(f any) bool {
	file, ok := f.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

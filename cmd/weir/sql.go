package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/weirflow/weir/internal/node/sqljob/local"
	"github.com/weirflow/weir/internal/node/sqlprint"
	"github.com/weirflow/weir/obs/display"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/sql/session"
)

// sqlCommand holds the flags of weir sql.
type sqlCommand struct {
	options                session.Options
	script, format, memory string
	database, dataDir      string
	temporary              bool
	remote                 *sqlSubmission
}

func newSQLCmd() *cobra.Command {
	s := &sqlCommand{}
	cmd := &cobra.Command{
		Use:   "sql [FILE]",
		Short: "Run SQL over files, streams, tables and materialized views",
		Long: `SQL runs queries over CSV, JSON, Parquet, ORC, Avro and Excel files. In place of a table name, write the path of a
file or directory, or a glob pattern, in single quotes. read_csv('/dev/stdin') and read_json('/dev/stdin') read the
standard input. docs/reference/sql.md describes the language and streaming queries.

Statements are read from -e, a file, or standard input. On a terminal, weir sql without statements starts an interactive shell.

An INSERT INTO, or a statement set with several of them, is a job. It runs in this process or, with --submit, on a
cluster; the flags mean the same as for weir run and weir submit, and take precedence over SET statements. With --state
a job resumes from its latest checkpoint. If that checkpoint shows that the job has finished, nothing runs and the exit
code is 1: use --fresh for a batch that must run every time.

A script with a statement that only a database has, such as CREATE SOURCE or CREATE MATERIALIZED VIEW, runs in a temporary
database within this process. --data-dir keeps that database in a directory, and --database uses a database of the cluster's
SQL server instead. In a database each statement commits, unless it is between BEGIN and COMMIT, and command tags go to the
standard error. docs/reference/sql-environments.md lists the differences.`,
		Example: `  weir sql -e "SELECT page, count(*) FROM 'clicks/*.jsonl' GROUP BY page"
  weir sql -e "DESCRIBE 'orders.parquet'"
  weir sql report.sql -o csv > report.csv
  weir sql totals.sql --job totals --state ./state --checkpoint-interval 1m
  weir sql totals.sql --submit --job totals --state s3://bucket/weir --autoscale 1..8
  weir sql report.sql --submit --job report --schedule '30 2 * * *'
  weir sql --data-dir shop views.sql
  weir sql --database weir -e "SELECT * FROM revenue"`,
		Args: atMost(1),
		RunE: s.run,
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.VarP((*scriptFlag)(&s.script), "execute", "e", "run `TEXT`; repeat the flag to add statements")
	fs.StringVarP(&s.format, "format", "o", "table", "output `FORMAT`: "+strings.Join(sqlprint.Formats, ", "))
	fs.StringVarP(&s.database, "database", "d", "", "run the statements in the database `NAME` of the cluster's SQL server")
	fs.StringVar(&s.dataDir, "data-dir", "", "run the statements in an embedded database that is stored in `DIR`")
	fs.BoolVar(&s.temporary, "temporary", false, "run the statements in an embedded database that is deleted on exit")
	fs.IntVar(&s.options.Parallelism, "parallelism", 0, "number of parallel tasks; 0 uses the number of CPUs, or 1 with --submit")
	fs.StringVar(&s.memory, "memory", "", "memory limit of the process, such as 512MiB; "+
		"queries spill to disk when they exceed a share of it (default: half of the available memory)")
	addSQLJobFlags(fs, &s.options)
	s.remote = addSQLSubmitFlags(cmd)
	return cmd
}

// addSQLJobFlags adds the flags that apply to a job, both in this process and on a cluster.
func addSQLJobFlags(fs *pflag.FlagSet, o *session.Options) {
	fs.StringVar(&o.Job, "job", "", "`NAME` of the job (default: insert-into- and the name of its first target table, or copy-to- and its path)")
	fs.StringVar(&o.State, "state", "", "`DIR` or URL for the checkpoints of jobs; running the same script again resumes from there")
	fs.Func(intervalFlag, intervalUsage, func(value string) (err error) {
		o.CheckpointInterval, err = parseInterval(value)
		return err
	})
	addAlias(fs, intervalFlag, olderIntervalFlag)
	fs.StringVar(&o.From, "from", "", "start from the savepoint at `DIR` or URL, if the job has no checkpoint of its own")
	fs.BoolVar(&o.Fresh, "fresh", false, "discard the job's checkpoints and start with empty state")
	fs.BoolVar(&o.AllowDroppedState, droppedState, false, "resume even if the script was edited in a way that drops state")
	fs.BoolVar(&o.Replace, "replace", false, "replace a job of the same name even if it reads or writes other tables")
	fs.BoolVar(&o.DryRun, "dry-run", false, "compile the job, check it against its checkpoints and report the outcome, without running it")
}

func (s *sqlCommand) check(fs *pflag.FlagSet) (err error) {
	if s.format == "text" { // as the other commands call it
		s.format = "table"
	}
	if err := oneOf("-o", s.format, sqlprint.Formats...); err != nil {
		return err
	}
	if s.options.Parallelism < 0 {
		return misuse("--parallelism %d: it must be at least 1", s.options.Parallelism)
	}
	if s.memory != "" {
		if s.options.Memory, err = run.ParseSize(s.memory); err != nil || s.options.Memory < 64_000_000 {
			return misuse("--memory %s: it must be a size of at least 64 MB, such as 512MiB", s.memory)
		}
	}
	for _, name := range []string{"job", "from", "data-dir"} { // as from an unset shell variable
		if fs.Changed(name) && fs.Lookup(name).Value.String() == "" {
			return misuse("--%s must not be empty", name)
		}
	}
	if err := session.CheckJobName(s.options.Job); err != nil {
		return misuse("--job %s: %w", s.options.Job, err)
	}
	return s.remote.check(fs)
}

func (s *sqlCommand) run(cmd *cobra.Command, args []string) error {
	if err := s.check(cmd.Flags()); err != nil {
		return err
	}
	if cmd.Flags().Changed("database") || s.dataDir != "" || s.temporary {
		return s.runInDatabase(cmd, args)
	}
	bar := &sqlprint.Bar{To: cmd.ErrOrStderr()}
	if isTerminal(bar.To) {
		s.options.Progress = bar.Set
	}
	stdin := &spooledInput{from: cmd.InOrStdin()}
	defer stdin.remove()
	s.options.Stdin = sync.OnceValues(stdin.spool)
	say := func(text string) { fmt.Fprintln(bar.Above(bar.To), "weir: "+display.Line(text)) }
	s.options.Drivers = sqlDrivers(s.remote.cluster.streamConnection)
	s.options.Say = say
	s.options.SayJobLog = true
	s.options.Runner = local.Runner{Stopping: func() (context.Context, context.CancelFunc) {
		ctx, cancel := awaitCheckpoint()
		say("taking a checkpoint before stopping; press Ctrl-C again to stop at once")
		return ctx, cancel
	}}
	defer local.LimitMemory(s.options.Memory)()
	current := &session.Session{Options: s.options}
	source := "-e"
	switch given := cmd.Flags().Changed("execute"); {
	case given && len(args) > 0:
		return misuse("pass the statements either with -e or in %s, not both", args[0])
	case !given && len(args) == 0 && !s.remote.submit && isTerminal(cmd.InOrStdin()) && isTerminal(cmd.OutOrStdout()):
		p := newSQLPrompt(current, s.format, bar)
		if s.checkDatabaseFlags(cmd.Flags()) == nil {
			p.openDatabase = func(ctx context.Context) (*databaseSession, error) { return s.openDatabase(ctx, cmd.ErrOrStderr()) }
		}
		return p.run(cmd.Context())
	case !given:
		b, name, err := readSQL(cmd.InOrStdin(), args, session.MaxSize)
		if err != nil {
			return err
		}
		s.script, source = string(b), name
	}
	all, err := session.Parse(s.script)
	if needed, invalid := session.NeedsDatabase(s.script, err); needed {
		if conflict := s.checkDatabaseFlags(cmd.Flags()); conflict != nil {
			return misuse("%s: %w\n%w", source, err, conflict)
		} else if invalid != nil {
			return misuse("%s: %w", source, invalid)
		}
		at, _ := errors.AsType[*session.Error](err)
		say(fmt.Sprintf("line %d needs a database, so the script runs in a temporary one; --data-dir keeps it, and --database uses a server", at.Line))
		return s.runScriptInDatabase(cmd, source)
	}
	switch {
	case err != nil:
		return misuse("%s: %w", source, err)
	case len(all) == 0:
		return misuse("%s has no statement: write one such as SELECT count(*) FROM 'file.csv'", source)
	case s.remote.submit:
		return s.remote.run(cmd, s.options, s.script, source)
	}
	if err := current.RunScript(cmd.Context(), all, func() session.Output { return sqlOutput(cmd.OutOrStdout(), s.format, bar) }); err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	return nil
}

// stopWithin is how long an interrupted job may take for its last checkpoint.
const stopWithin = 30 * time.Second

// awaitCheckpoint returns a context that ends after stopWithin, or at the next signal.
func awaitCheckpoint() (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	ctx, cancel := context.WithTimeout(ctx, stopWithin)
	return ctx, func() { cancel(); stop() }
}

// sqlOutput returns the output for one statement. On a terminal, a table with retractions is updated in place.
func sqlOutput(w io.Writer, format string, bar *sqlprint.Bar) session.Output {
	switch {
	case !isTerminal(w):
		return sqlprint.Print(w, format)
	case format != "table":
		return sqlprint.PrintEscaped(bar.Above(w), format)
	}
	return sqlprint.Screen(bar.Above(w), func() (width, height int) {
		width, height, err := term.GetSize(int(w.(*os.File).Fd()))
		if err != nil || width == 0 {
			return 80, 24
		}
		return width, height
	})
}

// spooledInput copies the standard input to a temporary file, because a query reads its input more than once.
type spooledInput struct {
	from io.Reader
	path string
}

func (s *spooledInput) spool() (string, error) {
	if isTerminal(s.from) {
		return "", errors.New("the standard input is a terminal: pipe the data into weir sql -e")
	}
	f, err := os.CreateTemp("", "weir-stdin-")
	if err != nil {
		return "", err
	}
	s.path = f.Name()
	n, err := io.Copy(f, s.from)
	if err == nil && n == 0 {
		err = errors.New("the standard input has no data: pipe the data into it, and pass the statements with -e or in a file")
	}
	return s.path, errors.Join(err, f.Close())
}

func (s *spooledInput) remove() {
	if s.path != "" {
		_ = os.Remove(s.path) // The system cleans its temporary directory.
	}
}

// readSQL reads the named file, or else the standard input unless it is a terminal.
func readSQL(in io.Reader, args []string, limit int64) (text []byte, name string, err error) {
	if len(args) > 0 && args[0] != "-" {
		text, err = os.ReadFile(args[0])
		return text, args[0], err
	}
	if isTerminal(in) {
		return nil, "", misuse("no statements were given: use weir sql -e \"SELECT …\", or name a file")
	}
	text, err = io.ReadAll(io.LimitReader(in, limit+1))
	return text, "the standard input", err
}

// isTerminal reports whether f is a terminal.
func isTerminal(f any) bool {
	file, ok := f.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// scriptFlag is a flag whose values are joined into one script.
type scriptFlag string

func (f *scriptFlag) String() string { return string(*f) }

func (*scriptFlag) Type() string { return "string" }

func (f *scriptFlag) Set(text string) error {
	if *f != "" {
		*f += "\n;" // The previous value may end with a comment.
	}
	*f += scriptFlag(text)
	return nil
}

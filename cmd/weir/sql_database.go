package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirflow/weir/internal/node/sqljob/local"
	"github.com/weirflow/weir/internal/node/sqljob/remote"
	"github.com/weirflow/weir/internal/node/sqljob/sqlserver"
	"github.com/weirflow/weir/internal/node/sqlprint"
	"github.com/weirflow/weir/obs/display"
	"github.com/weirflow/weir/sql/session"
)

// checkDatabaseFlags rejects the flags that have no meaning in the selected kind of database.
func (s *sqlCommand) checkDatabaseFlags(fs *pflag.FlagSet) (err error) {
	allowed := []string{"execute", "format", "output", "context", "address"}
	remedy := "remove it"
	switch {
	case fs.Changed("database"):
		allowed = append(allowed, "database")
		remedy += ", or --database"
	case s.dataDir != "":
		allowed = append(allowed, "data-dir", "memory", "parallelism")
		remedy += ", or --data-dir"
	default:
		allowed = append(allowed, "temporary", "memory", "parallelism")
	}
	fs.Visit(func(f *pflag.Flag) {
		switch {
		case slices.Contains(allowed, f.Name):
		case f.Name == "data-dir" || f.Name == "temporary":
			err = misuse("--database, --data-dir and --temporary each select a database: use only one of them")
		default:
			err = misuse("--%s does not apply to statements that run in a database: %s", f.Name, remedy)
		}
	})
	return err
}

// maxDatabaseScript is the size of the largest script that is read from the standard input, in bytes.
const maxDatabaseScript = 1 << 30

// runInDatabase runs the statements, or the shell, in the database that the flags select.
func (s *sqlCommand) runInDatabase(cmd *cobra.Command, args []string) error {
	err := s.checkDatabaseFlags(cmd.Flags())
	given := cmd.Flags().Changed("execute")
	switch {
	case err != nil:
		return err
	case s.database == "" && cmd.Flags().Changed("database"):
		return misuse("--database must not be empty; every SQL server has the database weir")
	case given && len(args) > 0:
		return misuse("pass the statements either with -e or in %s, not both", args[0])
	}
	interactive := !given && len(args) == 0 && isTerminal(cmd.InOrStdin()) && isTerminal(cmd.OutOrStdout())
	source := "-e"
	if !given && !interactive {
		text, name, err := readSQL(cmd.InOrStdin(), args, maxDatabaseScript)
		if err != nil {
			return err
		} else if len(text) > maxDatabaseScript {
			return misuse("%s has more than %d bytes: divide it", name, maxDatabaseScript)
		}
		s.script, source = string(text), name
	}
	if s.database == "" {
		defer local.LimitMemory(s.options.Memory)()
	}
	if !interactive {
		return s.runScriptInDatabase(cmd, source)
	}
	p := newSQLPrompt(nil, s.format, &sqlprint.Bar{To: cmd.ErrOrStderr()})
	if p.database, err = s.openDatabase(cmd.Context(), cmd.ErrOrStderr()); err != nil {
		return err
	}
	return p.run(cmd.Context())
}

// openDatabase connects to the database that the flags select, which is a temporary one by default.
func (s *sqlCommand) openDatabase(ctx context.Context, messages io.Writer) (*databaseSession, error) {
	d := &databaseSession{messages: messages}
	d.options.Notice = func(text string) { fmt.Fprintln(messages, "weir: "+display.Line(text)) }
	if s.database == "" {
		return d, s.embed(ctx, d)
	}
	cl, err := s.remote.cluster.connect()
	if err != nil {
		return nil, err
	}
	d.options.Dial = cl.DialDatabase
	d.options.Database = s.database
	d.options.Password = cl.DatabasePassword()
	d.Session, err = remote.Connect(ctx, d.options)
	return d, explained(err)
}

// runScriptInDatabase runs s.script, which was read from source.
func (s *sqlCommand) runScriptInDatabase(cmd *cobra.Command, source string) (err error) {
	d, err := s.openDatabase(cmd.Context(), cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.end()) }()
	bar := &sqlprint.Bar{To: cmd.ErrOrStderr()}
	err = d.run(cmd.Context(), s.script, func() session.Output { return sqlOutput(cmd.OutOrStdout(), s.format, bar) })
	if e, ok := errors.AsType[*remote.Error](err); ok && e.Line > 0 {
		source = fmt.Sprintf("%s: line %d, column %d", source, e.Line, e.Column)
	}
	switch {
	case err != nil && cmd.Context().Err() != nil:
		return cmd.Context().Err()
	case err != nil:
		return fmt.Errorf("%s: %w", source, err)
	case d.InTransaction():
		return fmt.Errorf("%s has left a transaction open, which was rolled back: end it with COMMIT", source)
	}
	return nil
}

// databaseSession is a session of weir sql in a database.
type databaseSession struct {
	*remote.Session
	options  remote.Options
	messages io.Writer
	embedded *sqlserver.Embedded // nil for the database of a cluster
}

// end closes the session. It closes an embedded database when its sinks have caught up, or at the next signal.
func (d *databaseSession) end() error {
	_ = d.Close() // The server rolls back in any case.
	if d.embedded == nil {
		return nil
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	slow := time.AfterFunc(3*time.Second, func() { d.options.Notice("waiting for the sinks to write their changes; press Ctrl-C to stop at once") })
	err := d.embedded.AwaitSinks(ctx)
	slow.Stop()
	return errors.Join(err, d.embedded.Close())
}

// run runs a script, and writes the command tags to the standard error. After a lost connection it opens a new session
// instead, because the script may have been meant for a transaction that no longer exists.
func (d *databaseSession) run(ctx context.Context, script string, output func() session.Output) error {
	if !d.Closed() {
		return d.Run(ctx, script, output, func(tag string) { fmt.Fprintln(d.messages, display.Line(tag)) })
	}
	next, err := remote.Connect(ctx, d.options)
	if err != nil {
		return err
	}
	d.Session = next
	return errors.New("the connection was lost, with its settings and any open transaction; this is a new session, so enter the statement again")
}

// describeQuery returns the query for \d.
func describeQuery(name string) string {
	if name == "" {
		return `SELECT "schema", name, kind, state FROM weir_catalog.objects WHERE "schema" IS NOT NULL ORDER BY 1, 2`
	}
	return `SELECT attname AS "column", format_type(atttypid, atttypmod) AS "type" FROM pg_catalog.pg_attribute WHERE attrelid = '` +
		strings.ReplaceAll(name, "'", "''") + "'::regclass AND attnum > 0 ORDER BY attnum"
}

// columns returns the columns of each relation, for completion.
func (d *databaseSession) columns(ctx context.Context) map[string][]string {
	all := map[string][]string{}
	if d.Closed() || d.InTransaction() { // A failure would abort the user's transaction.
		return all
	}
	rows, _ := d.Rows(ctx, remote.Columns) // Completion is optional.
	for _, row := range rows {
		all[row[0]] = append(all[row[0]], row[1])
	}
	return all
}

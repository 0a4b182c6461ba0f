package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirflow/weir/internal/node/sqljob/remote"
	"github.com/weirflow/weir/internal/node/sqlprint"
	"github.com/weirflow/weir/obs/display"
	"github.com/weirflow/weir/sql/session"
)

// databaseFlags are the flags of weir sql that have a meaning with --database.
var databaseFlags = []string{"database", "execute", "output", "context", "address"}

// maxDatabaseScript is the size of the largest script that is read from the standard input, in bytes.
const maxDatabaseScript = 1 << 30

// runInDatabase runs the statements, or the shell, in a database of the cluster.
func (s *sqlCommand) runInDatabase(cmd *cobra.Command, args []string) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains(databaseFlags, f.Name) {
			err = misuse("--%s does not apply to statements that run in a database: remove it, or --database", f.Name)
		}
	})
	given := cmd.Flags().Changed("execute")
	switch {
	case err != nil:
		return err
	case s.database == "":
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
	cl, err := s.remote.cluster.connect()
	if err != nil {
		return err
	}
	bar := &sqlprint.Bar{To: cmd.ErrOrStderr()}
	d := &databaseSession{messages: cmd.ErrOrStderr(), options: remote.Options{Dial: cl.DialDatabase, Database: s.database, Password: cl.DatabasePassword()}}
	d.options.Notice = func(text string) { fmt.Fprintln(d.messages, "weir: "+display.Line(text)) }
	if d.Session, err = remote.Connect(cmd.Context(), d.options); err != nil {
		return explained(err)
	}
	defer func() { _ = d.Close() }() // The server rolls back in any case.
	if interactive {
		p := newSQLPrompt(nil, s.format, bar)
		p.database = d
		return p.run(cmd.Context())
	}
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

// databaseSession is a session of weir sql --database.
type databaseSession struct {
	*remote.Session
	options  remote.Options
	messages io.Writer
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

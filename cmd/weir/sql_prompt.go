package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/term"

	"github.com/weirflow/weir/internal/node/sqljob/remote"
	"github.com/weirflow/weir/internal/node/sqlprint"
	"github.com/weirflow/weir/sql/session"
)

// sqlPrompt is the interactive shell: it reads statements from a terminal and runs them.
type sqlPrompt struct {
	session  *session.Session
	database *databaseSession // if set, it replaces the session
	format   string
	bar      *sqlprint.Bar
	out      io.Writer // results and messages
	// keys is the terminal's input and its echo. raw switches the terminal to raw mode until undo is called.
	keys io.ReadWriter
	raw  func() (undo func(), err error)
	size func() (width, height int, err error)

	// openDatabase, if set, opens a temporary database for the first statement that needs one.
	openDatabase func(context.Context) (*databaseSession, error)

	history history
	names   completer
}

const sqlHelp = `  SELECT … ;            run a query; it can span several lines, and ends with a semicolon
  \d                    list tables and views
  \d NAME, \d 'FILE'    list the columns of a table, view or file
  \o table|json|csv     set the output format
  \?                    show this help
  \q, Ctrl-D            quit
Tab completes keywords, tables, columns and files. Ctrl-C cancels a query, or clears the input.
`

// newSQLPrompt returns a shell on the process's terminal.
func newSQLPrompt(s *session.Session, format string, bar *sqlprint.Bar) *sqlPrompt {
	in := int(os.Stdin.Fd())
	p := &sqlPrompt{session: s, format: format, bar: bar, out: os.Stdout, size: func() (int, int, error) { return term.GetSize(in) },
		keys: struct {
			io.Reader
			io.Writer
		}{os.Stdin, os.Stdout},
		raw: func() (func(), error) {
			before, err := term.MakeRaw(in)
			return func() { _ = term.Restore(in, before) }, err
		}}
	if dir, err := os.UserCacheDir(); err == nil {
		p.history.path = filepath.Join(dir, "weir", "sql_history")
		p.history.load()
	}
	return p
}

// run reads statements until the end of the input, or \q, and then closes the database.
func (p *sqlPrompt) run(ctx context.Context) error {
	err := p.readStatements(ctx)
	return errors.Join(err, p.closeDatabase())
}

func (p *sqlPrompt) closeDatabase() error {
	if p.database == nil {
		return nil
	}
	return p.database.end()
}

func (p *sqlPrompt) readStatements(ctx context.Context) error {
	// A signal that cancels a query does not end the shell.
	ctx = context.WithoutCancel(ctx)
	keys := &interrupts{ReadWriter: p.keys}
	t := term.NewTerminal(keys, "")
	t.History = &p.history
	p.names.database = p.database
	p.names.session = p.session
	p.names.say = func(s string) { fmt.Fprint(t, s) }
	t.AutoCompleteCallback = func(line string, pos int, key rune) (string, int, bool) {
		return p.names.complete(ctx, line, pos, key)
	}
	fmt.Fprintln(p.out, `Type a query that ends in a semicolon, \? for help, \q to leave.`)
	text := ""
	for {
		prompt := "weir> "
		if text != "" {
			prompt = "  ... "
		}
		line, err := p.line(t, prompt)
		switch {
		case keys.hit:
			keys.hit = false
			text = ""
			continue
		case errors.Is(err, io.EOF):
			fmt.Fprintln(p.out)
			return p.history.save()
		case err != nil && !errors.Is(err, term.ErrPasteIndicator):
			return errors.Join(err, p.history.save())
		}
		word := strings.TrimSuffix(strings.TrimSpace(line), ";")
		if text == "" && (strings.HasPrefix(word, `\`) || word == "exit" || word == "quit" || word == "help") {
			if p.command(ctx, word) {
				return p.history.save()
			}
			continue
		}
		text += line + "\n"
		if strings.TrimSpace(text) == "" {
			text = ""
		}
		if session.Complete(text) {
			p.statements(ctx, text)
			text = ""
		}
		p.names.before = text
	}
}

// line reads one line. The terminal is in raw mode only meanwhile, so that Ctrl-C is a signal while a query runs.
func (p *sqlPrompt) line(t *term.Terminal, prompt string) (string, error) {
	undo, err := p.raw()
	if err != nil {
		return "", fmt.Errorf("cannot switch the terminal to raw mode: %w", err)
	}
	defer undo()
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, syscall.SIGTERM, syscall.SIGHUP)
	done := make(chan struct{})
	defer func() { signal.Stop(ended); close(done) }()
	go func() {
		select {
		case <-ended:
			undo()
			if err := p.closeDatabase(); err != nil {
				fmt.Fprintln(p.out, err)
			}
			os.Exit(130)
		case <-done:
		}
	}()
	if width, height, err := p.size(); err == nil && width > 0 {
		_ = t.SetSize(width, height)
	}
	t.SetPrompt(prompt)
	t.SetBracketedPasteMode(true)
	defer t.SetBracketedPasteMode(false)
	return t.ReadLine()
}

// command runs a backslash command, and reports whether it ends the shell.
func (p *sqlPrompt) command(ctx context.Context, line string) bool {
	name, arg, _ := strings.Cut(line, " ")
	arg = strings.TrimSpace(arg)
	switch name {
	case `\q`, "exit", "quit":
		return true
	case `\?`, `\h`, "help":
		fmt.Fprint(p.out, sqlHelp)
	case `\d`, `\dt`:
		if p.database != nil {
			p.statements(ctx, describeQuery(arg))
		} else if arg == "" {
			p.statements(ctx, "SHOW TABLES")
		} else {
			p.statements(ctx, "DESCRIBE "+arg)
		}
	case `\o`:
		if !slices.Contains(sqlprint.Formats, arg) {
			fmt.Fprintf(p.out, "%q is not an output format: use one of %s\n", arg, strings.Join(sqlprint.Formats, ", "))
			return false
		}
		p.format = arg
	default:
		fmt.Fprintf(p.out, "%s is not a command: \\? lists the commands\n", name)
	}
	return false
}

// statements runs a script. Ctrl-C cancels it and returns to the prompt.
func (p *sqlPrompt) statements(ctx context.Context, text string) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	err := p.runScript(ctx, text)
	p.names.known = nil
	switch {
	case err != nil && ctx.Err() != nil:
		fmt.Fprintln(p.out, "stopped")
	case err != nil:
		fmt.Fprintln(p.out, err)
		if at, ok := errors.AsType[*session.Error](err); ok {
			fmt.Fprint(p.out, errorMarker(text, at.Place))
		} else if at, ok := errors.AsType[*remote.Error](err); ok {
			fmt.Fprint(p.out, errorMarker(text, session.Position{Line: at.Line, Column: at.Column}))
		}
	}
}

func (p *sqlPrompt) runScript(ctx context.Context, text string) error {
	output := func() session.Output { return sqlOutput(p.out, p.format, p.bar) }
	if p.database != nil {
		return p.database.run(ctx, text, output)
	}
	all, err := session.Parse(text)
	if needed, invalid := session.NeedsDatabase(text, err); invalid != nil {
		return invalid
	} else if needed && p.openDatabase != nil {
		return p.moveToDatabase(ctx, text, output)
	}
	if err != nil {
		return err
	}
	return p.session.RunScript(ctx, all, output)
}

// errorMarker returns the line of a script that has an error, with a caret below the position.
func errorMarker(text string, at session.Position) string {
	lines := strings.Split(text, "\n")
	if at.Line < 1 || at.Line > len(lines) || strings.TrimSpace(lines[at.Line-1]) == "" {
		return ""
	}
	line := strings.ReplaceAll(lines[at.Line-1], "\t", " ")
	return "  " + line + "\n  " + strings.Repeat(" ", max(at.Column-1, 0)) + "^\n"
}

// interrupts records Ctrl-C and turns it into an empty line. The line editor would treat it as the end of the input.
type interrupts struct {
	io.ReadWriter
	hit  bool
	left []byte
}

func (r *interrupts) Read(b []byte) (int, error) {
	if len(r.left) == 0 {
		n, err := r.ReadWriter.Read(b)
		at := bytes.IndexByte(b[:n], 3)
		if at < 0 {
			return n, err
		}
		const toEnd, deleteLine = 5, 21
		r.hit = true
		r.left = []byte{toEnd, deleteLine, '\r'}
	}
	n := copy(b, r.left)
	r.left = r.left[n:]
	return n, nil
}

// history holds the lines that were entered, the latest last.
type history struct {
	path  string
	lines []string
}

// maxHistory is the maximum number of lines in a history.
const maxHistory = 1000

// Add adds a line, unless it repeats the last one.
func (h *history) Add(line string) {
	if line = strings.TrimRight(line, " "); line == "" || len(line) > 10_000 || len(h.lines) > 0 && h.lines[len(h.lines)-1] == line {
		return
	}
	h.lines = append(h.lines, line)
	h.lines = h.lines[max(len(h.lines)-maxHistory, 0):]
}

// Len returns the number of lines.
func (h *history) Len() int { return len(h.lines) }

// At returns a line, counting from the latest.
func (h *history) At(i int) string { return h.lines[len(h.lines)-1-i] }

func (h *history) load() {
	b, err := os.ReadFile(h.path)
	if err != nil {
		return // There is no history yet.
	}
	for line := range strings.SplitSeq(string(b), "\n") {
		h.Add(line)
	}
}

func (h *history) save() error {
	if h.path == "" {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(h.path), 0o700); err != nil {
		return fmt.Errorf("cannot save the history: %w", err)
	}
	if err := os.WriteFile(h.path, []byte(strings.Join(h.lines, "\n")+"\n"), 0o600); err != nil {
		return fmt.Errorf("cannot save the history: %w", err)
	}
	return nil
}

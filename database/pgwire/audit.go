package pgwire

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/parse"
)

// definitions returns, for each of the n statements in a valid text, its own text if [Options.Audit] wants it, or else "".
func (c *conn) definitions(text string, n int) []string {
	all := make([]string, n)
	if c.server.options.Audit == nil || n == 1 && startsWith(text, "select", "insert", "update", "delete", "with", "begin", "commit") {
		return all
	}
	commands, _ := parse.ParseCommands(text, func(p parse.Parameter) parse.Expr { return &parse.Null{Place: p.Place} })
	starts := make([]int, len(commands))
	previous := parse.Place{Line: 1, Column: 1}
	offset := 0
	for i, command := range commands {
		relative := command.At()
		if relative.Line == previous.Line {
			relative.Column -= previous.Column - 1
		}
		relative.Line -= previous.Line - 1
		offset += relative.In(text[offset:])
		previous = command.At()
		starts[i] = offset
	}
	for i, command := range slices.Backward(commands) {
		own := text[starts[i]:]
		if _, toFile := command.(*parse.Copy); toFile || startsWith(own, "create", "alter", "drop", "truncate", "refresh", "comment", "replicate") {
			all[i] = strings.TrimRight(own, "; \t\r\n")
		}
		text = text[:starts[i]]
	}
	return all
}

// audit reports the outcome of a portal's statement, if that is a definition.
func (c *conn) audit(p *portal, err error) {
	if p.definition == "" {
		return
	}
	command := strings.ToUpper(strings.Fields(p.definition)[0])
	if err == nil && strings.HasPrefix(p.result.Tag, command) { // CREATE TABLE AS has the tag SELECT.
		command = strings.TrimRight(p.result.Tag, " 0123456789")
	}
	c.server.options.Audit(c.life, c.database, command, p.definition, err)
}

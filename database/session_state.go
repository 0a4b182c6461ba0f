package database

import "github.com/weirflow/weir/table"

// SessionState is what a session takes along when it moves from a standby to the primary. It can be encoded as JSON.
type SessionState struct {
	Database, User    string
	ProcessID         int32
	Initial, Settings map[string]string
	// Prepared has nil for an empty statement.
	Prepared    map[string]*preparedState
	Transaction *openTransaction
}

type preparedState struct {
	Text  string
	Index int
	Types []table.Type
}

// openTransaction is a transaction that has neither read nor written.
type openTransaction struct {
	Explicit      bool
	Isolation     string
	Initial, Kept map[string]string
	Savepoints    []savepointState
}

type savepointState struct {
	Name           string
	Settings, Kept map[string]string
}

// NeedsPrimary reports whether a session with [ConnOptions.Replica] has become read-write, so that its next statement may write.
func (c *Conn) NeedsPrimary() bool {
	if c.d != c.d.reader || c.options.ReadOnly {
		return false
	} else if t := c.txn; t != nil {
		return !t.readOnly && !t.failed
	}
	return !c.settings.readOnlyByDefault()
}

// CanMove reports whether such a session has no snapshot that ties it to this server. That is normally so, because a transaction
// becomes read-write only before its first query.
func (c *Conn) CanMove() bool { return len(c.cursors) == 0 && (c.txn == nil || c.txn.pinned == nil) }

const readOnlyParameter = "default_transaction_read_only"

func (s *settings) readOnlyByDefault() bool { return s.values[readOnlyParameter] == "on" }

// StartsReadOnly reports whether the transactions of a new session are read-only by default.
func (o ConnOptions) StartsReadOnly() bool {
	value, _ := parameters[readOnlyParameter].check(o.Settings[readOnlyParameter])
	return o.ReadOnly || value == "on"
}

// State returns the state of a session for which [Conn.NeedsPrimary] and [Conn.CanMove] are true.
func (c *Conn) State() *SessionState {
	state := &SessionState{Database: c.d.name, User: c.options.User, ProcessID: c.id, Initial: c.initial.values, Settings: c.settings.values,
		Prepared: map[string]*preparedState{}}
	for name, s := range c.prepared {
		state.Prepared[name] = nil
		if s != nil {
			state.Prepared[name] = &preparedState{Text: s.text, Index: s.index, Types: s.types}
		}
	}
	if t := c.txn; t != nil {
		open := &openTransaction{Explicit: t.explicit, Isolation: t.isolation, Initial: t.initial.values, Kept: t.kept.values}
		for _, p := range t.savepoints {
			open.Savepoints = append(open.Savepoints, savepointState{p.name, p.settings.values, p.kept.values})
		}
		state.Transaction = open
	}
	return state
}

// Resume continues a session of another server. It uses only the callbacks of the options.
func (s *Server) Resume(state *SessionState, o ConnOptions) (*Conn, error) {
	c, err := s.Connect(ConnOptions{Database: state.Database, User: state.User, Notice: o.Notice, Interrupt: o.Interrupt, processID: state.ProcessID})
	if err != nil {
		return nil, err
	}
	c.initial = newSettings(state.Initial)
	c.settings = newSettings(state.Settings)
	for name, p := range state.Prepared {
		if err := c.restorePrepared(name, p); err != nil {
			c.Close()
			return nil, err
		}
	}
	if open := state.Transaction; open != nil {
		c.begin()
		t := c.txn
		t.readOnly = false
		t.explicit = open.Explicit
		t.isolation = open.Isolation
		t.initial = newSettings(open.Initial)
		t.kept = newSettings(open.Kept)
		for _, p := range open.Savepoints {
			t.savepoints = append(t.savepoints, savepoint{p.Name, t.clone(), newSettings(p.Settings), newSettings(p.Kept)})
		}
	}
	return c, nil
}

func (c *Conn) restorePrepared(name string, p *preparedState) error {
	if p == nil {
		return c.Prepare(name, nil)
	}
	all, err := c.Parse(p.Text)
	if err != nil {
		return err
	}
	all[p.Index].types = p.Types
	return c.Prepare(name, all[p.Index])
}

package postgres

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// TestConnectsThroughPools: PgBouncer refuses clients that ask for settings which it cannot keep
// apart, and those are most; and a statement that one client has prepared by name is there for the next one.
func TestConnectsThroughPools(t *testing.T) {
	address, served := startPool(t)
	s := Sink[struct{ A int }]("postgres://u@"+address+"/d?sslmode=disable", "t").(*sink[struct{ A int }])
	conn, err := s.connect(t.Context(), "writer")
	if err != nil {
		t.Fatal(err)
	}
	_, err = conn.Exec(t.Context(), "SELECT $1", "x")
	if err := errors.Join(err, conn.Close(t.Context()), <-served); err != nil {
		t.Error(err)
	}
}

// startPool starts a pool for one client, and says where it is and what came of it.
func startPool(t *testing.T) (address string, served <-chan error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	done := make(chan error, 1)
	go func() { done <- pool(l) }()
	return l.Addr().String(), done
}

// pool answers one client as PgBouncer does by itself.
func pool(l net.Listener) error {
	c, err := l.Accept()
	if err != nil {
		return err
	}
	defer c.Close()
	b := pgproto3.NewBackend(c, c)
	m, err := b.ReceiveStartupMessage()
	if err != nil {
		return err
	}
	start, ok := m.(*pgproto3.StartupMessage)
	if !ok {
		return errors.New("no start")
	}
	for _, name := range slices.Sorted(maps.Keys(start.Parameters)) {
		if !slices.Contains([]string{"user", "database", "application_name", "client_encoding", "DateStyle", "TimeZone", "standard_conforming_strings"}, name) {
			b.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: "08P01", Message: "unsupported startup parameter: " + name})
			return b.Flush()
		}
	}
	if e := start.Parameters["client_encoding"]; e != "UTF8" {
		return fmt.Errorf("the client's texts are in %q", e)
	}
	b.Send(&pgproto3.AuthenticationOk{})
	b.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	for {
		if err := b.Flush(); err != nil {
			return err
		}
		m, err := b.Receive()
		if err != nil {
			return err
		}
		switch m := m.(type) {
		case *pgproto3.Query:
			if strings.HasPrefix(m.String, "COPY") {
				b.Send(&pgproto3.CopyInResponse{OverallFormat: 1})
				continue
			}
			b.Send(&pgproto3.CommandComplete{CommandTag: []byte("BEGIN")})
			b.Send(&pgproto3.ReadyForQuery{TxStatus: 'T'})
		case *pgproto3.Parse:
			if m.Name != "" {
				return fmt.Errorf("statement %q was prepared by name", m.Query)
			}
			b.Send(&pgproto3.ParseComplete{})
			b.Send(&pgproto3.BindComplete{})
			b.Send(&pgproto3.NoData{})
			b.Send(&pgproto3.CommandComplete{CommandTag: []byte("SELECT 0")})
		case *pgproto3.Sync:
			b.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		case *pgproto3.CopyFail:
			b.Send(&pgproto3.ErrorResponse{Severity: "ERROR", Code: "57014", Message: "COPY from stdin failed: " + m.Message})
			b.Send(&pgproto3.ReadyForQuery{TxStatus: 'E'})
		case *pgproto3.Terminate:
			return nil
		}
	}
}

// TestDamagedStagedFile: what is wrong with a staged file stays wrong, and is not the server's fault.
func TestDamagedStagedFile(t *testing.T) {
	address, served := startPool(t)
	staging := &sinktest.Staging{}
	w, err := staging.Create(t.Context(), "rows")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write([]byte("rows")); err != nil {
		t.Fatal(err)
	}
	file, err := w.Commit()
	if err != nil {
		t.Fatal(err)
	}
	staging.Damage = func([]byte) []byte { return []byte("xxxx") }
	s := Sink[struct{ A int }]("postgres://u@"+address+"/d?sslmode=disable", "t").(*sink[struct{ A int }])
	c := newCommitter(&s.options, s.columns(), &operator.CommitterContext{Staging: staging})
	conn, err := s.connect(t.Context(), "committer")
	if err != nil {
		t.Fatal(err)
	}
	tx, err := conn.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	err = s.failure("committing", c.copy(t.Context(), tx, `"t"`, s.columns(), rowFile{File: file, Rows: 1}))
	if flow.FailureOf(err).Retryable || !strings.Contains(err.Error(), "does not match its checksum") || !strings.Contains(err.Error(), "checkpoint storage") {
		t.Error(err)
	}
	if err := errors.Join(conn.Close(t.Context()), <-served); err != nil {
		t.Error(err)
	}
}

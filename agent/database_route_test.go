package agent

import (
	"bytes"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/web/token"
)

// scriptedConn has all its input from the start.
type scriptedConn struct {
	net.Conn
	in  io.Reader
	out bytes.Buffer
}

func (c *scriptedConn) Read(p []byte) (int, error)  { return c.in.Read(p) }
func (c *scriptedConn) Write(p []byte) (int, error) { return c.out.Write(p) }
func (*scriptedConn) SetDeadline(time.Time) error   { return nil }

func TestDatabaseRouting(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tokens")
	passwords := map[token.Role]string{}
	for _, role := range []token.Role{token.Read, token.Data, token.Submit} {
		var err error
		if passwords[role], err = token.Create(file, string(role), role, time.Now(), time.Time{}); err != nil {
			t.Fatal(err)
		}
	}
	tokens, err := token.Open(file, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		role    token.Role
		options string
		local   bool
	}{
		{token.Data, "", true}, {token.Submit, "", false}, {token.Read, "", false}, {"unknown", "", false},
		{token.Submit, "-c default_transaction_read_only=TRUE", true}, {token.Submit, "-c default_transaction_read_only=off", false},
	} {
		startup := pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: map[string]string{"user": "u", "options": c.options}}
		sent, _ := startup.Encode(nil)
		sent, _ = (&pgproto3.PasswordMessage{Password: passwords[c.role]}).Encode(sent)
		client := &scriptedConn{in: bytes.NewReader(sent)}
		server := &scriptedConn{in: strings.NewReader(passwordRequest)}
		o, err := readOpening(client, tokens)
		if err == nil {
			err = o.replay(client, server)
		}
		io.Copy(server, client)
		io.Copy(client, server)
		if err != nil || o.local != c.local || !bytes.Equal(server.out.Bytes(), sent) || client.out.String() != passwordRequest {
			t.Errorf("%+v: local is %t, %v; the server got %q, and the client %q", c, o.local, err, &server.out, &client.out)
		}
	}
	for _, sent := range []string{"", "\x00\x00\x00\x00", "\x00\x00\x00\x05x", "GET / HTTP/1.1\r\n"} {
		if _, err := readOpening(&scriptedConn{in: strings.NewReader(sent)}, tokens); err == nil {
			t.Errorf("%q was accepted", sent)
		}
	}
}

func TestDatabaseServicesNeedTheKey(t *testing.T) {
	s := &sqlServer{key: []byte("ours")}
	if err := s.checkPeer(&scriptedConn{}, s.proof()); err != nil {
		t.Error(err)
	}
	for _, proof := range []string{"", " ", " " + (&sqlServer{key: []byte("theirs")}).proof()} {
		if _, _, err := s.openRelayed(t.Context(), &scriptedConn{}, string(serviceChild)+proof); err == nil || !strings.Contains(err.Error(), "different keys") {
			t.Errorf("%q: got %v", proof, err)
		}
	}
}

func TestDatabaseSwitchPrefersCurrentStandbys(t *testing.T) {
	servers := make([]gossip.Member, 3)
	for i, id := range []api.NodeID{"copying", "lagging", "current"} {
		servers[i].Node.ID = id
	}
	sortByStandby(servers, []api.Standby{{}, {Ready: true, LagSeconds: 5}, {Ready: true}})
	if servers[0].Node.ID != "current" || servers[1].Node.ID != "lagging" {
		t.Errorf("got %+v", servers)
	}
}

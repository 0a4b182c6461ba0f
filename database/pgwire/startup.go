package pgwire

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/database"
)

const (
	cancelRequest = 1234<<16 | 5678
	sslRequest    = 1234<<16 | 5679
	gssRequest    = 1234<<16 | 5680
	// maxStartupMessage limits the messages of a client that is not authenticated.
	maxStartupMessage = 10_000
	// tlsHandshake is the first byte of a TLS connection.
	tlsHandshake = 0x16
)

// start runs the start-up phase. It reads without a buffer, so that no bytes that were sent before a TLS handshake can
// be taken for encrypted ones.
func (c *conn) start() error {
	s := c.server
	defer s.starting.Add(-1)
	if s.starting.Add(1) > int64(s.options.MaxConnections)+spareStartups {
		return s.tooManyConnections()
	}
	version, body, err := c.negotiateEncryption()
	switch {
	case err != nil:
		return err
	case version == cancelRequest:
		if len(body) > 4 && !s.Cancel(be.Uint32(body), body[4:]) && s.options.ForwardCancel != nil {
			s.options.ForwardCancel(c.life, be.Uint32(body), body[4:])
		}
		return errClosed
	case version>>16 != 3:
		return fatalf("0A000", "unsupported frontend protocol %d.%d: the server supports 3.0 to 3.2", version>>16, version&0xffff)
	case s.options.RequireTLS && !c.encrypted():
		return fatalf("28000", "the server requires TLS").WithHint("connect with sslmode=verify-full or sslmode=require")
	}
	options, extensions, err := startupOptions(body)
	if err != nil {
		return err
	}
	if version > pgproto3.ProtocolVersion32 || extensions != nil {
		version = min(version, pgproto3.ProtocolVersion32)
		// Despite its name, the field has the major version too.
		c.send(&pgproto3.NegotiateProtocolVersion{NewestMinorProtocol: version, UnrecognizedOptions: extensions})
	}
	if options.ReadOnly, err = c.authenticate(options.User); err != nil {
		return err
	}
	keySize := 4
	if version == pgproto3.ProtocolVersion32 {
		keySize = 32
	}
	c.key = make([]byte, keySize)
	rand.Read(c.key)
	c.send(&pgproto3.AuthenticationOk{})
	c.database = options.Database
	options.Replica = s.options.DialPrimary != nil && options.StartsReadOnly() && !c.wantsReservedSlot()
	options.Notice = c.notice
	options.Interrupt = c.interrupt
	if c.db, err = s.options.Server.Connect(options); err != nil {
		return err
	} else if err := c.enter(); err != nil {
		return err
	}
	c.reportSettings()
	c.send(&pgproto3.BackendKeyData{ProcessID: c.id, SecretKey: c.key})
	return c.ready()
}

// wantsReservedSlot reports whether the client is the agent, which monitors the primary itself.
func (c *conn) wantsReservedSlot() bool {
	slot, ok := c.net.(interface{ Reserved() bool })
	return ok && slot.Reserved()
}

func (c *conn) encrypted() bool {
	if proxied, ok := c.net.(interface{ Encrypted() bool }); ok {
		return proxied.Encrypted()
	}
	_, ok := c.net.(*tls.Conn)
	return ok
}

// negotiateEncryption answers requests for encryption, and returns the first other packet.
func (c *conn) negotiateEncryption() (code uint32, body []byte, err error) {
	config := c.server.options.TLS
	var seen []uint32
	for {
		var length [4]byte
		if _, err := io.ReadFull(c.net, length[:]); err != nil {
			return 0, nil, errClosed
		}
		if length[0] == tlsHandshake && config != nil && !c.encrypted() { // sslnegotiation=direct
			if err := c.startTLS(&prefixedConn{c.net, io.MultiReader(bytes.NewReader(length[:]), c.net)}); err != nil {
				return 0, nil, err
			}
			continue
		}
		if body, err = c.readStartupBody(length[:], 4); err != nil {
			return 0, nil, err
		}
		code = binary.BigEndian.Uint32(body)
		if code != sslRequest && code != gssRequest || slices.Contains(seen, code) {
			return code, body[4:], nil
		}
		seen = append(seen, code)
		if code == gssRequest || config == nil || c.encrypted() {
			c.out = append(c.out, 'N')
			err = c.flush()
		} else {
			c.out = append(c.out, 'S')
			if c.flush() == nil {
				err = c.startTLS(c.net)
			}
		}
		if err != nil {
			return 0, nil, err
		}
	}
}

// prefixedConn is a connection whose first bytes have been put back.
type prefixedConn struct {
	net.Conn
	in io.Reader
}

func (c *prefixedConn) Read(p []byte) (int, error) { return c.in.Read(p) }

func (c *conn) startTLS(plain net.Conn) error {
	encrypted := tls.Server(plain, c.server.options.TLS)
	if err := encrypted.HandshakeContext(c.life); err != nil {
		c.server.options.Log.Debug("the TLS handshake of a PostgreSQL client failed", "client", plain.RemoteAddr(), "error", err)
		return errClosed
	}
	c.net = encrypted
	return nil
}

// readStartupBody reads what follows a length field, which must be at least least bytes.
func (c *conn) readStartupBody(length []byte, least int64) ([]byte, error) {
	size := int64(binary.BigEndian.Uint32(length)) - 4
	if size < least || size > maxStartupMessage {
		return nil, fatalf("08P01", "invalid length of startup packet").WithHint("this port speaks the PostgreSQL protocol")
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(c.net, body); err != nil {
		return nil, errClosed
	}
	return body, nil
}

// startupOptions decodes the parameters of a StartupMessage, and returns the protocol extensions that it asks for.
// pgproto3 cannot, because it rejects the versions that need negotiation.
func startupOptions(body []byte) (o database.ConnOptions, extensions []string, err error) {
	fields := strings.Split(string(body), "\x00")
	n := len(fields) - 2
	if n < 0 || n%2 != 0 || fields[n] != "" || fields[n+1] != "" {
		return o, nil, fatalf("08P01", "invalid startup packet layout")
	} else if err := checkText(strings.Join(fields, " ")); err != nil {
		return o, nil, err
	}
	o.Settings = map[string]string{}
	switches := ""
	for pair := range slices.Chunk(fields[:n], 2) {
		switch name, value := pair[0], pair[1]; {
		case name == "user":
			o.User = value
		case name == "database":
			o.Database = value
		case name == "options":
			switches = value
		case name == "replication":
			if on, ok := connector.ParseBool(value); on || !ok {
				return o, nil, fatalf("0A000", "replication connections are not supported").WithHint("read changes with SUBSCRIBE")
			}
		case strings.HasPrefix(name, "_pq_."):
			extensions = append(extensions, name)
		default:
			o.Settings[strings.ToLower(name)] = value
		}
	}
	if o.User == "" {
		return o, nil, fatalf("28000", "no user name specified in startup packet")
	}
	if o.Database == "" {
		o.Database = database.DefaultName
	}
	return o, extensions, addSwitches(o.Settings, switches)
}

// addSwitches adds the settings of the parameter options, such as "-c search_path=a --statement-timeout=5s". Settings
// that exist take precedence.
func addSwitches(settings map[string]string, switches string) error {
	const escapedSpace = "\x00"
	words := strings.Fields(strings.NewReplacer(`\\`, `\`, `\ `, escapedSpace, `\`, "").Replace(switches))
	found := map[string]string{}
	for i := 0; i < len(words); i++ {
		word := words[i]
		if word == "-c" && i+1 < len(words) {
			i++
			word += words[i]
		}
		name, value, ok := strings.Cut(strings.ReplaceAll(word, escapedSpace, " "), "=")
		if !ok || !strings.HasPrefix(name, "-c") && !strings.HasPrefix(name, "--") {
			return fatalf("42601", "invalid command-line argument for server process: %s", name).WithHint("write options as -c name=value")
		}
		found[strings.ToLower(strings.ReplaceAll(name[2:], "-", "_"))] = value
	}
	for name, value := range found {
		if _, ok := settings[name]; !ok {
			settings[name] = value
		}
	}
	return nil
}

func (c *conn) authenticate(user string) (readOnly bool, err error) {
	check := c.server.options.Authenticate
	if check == nil {
		return false, nil
	}
	c.send(&pgproto3.AuthenticationCleartextPassword{})
	if err := c.flush(); err != nil {
		return false, err
	}
	var header [5]byte
	if _, err := io.ReadFull(c.net, header[:]); err != nil || header[0] == 'X' {
		return false, errClosed // psql disconnects to prompt for the password.
	} else if header[0] != 'p' {
		return false, fatalf("08P01", "expected password response, got message type %d", header[0])
	}
	body, err := c.readStartupBody(header[1:], 1)
	if err != nil {
		return false, err
	}
	var m pgproto3.PasswordMessage
	if m.Decode(body) != nil {
		return false, malformed("password")
	}
	ctx, cancel := context.WithTimeout(c.life, c.server.startupTimeout)
	defer cancel()
	if readOnly, err = check(ctx, user, m.Password); err == nil {
		return readOnly, nil
	}
	c.server.options.Log.Warn("a PostgreSQL client failed to authenticate", "client", c.net.RemoteAddr(), "error", err)
	if e := (*database.Error)(nil); errors.As(err, &e) {
		return false, e
	}
	return false, fatalf("28P01", "password authentication failed for user %q: %v", user, err)
}

package mysql

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	gomysql "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirflow/weir/connector/confine"
)

// server is where a database is, and how to get in.
type server struct {
	host, address, user, password, database string

	tls *tls.Config
	// parameters are those of the URL that configure TLS, in a canonical form.
	parameters string

	charsets charsetCache
}

const urlForm = `it must look like "mysql://user:password@host:3306/database", and in a password "/", "#" and "%" are written as %2F, %23 and %25`

// parseURL reads the URL of a database. Its error has nothing of it: some part may be the password.
func parseURL(text string) (*server, error) {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.Scheme != "mysql" && u.Scheme != "mariadb" {
		return nil, errors.New("the URL cannot be parsed: " + urlForm)
	}
	s := &server{host: u.Hostname(), user: u.User.Username(), database: strings.TrimPrefix(u.Path, "/")}
	s.address = net.JoinHostPort(s.host, cmp.Or(u.Port(), "3306"))
	s.password, _ = u.User.Password()
	if s.database == "" {
		return nil, errors.New("the URL names no database: " + urlForm)
	}
	for key, values := range u.Query() {
		switch value := values[0]; {
		case key == "tls" && value == "true":
			s.secure()
		case key == "tls" && value == "skip-verify":
			s.secure().InsecureSkipVerify = true
		case key == "tls" && value == "false", key == "useSSL" && value == "false": // The latter is JDBC's.
		case key == "ca":
			pem, err := confine.ReadFile(value)
			if err != nil {
				return nil, fmt.Errorf("the certificate that the URL names: %w", err)
			}
			s.secure().RootCAs = x509.NewCertPool()
			if !s.tls.RootCAs.AppendCertsFromPEM(pem) {
				return nil, fmt.Errorf("the file %s, which the URL names, contains no PEM certificate", value)
			}
		default:
			return nil, fmt.Errorf("the URL parameter %q or its value is unknown; the supported parameters are tls=true, tls=skip-verify, tls=false and ca=FILE", key)
		}
	}
	if s.tls != nil {
		s.parameters = u.Query().Encode()
	}
	return s, nil
}

func (s *server) secure() *tls.Config {
	if s.tls == nil {
		s.tls = &tls.Config{ServerName: s.host, MinVersion: tls.VersionTLS12}
	}
	return s.tls
}

// session is a connection for statements.
type session struct {
	*client.Conn
	charsets *charsetCache // of the server
}

const (
	// connectWait is how long a connection may take to come about.
	connectWait = 15 * time.Second
	// settings are those of all connections. Strict mode makes an error of what would be cut off or changed without a word.
	settings = "SET NAMES utf8mb4, SESSION sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION', SESSION time_zone = '+00:00'"
)

func (s *server) connect(ctx context.Context) (*session, error) {
	within, cancel := context.WithTimeout(ctx, connectWait)
	defer cancel()
	stop := func() bool { return true }
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, network, address)
		if err == nil { // the library's greeting knows no context
			stop = context.AfterFunc(within, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
		}
		return conn, err
	}
	conn, err := client.ConnectWithDialer(within, "tcp", s.address, s.user, s.password, s.database, dial, func(c *client.Conn) error {
		// What is read by feed has an end that all servers know.
		c.UnsetCapability(gomysql.CLIENT_DEPRECATE_EOF | gomysql.CLIENT_QUERY_ATTRIBUTES)
		c.SetAttributes(map[string]string{"program_name": "weir"})
		if s.tls != nil {
			c.SetTLSConfig(s.tls.Clone())
		}
		return nil
	})
	stop()
	if err != nil {
		return nil, s.failure("connecting", err)
	}
	c := &session{conn, &s.charsets}
	if err := c.do(ctx, settings); err != nil {
		return nil, errors.Join(s.failure("connecting", err), c.Close())
	}
	return c, nil
}

// Close takes leave of the server, which counts and logs the connections that it has lost.
func (c *session) Close() error {
	_ = c.SetWriteDeadline(time.Now().Add(time.Second))
	c.ResetSequence()
	_ = c.WritePacket([]byte{0, 0, 0, 0, gomysql.COM_QUIT}) // it fills in the first four
	_ = c.Conn.Close()                                      // whatever was asked for was answered before
	return nil
}

// within ends what the connection waits for when ctx ends. What it returns ends that.
func (c *session) within(ctx context.Context) func() {
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	return func() { stop() }
}

// ask runs a statement, and gives its rows as texts. NULL is "".
func (c *session) ask(ctx context.Context, sql string) ([][]string, error) {
	defer c.within(ctx)()
	r, err := c.Execute(sql)
	if err != nil {
		if why := context.Cause(ctx); why != nil {
			err = fmt.Errorf("%w: %w", why, err)
		}
		return nil, err
	}
	if r.Resultset == nil {
		return nil, nil
	}
	rows := make([][]string, len(r.Values))
	for i := range r.Values {
		rows[i] = make([]string, len(r.Fields))
		for k := range r.Fields {
			text, err := r.GetString(i, k)
			if err != nil {
				return nil, err
			}
			rows[i][k] = strings.Clone(text)
		}
	}
	return rows, nil
}

// one is the first value of a statement's result, "" where there is none.
func (c *session) one(ctx context.Context, sql string) (string, error) {
	rows, err := c.ask(ctx, sql)
	if err != nil || len(rows) == 0 {
		return "", err
	}
	return rows[0][0], nil
}

func (c *session) do(ctx context.Context, statements ...string) error {
	for _, sql := range statements {
		if _, err := c.ask(ctx, sql); err != nil {
			return err
		}
	}
	return nil
}

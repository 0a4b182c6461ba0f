package restclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
)

// Login obtains tokens by the OAuth 2.0 client credentials flow (RFC 6749, section 4.4), and renews each one before it
// expires.
type Login struct {
	server string
	form   url.Values
	mu     struct {
		sync.Mutex
		token string
		until time.Time
	}
}

// NewLogin returns a login at the token endpoint server.
func NewLogin(server, id, secret string, scopes []string) *Login {
	l := &Login{server: server, form: url.Values{"grant_type": {"client_credentials"}, "client_id": {id}, "client_secret": {secret}}}
	if len(scopes) > 0 {
		l.form.Set("scope", strings.Join(scopes, " "))
	}
	return l
}

// token returns the bearer token of a request, or "".
func (c *Client) token(ctx context.Context) (string, error) {
	l := c.Login
	if l == nil {
		return c.Token, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Now().Before(l.mu.until) {
		return l.mu.token, nil
	}
	token, life, err := c.newToken(ctx)
	if err != nil {
		return "", fmt.Errorf("logging in at %s: %w", Redacted(l.server), err)
	}
	l.mu.token = token
	l.mu.until = time.Now().Add(life * 4 / 5)
	return token, nil
}

// lifetime is that of a token whose server does not state it.
const lifetime = 10 * time.Minute

func (c *Client) newToken(ctx context.Context) (token string, life time.Duration, err error) {
	form := c.Login.form.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.Login.server, strings.NewReader(form))
	if err != nil {
		return "", 0, errors.New("its URL cannot be parsed")
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if c.Login.server == c.URL+"/v1/oauth/tokens" { // The headers and the signature are for the catalog only.
		if err := c.authenticate(req, "", []byte(form)); err != nil {
			return "", 0, err
		}
	}
	resp, err := c.HTTP.Do(req)
	if err != nil {
		return "", 0, fmt.Errorf("%w: %w", store.ErrTemporary, err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil {
		return "", 0, fmt.Errorf("%w: %w", store.ErrTemporary, err)
	}
	var answer struct {
		Token   string `json:"access_token"`
		Seconds int64  `json:"expires_in"`
		Error   string `json:"error"`
		Reason  string `json:"error_description"`
	}
	_ = json.Unmarshal(data, &answer) // A proxy may respond in another format.
	switch {
	case resp.StatusCode >= 500 || resp.StatusCode == http.StatusTooManyRequests:
		return "", 0, fmt.Errorf("%w: status %d", store.ErrTemporary, resp.StatusCode)
	case resp.StatusCode != http.StatusOK || answer.Token == "":
		text := c.secrets(req, c.Login.form.Get("client_secret")).String(strings.TrimSpace(answer.Error + " " + answer.Reason))
		return "", 0, fmt.Errorf("%w: status %d, %s; check the client id, the client secret and the scope", ErrRefused, resp.StatusCode, text)
	}
	if life = time.Duration(answer.Seconds) * time.Second; life <= 0 {
		life = lifetime
	}
	return answer.Token, life, nil
}

// forget makes the next request log in again.
func (l *Login) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.until = time.Time{}
}

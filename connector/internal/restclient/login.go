package restclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
)

// Login obtains tokens by the OAuth 2.0 client credentials flow (RFC 6749, section 4.4), and renews each one before it
// expires.
type Login struct {
	server string
	form   url.Values
}

// NewLogin returns a login at the token endpoint server. id is "" for a server that takes only a secret.
func NewLogin(server, id, secret string, scopes []string) *Login {
	return &Login{server, url.Values{"grant_type": {"client_credentials"}, "client_id": {id}, "client_secret": {secret},
		"scope": {strings.Join(scopes, " ")}}}
}

var tokens Cache[string]

// token returns the bearer token of a request, or "". It logs in again if the current token is the rejected one.
func (c *Client) token(ctx context.Context, rejected string) (string, error) {
	if c.Login == nil {
		return c.Token, nil
	}
	token, err := tokens.Get(ctx, c, "", func(token string) bool { return token == rejected }, c.newToken)
	if err != nil {
		return "", fmt.Errorf("logging in at %s: %w", Redacted(c.Login.server), err)
	}
	return token, nil
}

// WithToken returns a client that sends the given token instead of its own, unless that is "".
func (c *Client) WithToken(token string) *Client {
	other := *c
	if token != "" {
		other.Token = token
		other.Login = nil
	}
	return &other
}

// lifetime is that of a token whose server does not state it.
const lifetime = 10 * time.Minute

// newToken logs in, and returns the time after which the token should be renewed.
func (c *Client) newToken(ctx context.Context) (token string, life time.Duration, err error) {
	fields := maps.Clone(c.Login.form)
	maps.Copy(fields, c.LoginParameters)
	maps.DeleteFunc(fields, func(_ string, values []string) bool { return values[0] == "" })
	form := fields.Encode()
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
	case resp.StatusCode >= 500 || resp.StatusCode == http.StatusTooManyRequests || resp.StatusCode == http.StatusRequestTimeout:
		return "", 0, fmt.Errorf("%w: status %d", store.ErrTemporary, resp.StatusCode)
	case resp.StatusCode != http.StatusOK || answer.Token == "":
		text := c.secrets(req, c.Login.form.Get("client_secret")).String(strings.TrimSpace(answer.Error + " " + answer.Reason))
		return "", 0, fmt.Errorf("%w: status %d, %s; check the client id, the client secret and the scope", ErrRefused, resp.StatusCode, text)
	}
	if life = time.Duration(answer.Seconds) * time.Second; life <= 0 {
		life = lifetime
	}
	return answer.Token, life * 4 / 5, nil
}

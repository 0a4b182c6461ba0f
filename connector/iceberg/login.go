package iceberg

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

// Login authenticates with the OAuth 2.0 client credentials flow (RFC 6749, section 4.4), and renews each token before
// it expires. server is the URL of the token endpoint; "" means the catalog's own endpoint, /v1/oauth/tokens. The
// scopes depend on the catalog: Polaris requires PRINCIPAL_ROLE:ALL.
func Login(server, id, secret string, scopes ...string) RESTOption {
	return func(r *rest) {
		r.login = &login{server: server, form: url.Values{"grant_type": {"client_credentials"}, "client_id": {id}, "client_secret": {secret}}}
		if len(scopes) > 0 {
			r.login.form.Set("scope", strings.Join(scopes, " "))
		}
	}
}

// login has the token of a client.
type login struct {
	server string
	form   url.Values
	mu     struct {
		sync.Mutex
		token string
		until time.Time
	}
}

// authorization is the header of a request, "" if there is none.
func (r *rest) authorization(ctx context.Context) (string, error) {
	if r.login == nil {
		if r.token == "" {
			return "", nil
		}
		return "Bearer " + r.token, nil
	}
	l := r.login
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Now().Before(l.mu.until) {
		return "Bearer " + l.mu.token, nil
	}
	server := l.server
	if server == "" {
		server = r.url + "/v1/oauth/tokens"
	}
	token, life, err := r.newToken(ctx, server)
	if err != nil {
		return "", fmt.Errorf("iceberg: logging in at %s: %w", redacted(server), err)
	}
	l.mu.token, l.mu.until = token, time.Now().Add(life*4/5)
	return "Bearer " + token, nil
}

// lifetime is that of a token whose server does not say it.
const lifetime = 10 * time.Minute

func (r *rest) newToken(ctx context.Context, server string) (token string, life time.Duration, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, server, strings.NewReader(r.login.form.Encode()))
	if err != nil {
		return "", 0, errors.New("its URL cannot be parsed")
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := r.client.Do(req)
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
	_ = json.Unmarshal(data, &answer) // A proxy may answer in another way.
	switch {
	case resp.StatusCode >= 500 || resp.StatusCode == http.StatusTooManyRequests:
		return "", 0, fmt.Errorf("%w: status %d", store.ErrTemporary, resp.StatusCode)
	case resp.StatusCode != http.StatusOK || answer.Token == "":
		return "", 0, fmt.Errorf("%w: status %d, %s; check the client id, the client secret and the scope", errRefused, resp.StatusCode, strings.TrimSpace(answer.Error+" "+answer.Reason))
	}
	if life = time.Duration(answer.Seconds) * time.Second; life <= 0 {
		life = lifetime
	}
	return answer.Token, life, nil
}

// forget has the next request log in again.
func (r *rest) forget() {
	r.login.mu.Lock()
	defer r.login.mu.Unlock()
	r.login.mu.until = time.Time{}
}

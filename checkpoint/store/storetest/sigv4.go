package storetest

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// Signature describes a valid AWS Signature Version 4.
type Signature struct {
	Key, Region, Service string
	// Headers has the names of the signed headers, in lower case.
	Headers []string
}

var authorization = regexp.MustCompile(
	`^AWS4-HMAC-SHA256 Credential=([^/]+)/((\d{8})/([^/]+)/([^/]+)/aws4_request), ?SignedHeaders=([^,]+), ?Signature=([0-9a-f]{64})$`)

// VerifySigV4 checks the signature of a request that a server has received, as "Create a signed AWS API request" in the
// IAM User Guide defines it. It shares no code with the clients. secret returns the secret of an access key id. The age
// of the signature and the signatures of chunks are not checked.
func VerifySigV4(r *http.Request, secret func(key string) string) (Signature, error) {
	m := authorization.FindStringSubmatch(r.Header.Get("Authorization"))
	if m == nil {
		return Signature{}, errors.New("the request has no signature")
	}
	s := Signature{Key: m[1], Region: m[4], Service: m[5], Headers: strings.Split(m[6], ";")}
	scope := m[2]
	date := r.Header.Get("X-Amz-Date")
	if !strings.HasPrefix(date, m[3]) || !slices.Contains(s.Headers, "host") || !slices.IsSorted(s.Headers) {
		return s, errors.New("the date or the list of signed headers is invalid")
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return s, err
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	path, query, _ := strings.Cut(r.RequestURI, "?")
	payload := fmt.Sprintf("%x", sha256.Sum256(body))
	declared := r.Header.Get("X-Amz-Content-Sha256")
	if s.Service == "s3" { // Only S3 encodes the path once, and accepts payloads without a hash.
		path = r.URL.Path
		if declared == "UNSIGNED-PAYLOAD" || strings.HasPrefix(declared, "STREAMING-") {
			payload = declared
		}
	}
	lines := []string{r.Method, strings.ReplaceAll(uriEncode(path), "%2F", "/"), canonicalQuery(query)}
	for _, name := range s.Headers {
		value := strings.Join(r.Header.Values(name), ",")
		if name == "host" {
			value = r.Host
		}
		lines = append(lines, name+":"+strings.Join(strings.Fields(value), " "))
	}
	canonical := strings.Join(append(lines, "", m[6], payload), "\n")
	key := []byte("AWS4" + secret(s.Key))
	for _, text := range append(strings.Split(scope, "/"), fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", date, scope, sha256.Sum256([]byte(canonical)))) {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(text))
		key = h.Sum(nil)
	}
	if hex.EncodeToString(key) != m[7] {
		return s, fmt.Errorf("the signature does not match.\n\nThe Canonical String for this request should have been\n'%s'", canonical)
	}
	return s, nil
}

// uriEncode escapes all bytes but the unreserved characters of RFC 3986.
func uriEncode(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

func canonicalQuery(query string) string {
	values, _ := url.ParseQuery(query) // The signature of an invalid query does not match.
	var pairs [][2]string
	for name, list := range values {
		for _, v := range list {
			pairs = append(pairs, [2]string{uriEncode(name), uriEncode(v)})
		}
	}
	slices.SortFunc(pairs, func(a, b [2]string) int { return cmp.Or(strings.Compare(a[0], b[0]), strings.Compare(a[1], b[1])) })
	texts := make([]string, len(pairs))
	for i, p := range pairs {
		texts[i] = p[0] + "=" + p[1]
	}
	return strings.Join(texts, "&")
}

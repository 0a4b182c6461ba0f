package weirstore

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// Scope lists the prefixes of the keys that a client may use. The zero value allows nothing.
type Scope struct {
	// Who names the client in errors.
	Who string `json:"who"`
	// Write includes the permission to read.
	Write []string `json:"write,omitempty"`
	Read  []string `json:"read,omitempty"`
}

// JobPrefixes returns the prefixes of the checkpoints and savepoints of all jobs.
func JobPrefixes() []string { return []string{"jobs/", "savepoints/"} }

// JobScope returns the scope of a job's executors: its checkpoints, its savepoints, and the savepoint from which it starts.
func JobScope(job, from string) Scope {
	s := Scope{Who: "job " + job}
	for _, prefix := range JobPrefixes() {
		s.Write = append(s.Write, prefix+job+"/")
	}
	if prefix, err := Prefix(from); err == nil && SavepointJob(from) != "" {
		s.Read = []string{prefix}
	}
	return s
}

// SavepointJob returns JOB for a location weir://savepoints/JOB/NAME, and otherwise "".
func SavepointJob(location string) string {
	prefix, err := Prefix(location)
	rest, below := strings.CutPrefix(Root+prefix, Savepoints+"/")
	job, name, _ := strings.Cut(rest, "/")
	if err != nil || !below || name == "" {
		return ""
	}
	return job
}

// Token returns a token that [ScopeOf] accepts with the same secret.
func (s Scope) Token(secret []byte) string {
	data, _ := json.Marshal(s) // It has only strings.
	return base64.RawURLEncoding.EncodeToString(append(signature(secret, data), data...))
}

func signature(secret, data []byte) []byte {
	mac := hmac.New(sha256.New, secret)
	mac.Write(data)
	return mac.Sum(nil)
}

// ScopeOf returns the scope of a token. That of an invalid token allows nothing.
func ScopeOf(token string, secret []byte) (s Scope) {
	data, err := base64.RawURLEncoding.DecodeString(token)
	valid := err == nil && len(data) > sha256.Size && hmac.Equal(data[:sha256.Size], signature(secret, data[sha256.Size:]))
	if !valid || json.Unmarshal(data[sha256.Size:], &s) != nil {
		return Scope{Who: "a process without a valid token"}
	}
	return s
}

// Restrict returns a handler that passes on only what the scope allows.
func (s Scope) Restrict(h Handler) Handler {
	readable := slices.Concat(s.Write, s.Read)
	slices.Sort(readable)
	r := &restricted{Scope: s, next: h}
	for _, prefix := range readable {
		if !covers(r.readable, prefix) {
			r.readable = append(r.readable, prefix)
		}
	}
	return r
}

type restricted struct {
	Scope
	next Handler
	// readable is sorted, and its prefixes do not overlap.
	readable []string
}

func covers(prefixes []string, key string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

func (r *restricted) Do(ctx context.Context, q *Request) (Response, error) {
	allowed := r.Write
	action := "write"
	if q.Op == Read || q.Op == List {
		allowed = r.readable
		action = "read"
	}
	if covers(allowed, q.Key) {
		return r.next.Do(ctx, q)
	}
	within := slices.DeleteFunc(slices.Clone(allowed), func(prefix string) bool { return !strings.HasPrefix(prefix, q.Key) })
	switch {
	case q.Op == List && len(within) > 0:
		return r.listWithin(ctx, within, q.From)
	case len(allowed) == 0:
		return Response{}, fmt.Errorf("%w: %s may not %s objects", ErrDenied, r.Who, action)
	}
	return Response{}, fmt.Errorf("%w: %s may %s only below %s%s", ErrDenied, r.Who, action, Root, strings.Join(allowed, " and "+Root))
}

// listWithin returns a page from the first of some prefixes that the listing has not passed.
func (r *restricted) listWithin(ctx context.Context, prefixes []string, from string) (Response, error) {
	for i, prefix := range prefixes {
		if prefix < from && !strings.HasPrefix(from, prefix) {
			continue
		}
		page, err := r.next.Do(ctx, &Request{Op: List, Key: prefix, From: from})
		if page.Next == "" && i+1 < len(prefixes) {
			page.Next = prefixes[i+1]
		}
		return page, err
	}
	return Response{}, nil
}

package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow/codec"
)

// States lists the keyed states of a running job.
func (c *Client) States(ctx context.Context, job string) (api.StateList, error) {
	return get[api.StateList](ctx, c, jobPath(job, "/states"), nil)
}

// GetStates looks up keys in one or more states. A program that knows the types should use a [State] instead.
func (c *Client) GetStates(ctx context.Context, job string, q *api.StateQuery) (a api.StateAnswer, err error) {
	return a, c.call(ctx, request{method: http.MethodPost, path: jobPath(job, "/state"), repeatable: true}, q, &a)
}

// KeyQuery selects one key. A string key is written as plain text, and any other key as JSON.
type KeyQuery struct {
	State, Key string
	// MapKey and Namespace select one of a key's values. Default: all.
	MapKey, Namespace string
	// At is api.AtNow or api.AtEpoch. Default: api.AtNow.
	At string
}

// GetState looks up one key.
func (c *Client) GetState(ctx context.Context, job string, k KeyQuery) (api.StateAnswer, error) {
	q := url.Values{"state": {k.State}, "key": {k.Key}}
	for name, v := range map[string]string{"map_key": k.MapKey, "namespace": k.Namespace, "at": k.At} {
		if v != "" {
			q.Set(name, v)
		}
	}
	return get[api.StateAnswer](ctx, c, jobPath(job, "/state"), q)
}

// ScanState returns a page of a state's entries as of the latest checkpoint. All pages of a scan read the same
// checkpoint.
func (c *Client) ScanState(ctx context.Context, job, state string, p Page) (api.StateAnswer, error) {
	return c.ScanRange(ctx, job, state, api.KeyRange{}, p)
}

// ScanRange is like ScanState, but returns only the keys in a range, unsorted. The job filters all its keys, so a page
// can have few entries or none and still have a Next cursor.
func (c *Client) ScanRange(ctx context.Context, job, state string, keys api.KeyRange, p Page) (api.StateAnswer, error) {
	q := p.query()
	q.Set("state", state)
	for name, end := range map[string]string{"from": keys.From, "to": keys.To} {
		if end != "" {
			q.Set(name, end)
		}
	}
	return get[api.StateAnswer](ctx, c, jobPath(job, "/state/scan"), q)
}

// State is a typed client for queryable state. K is the key type and V the value type, which is a slice for list state.
// The types can differ from the job's as long as they are compatible; struct fields are matched by name. State does not
// support states with several values per key; use [Client.GetStates] for those.
//
// A State is safe for concurrent use.
type State[K comparable, V any] struct{ s untypedState }

// NewState returns a State. See api.StateInfo for how states are named. It does not connect until the first query.
func NewState[K comparable, V any](c *Client, job, state string) (*State[K, V], error) {
	s := &State[K, V]{}
	return s, s.s.init(c, job, state, reflect.TypeFor[K](), reflect.TypeFor[V]())
}

// Moment identifies the point in a job's execution at which values were read.
type Moment struct {
	// Attempt is the job's execution attempt, which increases at each start and restart.
	Attempt uint64
	// Epoch is the checkpoint from which all values were read, or 0 if they are the tasks' current values.
	Epoch uint64
	// Time is when the first task was queried.
	Time time.Time
}

// Get returns the current value of a key. ok is false if the key has no value.
func (s *State[K, V]) Get(ctx context.Context, key K) (v V, ok bool, err error) {
	_, err = s.s.get(ctx, api.AtNow, unsafe.Pointer(&key), 1, func(int) unsafe.Pointer {
		ok = true
		return unsafe.Pointer(&v)
	})
	return v, ok, err
}

// GetAll looks up keys at api.AtNow or api.AtEpoch, and calls found with the index and value of each key that has a
// value.
func (s *State[K, V]) GetAll(ctx context.Context, at string, keys []K, found func(i int, v V)) (Moment, error) {
	values := make([]V, len(keys))
	there := make([]bool, len(keys))
	m, err := s.s.get(ctx, at, unsafe.Pointer(unsafe.SliceData(keys)), len(keys), func(i int) unsafe.Pointer {
		there[i] = true
		return unsafe.Pointer(&values[i])
	})
	if err != nil {
		return m, err
	}
	for i := range keys {
		if there[i] {
			found(i, values[i])
		}
	}
	return m, nil
}

// untypedState is State for whoever does not know the types.
type untypedState struct {
	c          *Client
	job, state string
	key, value *codec.Type
	known      atomic.Pointer[knownTypes]
}

// knownTypes are those that the job has, with what reads its values.
type knownTypes struct {
	sum  string
	read *codec.Type
}

func (s *untypedState) init(c *Client, job, state string, key, value reflect.Type) (err error) {
	s.c = c
	s.job = job
	s.state = state
	if s.key, err = codec.Of(key); err == nil {
		s.value, err = codec.Of(value)
	}
	if err != nil {
		return fmt.Errorf("client: state %s: %w", state, err)
	}
	return nil
}

var (
	calls, errCalls     = codec.For[api.StateCall]()
	replies, errReplies = codec.For[api.StateReply]()
)

// get looks up the n keys at keys; to says where the value of one goes.
func (s *untypedState) get(ctx context.Context, at string, keys unsafe.Pointer, n int, to func(i int) unsafe.Pointer) (m Moment, err error) {
	if err := errors.Join(errCalls, errReplies); err != nil {
		return m, err
	}
	call := api.StateCall{At: at, State: s.state, Keys: make([][]byte, n)}
	if k := s.known.Load(); k != nil {
		call.Known = k.sum
	}
	var text []byte // of all keys
	for i := range n {
		from := len(text)
		if text, err = s.key.TryAppend(text, s.key.Layout().At(keys, i)); err != nil {
			return m, fmt.Errorf("client: a key: %w", err)
		}
		call.Keys[i] = text[from:len(text):len(text)]
	}
	body := calls.AppendNamed(nil, &call)
	data, ok, err := s.c.stateCall(ctx, s.job, body)
	if !ok {
		data, err = s.post(ctx, body)
	}
	if err != nil {
		return m, err
	}
	var r api.StateReply
	if rest, err := replies.Decode(data, &r); err != nil || len(rest) > 0 {
		return m, fmt.Errorf("client: cannot decode the response for state %s: %w", s.state, errors.Join(err, errors.New("it is malformed or has trailing data")))
	}
	k, err := s.types(&r)
	if err != nil {
		return m, err
	}
	for _, e := range r.Entries {
		if e.Key < 0 || e.Key >= n {
			return m, fmt.Errorf("client: the response for state %s contains a key that was not requested", s.state)
		}
		if rest, err := k.read.Decode(e.Value, to(e.Key)); err != nil || len(rest) > 0 {
			return m, fmt.Errorf("client: state %s of job %s: a value cannot be read: %w", s.state, s.job, err)
		}
	}
	return Moment{r.Attempt, r.Epoch, time.UnixMicro(r.Time)}, nil
}

// post sends a call as a request, which is repeated while the job can't be asked.
func (s *untypedState) post(ctx context.Context, call []byte) ([]byte, error) {
	response, err := s.c.do(ctx, request{method: http.MethodPost, path: jobPath(s.job, "/state"), repeatable: true, kind: api.StateMedia,
		size: int64(len(call)), body: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(call)), nil }})
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(io.LimitReader(response.Body, maxResponse))
	if err != nil {
		return nil, fmt.Errorf("client: reading the response of %s: %w", response.Request.URL.Host, err)
	}
	return data, nil
}

// types is what reads the values of an answer.
func (s *untypedState) types(r *api.StateReply) (*knownTypes, error) {
	if k := s.known.Load(); k != nil && k.sum == r.Sum {
		return k, nil
	}
	var has struct{ Key, Part, Value codec.Schema }
	if err := json.Unmarshal(r.Types, &has); err != nil {
		return nil, fmt.Errorf("client: the types of state %s: %w", s.state, err)
	}
	if own := s.key.Schema(); !own.Same(has.Key) {
		return nil, fmt.Errorf("client: state %s of job %s has keys of type %s, and not %s", s.state, s.job, has.Key, own)
	}
	if has.Part.Kind != "" {
		return nil, fmt.Errorf("client: state %s of job %s has several values per key, by %s: use Client.GetStates", s.state, s.job, has.Part)
	}
	read, err := s.value.Reading(has.Value, codec.ForValue)
	if err != nil {
		return nil, fmt.Errorf("client: the values of state %s of job %s: %w", s.state, s.job, err)
	}
	k := &knownTypes{r.Sum, read}
	s.known.Store(k)
	return k, nil
}

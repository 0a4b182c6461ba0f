// Package opensearch writes records as documents to indexes of OpenSearch and Elasticsearch.
//
// It uses their terms: a document belongs to an index, and replaces the document with the same id.
//
// Invariants:
//
//  1. Each id ends up with its latest document, in the order in which one subtask receives them, so records with the
//     same id must reach the same subtask.
//  2. Documents are written when their checkpoint completes, and repeating the write changes nothing. With
//     [AtLeastOnce], and for documents without ids, they are written as they arrive.
//  3. The server reports a result for each document. A document that is rejected temporarily is sent again, and one
//     that is rejected permanently is handled by the bad-record policy (see sdk.TryWrite). The other documents are
//     written.
//
// Documents become searchable after the next refresh of the index, which by default happens every second.
//
// Package connector handles everything else, including the goroutines.
package opensearch

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Document is the document that is written for a record.
type Document struct {
	// ID is the document id. If it is "", the server assigns an id, and the document replaces no other.
	ID string
	// Index is the destination index; "" means the sink's default index.
	Index string
	// Source is the document itself, a JSON object.
	Source []byte
	// Deleted requests the deletion of the document with this id.
	Deleted bool
}

// Option is an option of a sink.
type Option interface{ apply(*options) }

type option func(*options)

func (o option) apply(opts *options) { o(opts) }

type options struct {
	server      string // without user and password
	index       string
	header      http.Header
	client      *http.Client
	atLeastOnce bool
	err         error
}

// AtLeastOnce writes documents as they arrive instead of when their checkpoint completes. They become visible sooner,
// and documents that the server rejects can be sent to the dead-letter output. After a failure a document may revert to
// an older version until the job has caught up, and a document that was written only after the last completed
// checkpoint remains in the index.
func AtLeastOnce() Option { return option(func(o *options) { o.atLeastOnce = true }) }

// Header adds an HTTP header to each request, for example "Authorization" with the value "ApiKey ...".
func Header(name, value string) Option {
	return option(func(o *options) { o.header.Add(name, value) })
}

// Client sets the HTTP client, for example to use custom certificates or a proxy. The default is http.DefaultClient.
func Client(c *http.Client) Option { return option(func(o *options) { o.client = c }) }

// Sink writes each record, encoded with encoding/json, to an index of the server that the URL names
// ("https://user:password@host:9200"). id returns the document id: a later record with the same id replaces the
// document. If id is nil, the server assigns ids, and documents may be duplicated after a failure.
func Sink[T any](url, index string, id func(T) string, opts ...Option) operator.Sink[T] {
	return connector.Encode(sinkOf(url, index, id != nil, opts), func(v T) (Document, error) {
		source, err := json.Marshal(v)
		d := Document{Source: source}
		if id != nil && err == nil {
			d.ID = id(v)
			err = d.check()
		}
		return d, err
	})
}

// DocumentSink writes the document that the function document returns for each record. Use it for several indexes,
// custom JSON or deletions. index is the default for documents that name no index. Each document must have an id,
// unless the sink is [AtLeastOnce].
func DocumentSink[T any](url, index string, document func(T) Document, opts ...Option) operator.Sink[T] {
	s := sinkOf(url, index, true, opts)
	return connector.Encode(s, func(v T) (Document, error) {
		d := document(v)
		if d.ID != "" || !s.AtLeastOnce || d.Deleted {
			if err := d.check(); err != nil {
				return d, err
			}
		}
		var line bytes.Buffer // a line feed in a document would end it
		if !d.Deleted {
			if err := json.Compact(&line, d.Source); err != nil {
				return d, fmt.Errorf("the document is not valid JSON: %w", err)
			}
		}
		d.Source = line.Bytes()
		return d, nil
	})
}

func (d *Document) check() error {
	if n := len(d.ID); n == 0 || n > 512 {
		return fmt.Errorf("the document id has %d bytes, but must have 1 to 512", n)
	}
	return nil
}

func sinkOf(server, index string, ids bool, opts []Option) connector.Sink[Document] {
	o := &options{index: index, header: http.Header{}, client: http.DefaultClient}
	for _, opt := range opts {
		opt.apply(o)
	}
	o.parse(server)
	s := connector.Sink[Document]{
		Kind: "opensearch", Attrs: []graph.Attr{{Key: "server", Value: o.server}, {Key: "index", Value: index}}, Err: o.err,
		Idempotent: ids, AtLeastOnce: o.atLeastOnce && ids, Bytes: 4 << 20, Write: o.write,
	}
	if ids {
		s.Key = func(d Document) string {
			if d.ID == "" {
				return "" // the server chooses one
			}
			return cmp.Or(d.Index, index) + "/" + d.ID
		}
	}
	return s
}

// parse takes user and password out of the URL, which is shown to people.
func (o *options) parse(server string) {
	u, err := url.Parse(server)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		o.err = errors.New(`the URL cannot be parsed; it must look like "https://user:password@host:9200"`)
		return
	}
	if u.User != nil {
		password, _ := u.User.Password()
		r := http.Request{Header: o.header}
		r.SetBasicAuth(u.User.Username(), password)
		u.User = nil
	}
	o.server = strings.TrimSuffix(u.String(), "/")
}

// answer is what the server says of a bulk request: it has an item for each document, also with status 200.
type answer struct {
	Errors *bool             `json:"errors"` // nil where it is no answer to a bulk request
	Items  []map[string]item `json:"items"`  // by the action
}

type item struct {
	Status int `json:"status"`
	Error  *struct {
		Type   string `json:"type"`
		Reason string `json:"reason"`
		Cause  *struct {
			Reason string `json:"reason"`
		} `json:"caused_by"`
	} `json:"error"`
}

func (o *options) write(ctx context.Context, b *connector.Batch[Document]) error {
	var body bytes.Buffer
	for i := range b.Values {
		o.append(&body, &b.Values[i])
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, o.server+"/_bulk?filter_path=errors,items.*.status,items.*.error", &body)
	if err != nil {
		return &flow.Failure{Domain: flow.DomainUser, Cause: err}
	}
	req.Header = o.header.Clone()
	req.Header.Set("Content-Type", "application/x-ndjson")
	res, err := o.client.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	if err := connector.StatusError(res); err != nil {
		return advise(res.StatusCode, err)
	}
	var a answer
	if err := json.NewDecoder(res.Body).Decode(&a); err != nil {
		return fmt.Errorf("reading the response of %s: %w", o.server, err)
	}
	if a.Errors == nil {
		return fmt.Errorf("the response of %s has no results for the documents; is this the address of OpenSearch itself?", o.server)
	}
	if !*a.Errors {
		return nil
	}
	if len(a.Items) != b.Len() {
		return fmt.Errorf("%s returned results for %d documents, but was sent %d", o.server, len(a.Items), b.Len())
	}
	for i, actions := range a.Items {
		for action, it := range actions {
			if err := it.judge(b, i, action); err != nil {
				return fmt.Errorf("%s: %w", o.server, err)
			}
		}
	}
	return nil
}

// append adds a document to a bulk request: a line that says what to do, and one with the document.
func (o *options) append(body *bytes.Buffer, d *Document) {
	action := struct {
		Index string `json:"_index"`
		ID    string `json:"_id,omitempty"`
	}{cmp.Or(d.Index, o.index), d.ID}
	what := "index"
	if d.Deleted {
		what = "delete"
	}
	line, _ := json.Marshal(map[string]any{what: action}) // two strings
	body.Write(line)
	body.WriteByte('\n')
	if !d.Deleted {
		body.Write(d.Source)
		body.WriteByte('\n')
	}
}

// judge notes what has become of a document. An error is of all of them.
func (it *item) judge(b *connector.Batch[Document], i int, action string) error {
	missing := it.Error != nil && it.Error.Type == "index_not_found_exception"
	if it.Status < 300 || action == "delete" && it.Status == http.StatusNotFound && (it.Error == nil || missing) {
		return nil // what is not there is gone: nor does the server make an index to delete from it
	}
	err := fmt.Errorf("status %d", it.Status)
	if it.Error != nil {
		text := it.Error.Reason
		if it.Error.Cause != nil {
			text += ": " + it.Error.Cause.Reason
		}
		err = fmt.Errorf("%s (%s)", text, it.Error.Type)
	}
	switch {
	case it.Status == http.StatusTooManyRequests || it.Status >= 500:
		b.Again(i, err)
	case missing && b.Values[i].Index == "": // for the sink's own all go there
		return &flow.Failure{Domain: flow.DomainExternal, Cause: fmt.Errorf("create the index, or let the server create it (action.auto_create_index): %w", err)}
	case it.Status == http.StatusUnauthorized || it.Status == http.StatusForbidden: // the user may not write, or nobody may
		return advise(it.Status, &flow.Failure{Domain: flow.DomainExternal, Cause: err})
	default:
		b.Refuse(i, err)
	}
	return nil
}

// advise says what to do about a request that was refused as a whole.
func advise(status int, err error) error {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden:
		return fmt.Errorf("put a user and password with write permission on the index in the URL, or use Header: %w", err)
	case http.StatusRequestEntityTooLarge:
		return fmt.Errorf("a document is larger than the server accepts (http.max_content_length): %w", err)
	}
	return err
}

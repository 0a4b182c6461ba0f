// Package recordsearch finds the records of a stream that match a filter, and decodes them with the schema registry, for the web UI.
//
// A request is bounded in time and bytes, and returns the ranges that it has not examined. Requests that continue with
// these ranges examine each record exactly once. The server keeps nothing between them.
package recordsearch

import (
	"context"
	"slices"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/inspect"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/node/recordjson"
	"github.com/weirflow/weir/streamlog/schemaregistry"
	"github.com/weirflow/weir/streamlog/service"
)

const (
	// A response ends when its records have responseBytes, or after timeLimit.
	responseBytes = 1 << 20
	timeLimit     = time.Second
	// maxDecoded is the size of the largest key or value as JSON.
	maxDecoded = 4 << 20
	// filteredStep is the number of records that a search with a filter reads from a partition in one turn.
	filteredStep = 1000
)

type searcher struct {
	inspect.Search
	service  *service.Service
	stream   string
	registry *schemaregistry.Registry
	toJSON   recordjson.Convert
	filter   filter
	found    inspect.Found
	size     int
}

// Run searches a stream for a limited time. The request must have a limit. If an error follows some matches, it is left
// for the next request.
func Run(ctx context.Context, from *service.Service, registry *schemaregistry.Registry, stream string, request inspect.Search) (inspect.Found, error) {
	schemas, err := recordjson.NewRegistry([]string{"http://registry.invalid"}, registry) // The registry answers within the process.
	if err != nil {
		return inspect.Found{}, err
	}
	s := &searcher{Search: request, service: from, stream: stream, registry: registry, toJSON: schemas.DecoderByID(ctx), filter: newFilter(request.Filter)}
	s.found.Matches = []inspect.Match{}
	queue, err := s.readableRanges(ctx)
	if err != nil {
		return s.found, err
	}
	deadline := time.Now().Add(timeLimit)
	step := filteredStep
	if s.Filter == "" {
		step = max(s.Limit/max(len(queue), 1), 1)
	}
	for len(queue) > 0 && !s.full() {
		rest, err := s.visit(ctx, queue[0], step)
		if err != nil && len(s.found.Matches) == 0 {
			return s.found, err
		} else if err != nil {
			break
		}
		queue = queue[1:]
		if rest.Start < rest.End {
			queue = append(queue, rest)
		}
		if time.Now().After(deadline) {
			break
		}
	}
	s.found.Rest = queue
	return s.found, ctx.Err()
}

func (s *searcher) full() bool { return len(s.found.Matches) >= s.Limit || s.size >= responseBytes }

// readableRanges limits the ranges of the request to the records that are retained and committed.
func (s *searcher) readableRanges(ctx context.Context) ([]inspect.Range, error) {
	info, err := s.service.DescribePartially(ctx, s.stream)
	if err != nil {
		return nil, err
	} else if s.ID != "" && s.ID != info.ID {
		return nil, api.Errorf(api.CodeConflict, "stream %q has been deleted and created again", s.stream).WithHint("start a new search")
	}
	s.ID = info.ID
	ranges := []inspect.Range{}
	for _, r := range s.Ranges {
		if r.Partition < 0 || r.Partition >= info.Partitions {
			return nil, api.Errorf(api.CodeInvalid, "stream %q has no partition %d; its last is %d", s.stream, r.Partition, info.Partitions-1)
		}
		stored := info.Ranges[r.Partition]
		if stored.Error != "" {
			return nil, api.Errorf(api.CodeUnavailable, "%s", stored.Error).WithHint("try again in a moment, or search another partition")
		}
		r.Start = max(r.Start, stored.Start)
		r.End = min(r.End, stored.End-stored.Unstable)
		if r.Start < r.End {
			ranges = append(ranges, r)
		}
	}
	return ranges, nil
}

// visit examines up to n records at one end of a range, and returns the rest of the range.
func (s *searcher) visit(ctx context.Context, r inspect.Range, n int) (inspect.Range, error) {
	read := s.first
	if s.Backward {
		read = s.last
	}
	records, rest, err := read(ctx, r, n)
	for _, record := range records {
		switch {
		case !s.full():
			s.examine(record)
		case s.Backward:
			rest.End = *record.Offset + 1
			return rest, nil
		default:
			rest.Start = *record.Offset
			return rest, nil
		}
	}
	return rest, err
}

// first returns up to n records from the start of a range, and the rest of the range.
func (s *searcher) first(ctx context.Context, r inspect.Range, n int) ([]streams.Record, inspect.Range, error) {
	request := streams.Fetch{ID: s.ID, From: []streams.Position{{Partition: r.Partition, Offset: r.Start}}, Limit: int(min(int64(n), r.End-r.Start))}
	if err := s.service.Await(ctx, s.stream, request); err != nil {
		return nil, r, err
	}
	fetched, err := s.service.Fetch(s.stream, request)
	if err != nil {
		return nil, r, err
	}
	if next := fetched.Next[0].Offset; next > r.Start {
		r.Start = next
	} else { // No record follows.
		r.Start = r.End
	}
	return slices.DeleteFunc(fetched.Records, func(record streams.Record) bool { return *record.Offset >= r.End }), r, nil
}

// last returns up to n records from the end of a range, newest first, and the rest of the range. The log can only be read
// forward, so it looks for a window at the end that one fetch covers. The window grows across the gaps that compaction
// leaves, and shrinks if its records are too many or too large.
func (s *searcher) last(ctx context.Context, r inspect.Range, n int) ([]streams.Record, inspect.Range, error) {
	for width := int64(n); ; {
		window := r
		window.Start = max(r.Start, r.End-width)
		records, unread, err := s.first(ctx, window, n)
		if err != nil {
			return nil, r, err
		}
		if unread.Start < unread.End {
			width = (window.End - window.Start) / 2
			continue
		}
		r.End = window.Start
		if len(records) > 0 || r.Start == r.End {
			slices.Reverse(records)
			return records, r, nil
		}
		width = min(width, r.End/2+1) * 2
	}
}

func (s *searcher) examine(r streams.Record) {
	s.found.Searched++
	key := streams.Decode(r.Key, r.KeyBase64)
	value := streams.Decode(r.Value, r.ValueBase64)
	m := inspect.Match{Record: r, Key: s.decode(key), Value: s.decode(value)}
	if m.Key != nil && m.Key.Type == "" { // A key that is a binary number also begins with a zero byte.
		m.Key = nil
	}
	texts := [][]byte{textOf(key, m.Key), textOf(value, m.Value)}
	for _, h := range r.Headers {
		texts = append(texts, append([]byte(h.Key+"="), streams.Decode(h.Value, h.ValueBase64)...))
	}
	if !slices.ContainsFunc(texts, s.filter.matches) {
		return
	}
	s.found.Matches = append(s.found.Matches, m)
	const fieldOverhead = 32
	s.size += len(key) + len(value)
	for _, text := range texts {
		s.size += len(text) + fieldOverhead
	}
}

// decode returns nil for data without a schema id.
func (s *searcher) decode(data []byte) *inspect.Decoded {
	id := schemaregistry.IDOf(data)
	if id == 0 {
		return nil
	}
	typ, ok := s.registry.TypeOf(id)
	if !ok {
		return &inspect.Decoded{SchemaID: id, Error: "the registry has no schema with this id"}
	}
	d := &inspect.Decoded{SchemaID: id, Type: typ.String()}
	switch text, err := s.toJSON(data); {
	case err != nil:
		d.Error = api.Shorten(err.Error(), 500)
	case len(text) > maxDecoded:
		d.Error = "it is too large as JSON; read it with weir stream consume"
	default:
		d.JSON = string(text)
	}
	return d
}

func textOf(data []byte, d *inspect.Decoded) []byte {
	if d == nil || d.Error != "" {
		return data
	}
	return []byte(d.JSON)
}

package web

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/inspect"
	"github.com/weirflow/weir/web/token"
)

// LineageBackend is implemented by a [Backend] that knows who reads and writes streams.
type LineageBackend interface {
	// Lineage is called only on the leader.
	Lineage(ctx context.Context) inspect.Lineage
}

// SearchableStreams is implemented by [Streams] that can decode and filter records.
type SearchableStreams interface {
	Search(ctx context.Context, name string, r inspect.Search) (inspect.Found, error)
}

// maxSearches is the number of searches that run at once. They have their own slots, so that they delay no consumer.
const maxSearches = 2

var inspectRoutes = []route{
	{method: "GET", path: "/v1/endpoints", id: "getEndpoints", summary: "Get this server's addresses for Kafka, PostgreSQL and HTTP clients",
		role: token.Read, local: true, response: inspect.Endpoints{}, handle: func(s *Server, _ *call) (any, error) { return s.opts.Endpoints, nil }},
	{method: "GET", path: "/v1/lineage", id: "getLineage", summary: "List the jobs, sources and sinks that read and write each stream",
		role: token.Read, response: inspect.Lineage{}, handle: (*Server).lineage},
	{method: "GET", path: "/v1/database/object", id: "getDatabaseObject", summary: "Get the columns and operators of a table, source, view or sink",
		role: token.Read, query: []param{{"database", text, "the name of the database; required"}, {"id", integer, "the object's id in the catalog; required"}},
		response: inspect.Object{}, handle: inDatabase(describeObject)},
	{method: "POST", path: "/v1/database/watch", id: "watchDatabase", summary: "Repeat one read-only query, and return its result whenever that has changed",
		role: token.Data, local: true, stream: true, request: api.DatabaseQuery{}, response: api.SQLView{}, handle: inDatabase(watchDatabase)},
	{method: "POST", path: "/v1/streams/{stream}/search", id: "searchRecords", summary: "Find records, and decode them with the schema registry",
		role: token.Data, grant: "consume", local: true, records: true, reads: true,
		request: inspect.Search{}, response: inspect.Found{}, handle: stored(searchRecords)},
}

func (s *Server) lineage(c *call) (any, error) {
	backend, ok := s.backend.(LineageBackend)
	if !ok {
		return nil, api.Errorf(api.CodeNotFound, "this server does not track lineage")
	}
	return backend.Lineage(c.ctx), nil
}

func describeObject(d Database, c *call) (any, error) {
	c.about = c.query.Get("database")
	id, err := strconv.ParseUint(c.query.Get("id"), 10, 32)
	if err != nil || c.about == "" || strings.ContainsRune(c.about, 0) {
		return nil, invalid("the parameters database and id must name an object").WithHint("GET /v1/database/catalog lists the objects")
	}
	return d.Object(c.ctx, c.about, uint32(id))
}

func searchRecords(s Streams, c *call) (any, error) {
	searchable, ok := s.(SearchableStreams)
	if !ok {
		return nil, api.Errorf(api.CodeNotFound, "this server cannot search streams")
	}
	var request inspect.Search
	if err := c.body(&request); err != nil {
		return nil, err
	}
	request.Limit = cmp.Or(request.Limit, 100)
	if request.Limit < 0 || request.Limit > inspect.MaxSearchRecords {
		return nil, invalid("limit %d must be from 1 to %d", request.Limit, inspect.MaxSearchRecords)
	}
	if len(request.Filter) > inspect.MaxFilterBytes {
		return nil, invalid("the filter must not be longer than %d bytes", inspect.MaxFilterBytes)
	}
	if err := c.await(c.server.searches); err != nil {
		return nil, err
	}
	defer c.server.searches.free()
	found, err := searchable.Search(c.ctx, c.about, request)
	if err == nil {
		c.answer(found) // while it holds the slot
	}
	return nil, err
}

package web

import (
	"net/http"
	"slices"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/health"
	"github.com/weirflow/weir/web/token"
)

// route is one method and path. The OpenAPI document is made from these.
type route struct {
	method, path string
	// id names the route in the OpenAPI document and in the audit log.
	id      string
	summary string
	// role is what the caller's token must have; "" lets everybody in.
	role token.Role
	// grant, if set, is an action whose grant on the stream or group can replace the role.
	grant string
	// records marks a route that transfers stream records. The audit log counts its repeated requests.
	records bool
	query   []param
	// request and response are values of the types of the bodies; nil where there is none.
	request, response any
	// stream says that the response is a line of JSON for each value, and goes on.
	stream bool
	// upload says that the request's body is binary.
	upload bool
	// raw says that the response is no JSON: of which kind it is.
	raw string
	// local says that every server can answer. Others are for the leader.
	local bool
	// every says that agents answer that are no servers, too.
	every bool
	// reads says that a POST changes nothing: what is asked for is too long for a URL.
	reads bool
	// lookup says that keys are counted, not requests.
	lookup bool
	// unmetered exempts a caller who has the grant, if the route has one, from the limit on the rate of requests.
	unmetered bool
	// registry marks the routes of the schema registry, which has its own parameters and its own form of errors.
	registry bool
	// limit is how long it may take; 0 is the usual time.
	limit  time.Duration
	handle func(*Server, *call) (any, error)
}

// changes reports whether the route is for the audit log.
func (r *route) changes() bool { return r.method != http.MethodGet && !r.reads }

// param is a value in a query.
type param struct{ name, form, about string }

const (
	integer = "integer"
	boolean = "boolean"
	text    = "string"
)

var (
	paging = []param{
		{"limit", integer, "maximum number of items, 1 to 1000; default 100"},
		{"cursor", text, "the next field of the previous page"},
	}
	waiting = []param{
		{"wait", integer, "long polling: respond when the index is greater than this value, or after wait_for"},
		{"wait_for", text, "how long to wait, such as 10s; default 30s, at most 60s"},
	}
	sampling = []param{{"seconds", integer, "sampling duration in seconds, 1 to 120; default 10"}}

	staleRead = param{"stale", boolean, "allow a stale read from this server, even if it is not the leader"}
)

func with(lists ...[]param) (all []param) {
	for _, l := range lists {
		all = append(all, l...)
	}
	return all
}

// Times that are longer than usual.
const (
	saveLimit   = 10 * time.Minute
	uploadLimit = 30 * time.Minute
	// trialLimit is for requests that have a program tried first, which an agent may have to fetch.
	trialLimit = 5 * time.Minute
	// profileLimit is more than the longest profile takes.
	profileLimit = 3 * time.Minute
)

// routes are all there are, in the order in which the document has them.
var routes = []route{
	{method: "GET", path: "/v1/health", id: "health", summary: "Check whether this server is healthy", local: true, every: true,
		response: api.Health{}, handle: (*Server).health},
	{method: "GET", path: "/v1/openapi.yaml", id: "openapi", summary: "Get this OpenAPI document", local: true, every: true,
		raw: "application/yaml", handle: (*Server).openapi},
	{method: "POST", path: "/v1/login", id: "logIn", summary: "Log in: store a token in an HttpOnly cookie, which the browser sends with later requests", local: true,
		request: api.Login{}, response: api.Caller{}, handle: (*Server).logIn},
	{method: "POST", path: "/v1/logout", id: "logOut", summary: "Log out: remove the token cookie", role: token.Read, local: true,
		response: api.Caller{}, handle: (*Server).logOut},
	{method: "GET", path: "/v1/caller", id: "getCaller", summary: "Get the caller's name and role", role: token.Read, local: true,
		response: api.Caller{}, handle: (*Server).caller},
	{method: "GET", path: "/v1/leader", id: "leader", summary: "Get the current leader", role: token.Read, local: true,
		response: api.LeaderInfo{}, handle: (*Server).leader},
	{method: "POST", path: "/v1/leader", id: "moveLeader", summary: "Transfer the leadership to another server",
		query: []param{{"to", text, "the name or id of the server; default any healthy one"}},
		role:  token.Admin, response: api.Done{}, handle: onServers(moveLeader)},
	{method: "GET", path: "/v1/cluster", id: "getClusterHealth", summary: "Get the number of failures that the cluster tolerates, and the health of its servers",
		role: token.Read, response: health.Cluster{}, handle: onServers(clusterHealth)},
	{method: "GET", path: "/v1/members", id: "listMembers", summary: "List the gossip members", role: token.Read, local: true,
		query: paging, response: api.MemberList{}, handle: (*Server).members},

	{method: "GET", path: "/v1/jobs", id: "listJobs", summary: "List jobs, including those that have ended", role: token.Read,
		query: with(paging, waiting), response: api.JobList{}, handle: (*Server).jobs},
	{method: "POST", path: "/v1/jobs", id: "submitJob", summary: "Submit a job, or a new version of a job", role: token.Submit,
		query: []param{
			{"dry_run", boolean, "report what would happen without changing anything"},
			{"request", text, "an idempotency key: a submission that is sent again with the same key is applied only once"},
		},
		limit: trialLimit, request: api.JobSpec{}, response: api.Submitted{}, handle: (*Server).submit},
	{method: "GET", path: "/v1/jobs/{job}", id: "getJob", summary: "Get a job and its executors", role: token.Read,
		query: waiting, response: api.JobInfo{}, handle: (*Server).job},
	{method: "DELETE", path: "/v1/jobs/{job}", id: "deleteJob", summary: "Delete an ended job; its savepoints remain, and so do checkpoints outside weir://", role: token.Submit,
		response: api.Done{}, handle: act(Backend.DeleteJob)},
	{method: "GET", path: "/v1/jobs/{job}/graph", id: "getGraph", summary: "Get a job's execution plan", role: token.Read,
		response: api.JobGraph{}, handle: (*Server).graph},
	{method: "GET", path: "/v1/jobs/{job}/stats", id: "getStats", summary: "Get a job's current metrics", role: token.Read,
		response: api.JobStats{}, handle: (*Server).stats},
	{method: "GET", path: "/v1/jobs/{job}/history", id: "getHistory", summary: "Get a job's metrics for the last hour", role: token.Read,
		response: api.JobHistory{}, handle: (*Server).history},
	{method: "GET", path: "/v1/jobs/{job}/events", id: "listEvents", summary: "List a job's events", role: token.Read,
		query: paging, response: api.JobEventList{}, handle: (*Server).events},
	{method: "GET", path: "/v1/jobs/{job}/events/stream", id: "streamEvents", role: token.Read, stream: true,
		summary: "Stream a job's past and new events until it has ended",
		query:   []param{{"cursor", text, "start after this sequence number"}}, response: api.JobEvent{}, handle: (*Server).followEvents},
	{method: "GET", path: "/v1/jobs/{job}/logs", id: "readLogs", summary: "Read the logs of a job's executors", role: token.Data, stream: true,
		query: []param{
			{"alloc", text, "only the log of this executor"},
			{"stream", text, "only stdout or stderr"},
			{"tail", integer, "maximum number of lines per executor, 0 to 10000; default 200"},
			{"follow", boolean, "follow new lines until the job has ended"},
		}, response: api.LogLine{}, handle: (*Server).logs},
	{method: "GET", path: "/v1/jobs/{job}/profile", id: "profileJob", summary: "Profile an executor of a job, for go tool pprof", role: token.Admin,
		query: with([]param{{"kind", text, "cpu, trace, heap, allocs, goroutine, mutex, block or threadcreate; default cpu"}}, sampling,
			[]param{{"alloc", text, "the executor to profile; default the job's coordinator"}}),
		limit: profileLimit, raw: "application/octet-stream", handle: (*Server).profileJob},
	{method: "GET", path: "/v1/jobs/{job}/flame", id: "getFlame", summary: "Get a flame graph of an operator's tasks", role: token.Admin,
		query: with([]param{{"operator", text, "the id of the operator"}}, sampling), limit: profileLimit, response: api.Flame{}, handle: (*Server).flame},
	{method: "GET", path: "/v1/jobs/{job}/subtasks", id: "listSubtasks", summary: "The metrics of each subtask of an operator", role: token.Read,
		query: []param{{"operator", text, "the ID of the operator"}}, response: api.SubtaskList{}, handle: (*Server).subtasks},
	{method: "GET", path: "/v1/jobs/{job}/checkpoints/history", id: "getCheckpointHistory", role: token.Read,
		summary:  "The recent checkpoints of a running job with their timing, including pending and aborted ones",
		response: api.CheckpointHistory{}, handle: (*Server).checkpointHistory},
	{method: "GET", path: "/v1/jobs/{job}/states", id: "listStates", summary: "List the keyed states of a running job, with their types", role: token.Read, local: true,
		response: api.StateList{}, handle: (*Server).states},
	{method: "GET", path: "/v1/jobs/{job}/state", id: "getState", summary: "Get the value of one key from a running job's state", role: token.Data, local: true, lookup: true,
		query: []param{
			{"state", text, "OPERATOR/NAME as returned by listStates, or either part if that is unambiguous"},
			{"key", text, "the key: a string as plain text, any other type as JSON"},
			{"map_key", text, "for map state, return only the value of this map key; default all"},
			{"namespace", text, "for state with several values per key, return only the value in this namespace, such as a window"},
			{"at", text, "now (the default) for the current value, or epoch for the value as of the latest completed checkpoint"},
		}, response: api.StateAnswer{}, handle: (*Server).getState},
	{method: "POST", path: "/v1/jobs/{job}/state", id: "getStates", summary: "Get the values of many keys from a running job's states, optionally all as of one checkpoint", role: token.Data,
		local: true, reads: true, lookup: true, request: api.StateQuery{}, response: api.StateAnswer{}, handle: (*Server).getStates},
	{method: "GET", path: "/v1/jobs/{job}/state/calls", id: "callStates", summary: "Open a connection for high-rate state queries, as used by the Go client", role: token.Data,
		local: true, lookup: true, limit: callsLife + time.Minute, raw: api.StateMedia, handle: (*Server).callStates},
	{method: "POST", path: "/v1/objects", id: "connectObjects", summary: "Open a connection to the objects at weir://, as used by the weir command", role: token.Data,
		local: true, limit: objectsLife, raw: "application/octet-stream", handle: (*Server).connectObjects},
	{method: "GET", path: "/v1/jobs/{job}/state/scan", id: "scanState", summary: "Scan the entries of a state as of the latest checkpoint, page by page", role: token.Data, local: true, lookup: true,
		query: []param{
			{"state", text, "OPERATOR/NAME as returned by listStates, or either part if that is unambiguous"},
			{"limit", integer, "maximum number of entries, 1 to 10000; default 100"},
			{"cursor", text, "the next field of the previous page; all pages then read the same checkpoint"},
			{"from", text, "inclusive lower bound, in the sort order of the key type: a string as plain text, any other type as JSON; later pages use the range of the first"},
			{"to", text, "exclusive upper bound of the keys"},
		}, response: api.StateAnswer{}, handle: (*Server).scanState},
	{method: "GET", path: "/v1/jobs/{job}/sample", id: "sampleRecords", summary: "Sample the records on an edge of a job's graph", role: token.Data,
		query: []param{
			{"edge", text, "the id of the edge in the job's graph"},
			{"records", integer, "maximum number of records, 1 to 200; default 20"},
			{"seconds", integer, "maximum sampling time in seconds, 1 to 60; default 2"},
		}, limit: profileLimit, response: api.Sample{}, handle: (*Server).sample},
	{method: "GET", path: "/v1/jobs/{job}/checkpoints", id: "listCheckpoints", summary: "List a job's retained checkpoints", role: token.Read,
		query: paging, response: api.CheckpointList{}, handle: (*Server).checkpoints},
	{method: "GET", path: "/v1/jobs/{job}/savepoints", id: "listSavepoints", summary: "List a job's savepoints", role: token.Read,
		query: paging, response: api.CheckpointList{}, handle: (*Server).savepoints},
	{method: "POST", path: "/v1/jobs/{job}/stop", id: "stopJob", summary: "Stop a job's sources and let it drain", role: token.Submit,
		response: api.Done{}, handle: act(Backend.Stop)},
	{method: "POST", path: "/v1/jobs/{job}/cancel", id: "cancelJob", summary: "Cancel a job immediately", role: token.Submit,
		response: api.Done{}, handle: act(Backend.Cancel)},
	{method: "POST", path: "/v1/jobs/{job}/save", id: "saveJob", summary: "Take a savepoint; with stop, also stop the job", role: token.Submit,
		limit: saveLimit, request: api.SaveRequest{}, response: api.Done{}, handle: (*Server).save},
	{method: "POST", path: "/v1/jobs/{job}/restart", id: "restartJob", summary: "Restart a job from its latest checkpoint", role: token.Submit,
		limit: trialLimit, response: api.Done{}, handle: act(Backend.Restart)},
	{method: "POST", path: "/v1/jobs/{job}/rollback", id: "rollbackJob", summary: "Roll back a job to an earlier version, which resumes from the latest checkpoint", role: token.Submit,
		limit: trialLimit, request: api.RollbackRequest{}, response: api.Done{}, handle: (*Server).rollback},
	{method: "POST", path: "/v1/jobs/{job}/rescale", id: "rescaleJob", summary: "Change the parallelism of a job", role: token.Submit,
		request: api.RescaleRequest{}, response: api.Done{}, handle: (*Server).rescale},

	{method: "GET", path: "/v1/schedules", id: "listSchedules", summary: "List the cron schedules, each with its latest run", role: token.Read,
		query: paging, response: api.ScheduleList{}, handle: (*Server).schedules},
	{method: "POST", path: "/v1/schedules", id: "setSchedule", summary: "Create or replace the cron schedule of a job", role: token.Submit,
		query: []param{{"dry_run", boolean, "validate the request without changing anything"}},
		limit: trialLimit, request: api.ScheduleSpec{}, response: api.Scheduled{}, handle: (*Server).setSchedule},
	{method: "GET", path: "/v1/schedules/{job}", id: "getSchedule", summary: "Get a schedule and its run history", role: token.Read,
		query: waiting, response: api.ScheduleInfo{}, handle: (*Server).schedule},
	{method: "DELETE", path: "/v1/schedules/{job}", id: "deleteSchedule", summary: "Delete a schedule and its run history", role: token.Submit,
		response: api.Done{}, handle: act(Backend.DeleteSchedule)},
	{method: "POST", path: "/v1/schedules/{job}/pause", id: "pauseSchedule", summary: "Pause a schedule", role: token.Submit,
		response: api.Done{}, handle: act(Backend.PauseSchedule)},
	{method: "POST", path: "/v1/schedules/{job}/resume", id: "resumeSchedule", summary: "Resume a paused schedule", role: token.Submit,
		response: api.Done{}, handle: act(Backend.ResumeSchedule)},
	{method: "POST", path: "/v1/schedules/{job}/run", id: "runSchedule", summary: "Start a run of a schedule now", role: token.Submit,
		limit: trialLimit, request: api.RunRequest{}, response: api.Done{}, handle: (*Server).runSchedule},

	{method: "POST", path: "/v1/sql", id: "runSQL", summary: "Run SQL on this server for the duration of the request, and return the result", role: token.Submit,
		local: true, stream: true, request: api.SQLRequest{}, response: api.SQLView{}, handle: (*Server).sql},

	{method: "GET", path: "/v1/artifacts/{hash}", id: "getArtifact", summary: "Check whether a program has been uploaded", role: token.Read,
		response: api.ArtifactInfo{}, handle: (*Server).artifact},
	{method: "PUT", path: "/v1/artifacts/{hash}", id: "putArtifact", summary: "Upload a program; the hash in the path must be the hash of the body", role: token.Submit,
		upload: true, limit: uploadLimit, response: api.ArtifactInfo{}, handle: (*Server).putArtifact},

	{method: "GET", path: "/v1/nodes", id: "listNodes", summary: "List the agents, as the leader sees them", role: token.Read,
		query: with(paging, waiting), response: api.NodeList{}, handle: (*Server).nodes},
	{method: "GET", path: "/v1/nodes/{node}", id: "getNode", summary: "Get an agent", role: token.Read,
		query: waiting, response: api.NodeInfo{}, handle: (*Server).node},
	{method: "DELETE", path: "/v1/nodes/{node}", id: "removeNode", summary: "Remove a dead or drained agent from the cluster permanently",
		query: []param{{"force", boolean, "remove the agent even if the streams need its replicas, which can lose records"}},
		role:  token.Admin, response: api.Done{}, handle: onServers(removeNode)},
	{method: "POST", path: "/v1/nodes/{node}/drain", id: "drainNode", summary: "Drain an agent: stop scheduling on it and move its jobs", role: token.Admin,
		query:    []param{{"deadline", text, "after this long, such as 90s or 10m, stop executors that could not be moved; default never"}},
		response: api.Done{}, handle: (*Server).drain},
	{method: "POST", path: "/v1/nodes/{node}/undrain", id: "undrainNode", summary: "Allow scheduling on a drained agent again", role: token.Admin,
		response: api.Done{}, handle: actNode(Backend.Undrain)},

	{method: "GET", path: "/metrics", id: "metrics", summary: "Get the metrics of this agent and its executors, for Prometheus", role: token.Read,
		local: true, every: true, raw: "text/plain", handle: (*Server).metrics},
	{method: "GET", path: "/debug/pprof", id: "profiles", summary: "List the available profiles of this agent", role: token.Admin,
		local: true, every: true, raw: "text/plain", handle: (*Server).profiles},
	{method: "GET", path: "/debug/pprof/{kind}", id: "profile", summary: "Profile this agent, for go tool pprof; the kind profile is the CPU profile", role: token.Admin,
		query: with(sampling, []param{{"debug", integer, "accepted and ignored: there is only one format"}}), limit: profileLimit,
		local: true, every: true, raw: "application/octet-stream", handle: (*Server).profile},
	{method: "GET", path: "/v1/audit", id: "readAudit", summary: "Read the audit log of all servers: the latest changes, SQL statements, data access and rejected requests", role: token.Admin,
		local: true, query: []param{{"limit", integer, "maximum number of entries, 1 to 1000; default 100"}}, response: api.AuditList{}, handle: (*Server).readAudit},
	{method: "GET", path: "/v1/gossip/keys", id: "listGossipKeys", summary: "List the gossip encryption keys and the agents that have them", role: token.Admin,
		response: api.GossipKeyList{}, handle: (*Server).gossipKeys},
	{method: "POST", path: "/v1/gossip/keys/add", id: "addGossipKey", summary: "Add a gossip key to all agents, so that they can decrypt with it", role: token.Admin,
		request: api.GossipKeyRequest{}, response: api.GossipKeyList{}, handle: (*Server).addGossipKey},
	{method: "POST", path: "/v1/gossip/keys/use", id: "useGossipKey", summary: "Make all agents encrypt with a gossip key that they all have", role: token.Admin,
		request: api.GossipKeyRequest{}, response: api.GossipKeyList{}, handle: changeKey(Backend.UseGossipKey)},
	{method: "POST", path: "/v1/gossip/keys/remove", id: "removeGossipKey", summary: "Remove an unused gossip key from all agents", role: token.Admin,
		request: api.GossipKeyRequest{}, response: api.GossipKeyList{}, handle: changeKey(Backend.RemoveGossipKey)},
}

func init() {
	routes = slices.Concat(routes, moveRoutes, backupRoutes, storageRoutes, brokerRoutes, databaseRoutes, inspectRoutes)
	for i := range routes {
		if r := &routes[i]; r.method == http.MethodGet && !r.local {
			r.query = with(r.query, []param{staleRead})
		}
	}
}

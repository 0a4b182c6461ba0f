package web

import (
	"net/http"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/web/token"
)

// route is one method and path. The OpenAPI document is made from these.
type route struct {
	method, path string
	// id names the route in the OpenAPI document and in the audit log.
	id      string
	summary string
	// role is what the caller's token must have; "" lets everybody in.
	role  token.Role
	query []param
	// request and response are values of the types of the bodies; nil where there is none.
	request, response any
	// stream says that the response is a line of JSON for each value, and goes on.
	stream bool
	// upload says that the request's body is a program.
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
		{"limit", integer, "how many items at most, 1 to 1000; 100 if it is not given"},
		{"cursor", text, "the next of the page before"},
	}
	waiting = []param{
		{"wait", integer, "answer when the index is above this one, or after the time of wait_for"},
		{"wait_for", text, "how long to wait, such as 10s; 30s if it is not given, at most 60s"},
	}
	sampling = []param{{"seconds", integer, "for how long what is sampled is, 1 to 120; 10 if it is not given"}}

	staleRead = param{"stale", boolean, "answer from what this server knows, though it may not lead"}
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
	{method: "GET", path: "/v1/health", id: "health", summary: "Whether this server can do its work", local: true, every: true,
		response: api.Health{}, handle: (*Server).health},
	{method: "GET", path: "/v1/openapi.yaml", id: "openapi", summary: "This document", local: true, every: true,
		raw: "application/yaml", handle: (*Server).openapi},
	{method: "POST", path: "/v1/login", id: "logIn", summary: "Have a browser send a token from then on, in a cookie that no page can read", local: true,
		request: api.Login{}, response: api.Caller{}, handle: (*Server).logIn},
	{method: "POST", path: "/v1/logout", id: "logOut", summary: "Have a browser forget its token", role: token.Read, local: true,
		response: api.Caller{}, handle: (*Server).logOut},
	{method: "GET", path: "/v1/caller", id: "getCaller", summary: "Who asks, and what they may do", role: token.Read, local: true,
		response: api.Caller{}, handle: (*Server).caller},
	{method: "GET", path: "/v1/leader", id: "leader", summary: "Who leads", role: token.Read, local: true,
		response: api.LeaderInfo{}, handle: (*Server).leader},
	{method: "GET", path: "/v1/members", id: "listMembers", summary: "The agents that gossip knows", role: token.Read, local: true,
		query: paging, response: api.MemberList{}, handle: (*Server).members},

	{method: "GET", path: "/v1/jobs", id: "listJobs", summary: "The jobs, those that have ended too", role: token.Read,
		query: with(paging, waiting), response: api.JobList{}, handle: (*Server).jobs},
	{method: "POST", path: "/v1/jobs", id: "submitJob", summary: "Hand in a job, or a new version of one", role: token.Submit,
		query: []param{
			{"dry_run", boolean, "only say what would happen"},
			{"request", text, "a name for this submission, for who may have to send it again: with the same one it is taken once"},
		},
		limit: trialLimit, request: api.JobSpec{}, response: api.Submitted{}, handle: (*Server).submit},
	{method: "GET", path: "/v1/jobs/{job}", id: "getJob", summary: "A job with its executors", role: token.Read,
		query: waiting, response: api.JobInfo{}, handle: (*Server).job},
	{method: "DELETE", path: "/v1/jobs/{job}", id: "deleteJob", summary: "Delete an ended job; its checkpoints and savepoints remain", role: token.Submit,
		response: api.Done{}, handle: act(Backend.DeleteJob)},
	{method: "GET", path: "/v1/jobs/{job}/graph", id: "getGraph", summary: "The plan that a job runs", role: token.Read,
		response: api.JobGraph{}, handle: (*Server).graph},
	{method: "GET", path: "/v1/jobs/{job}/stats", id: "getStats", summary: "What a job does just now", role: token.Read,
		response: api.JobStats{}, handle: (*Server).stats},
	{method: "GET", path: "/v1/jobs/{job}/history", id: "getHistory", summary: "How a job has done in the last hour", role: token.Read,
		response: api.JobHistory{}, handle: (*Server).history},
	{method: "GET", path: "/v1/jobs/{job}/events", id: "listEvents", summary: "What happened to a job", role: token.Read,
		query: paging, response: api.JobEventList{}, handle: (*Server).events},
	{method: "GET", path: "/v1/jobs/{job}/events/stream", id: "streamEvents", role: token.Read, stream: true,
		summary: "What happened to a job, and what happens, until it has ended",
		query:   []param{{"cursor", text, "the sequence number behind which to begin"}}, response: api.JobEvent{}, handle: (*Server).followEvents},
	{method: "GET", path: "/v1/jobs/{job}/logs", id: "readLogs", summary: "What a job's executors wrote", role: token.Data, stream: true,
		query: []param{
			{"alloc", text, "only of this executor"},
			{"stream", text, "only stdout or stderr"},
			{"tail", integer, "how many lines of each executor at most, 0 to 10000; 200 if it is not given"},
			{"follow", boolean, "go on with lines that come, until the job has ended"},
		}, response: api.LogLine{}, handle: (*Server).logs},
	{method: "GET", path: "/v1/jobs/{job}/profile", id: "profileJob", summary: "A profile of an executor of a job, for go tool pprof", role: token.Admin,
		query: with([]param{{"kind", text, "cpu, trace, heap, allocs, goroutine, mutex, block or threadcreate; cpu if it is not given"}}, sampling,
			[]param{{"alloc", text, "of this executor; of the job's coordinator if it is not given"}}),
		limit: profileLimit, raw: "application/octet-stream", handle: (*Server).profileJob},
	{method: "GET", path: "/v1/jobs/{job}/flame", id: "getFlame", summary: "Where the tasks of an operator spend their time, by function", role: token.Admin,
		query: with([]param{{"operator", text, "the id of the operator"}}, sampling), limit: profileLimit, response: api.Flame{}, handle: (*Server).flame},
	{method: "GET", path: "/v1/jobs/{job}/subtasks", id: "listSubtasks", summary: "The metrics of each subtask of an operator", role: token.Read,
		query: []param{{"operator", text, "the ID of the operator"}}, response: api.SubtaskList{}, handle: (*Server).subtasks},
	{method: "GET", path: "/v1/jobs/{job}/checkpoints/history", id: "getCheckpointHistory", role: token.Read,
		summary:  "The recent checkpoints of a running job with their timing, including pending and aborted ones",
		response: api.CheckpointHistory{}, handle: (*Server).checkpointHistory},
	{method: "GET", path: "/v1/jobs/{job}/states", id: "listStates", summary: "The keyed states of a job that runs, with their types", role: token.Read, local: true,
		response: api.StateList{}, handle: (*Server).states},
	{method: "GET", path: "/v1/jobs/{job}/state", id: "getState", summary: "What a state of a job that runs has for a key", role: token.Data, local: true, lookup: true,
		query: []param{
			{"state", text, "OPERATOR/NAME, as listStates shows it, or one of them where that is enough"},
			{"key", text, "the key: text as it is, all else as JSON"},
			{"map_key", text, "of a map, only the value of this key; all if it is not given"},
			{"namespace", text, "of a state with several values for each key, only the one of this namespace, such as a window"},
			{"at", text, "now, or epoch: as it was at the newest one that is committed; now if it is not given"},
		}, response: api.StateAnswer{}, handle: (*Server).getState},
	{method: "POST", path: "/v1/jobs/{job}/state", id: "getStates", summary: "What states of a job that runs have for many keys, all of one epoch if that is wanted", role: token.Data,
		local: true, reads: true, lookup: true, request: api.StateQuery{}, response: api.StateAnswer{}, handle: (*Server).getStates},
	{method: "GET", path: "/v1/jobs/{job}/state/calls", id: "callStates", summary: "A connection for many look-ups in a second, as package client has them", role: token.Data,
		local: true, lookup: true, limit: callsLife + time.Minute, raw: api.StateMedia, handle: (*Server).callStates},
	{method: "GET", path: "/v1/jobs/{job}/state/scan", id: "scanState", summary: "The entries of a state at the newest epoch, page by page", role: token.Data, local: true, lookup: true,
		query: []param{
			{"state", text, "OPERATOR/NAME, as listStates shows it, or one of them where that is enough"},
			{"limit", integer, "how many entries at most, 1 to 10000; 100 if it is not given"},
			{"cursor", text, "the next of the page before, which all pages are of one epoch with"},
			{"from", text, "only keys from this one on, in the order of their type: text as it is, all else as JSON; all pages have the range of the first"},
			{"to", text, "only keys before this one"},
		}, response: api.StateAnswer{}, handle: (*Server).scanState},
	{method: "GET", path: "/v1/jobs/{job}/sample", id: "sampleRecords", summary: "Some of the records that pass an edge of a job's graph", role: token.Data,
		query: []param{
			{"edge", text, "the id of the edge, as the graph has it"},
			{"records", integer, "how many at most, 1 to 200; 20 if it is not given"},
			{"seconds", integer, "for how long to look if fewer come, 1 to 60; 2 if it is not given"},
		}, limit: profileLimit, response: api.Sample{}, handle: (*Server).sample},
	{method: "GET", path: "/v1/jobs/{job}/checkpoints", id: "listCheckpoints", summary: "The checkpoints of a job that are kept", role: token.Read,
		query: paging, response: api.CheckpointList{}, handle: (*Server).checkpoints},
	{method: "GET", path: "/v1/jobs/{job}/savepoints", id: "listSavepoints", summary: "The savepoints of a job", role: token.Read,
		query: paging, response: api.CheckpointList{}, handle: (*Server).savepoints},
	{method: "POST", path: "/v1/jobs/{job}/stop", id: "stopJob", summary: "End the sources of a job, and let it finish", role: token.Submit,
		response: api.Done{}, handle: act(Backend.Stop)},
	{method: "POST", path: "/v1/jobs/{job}/cancel", id: "cancelJob", summary: "End a job as it is", role: token.Submit,
		response: api.Done{}, handle: act(Backend.Cancel)},
	{method: "POST", path: "/v1/jobs/{job}/save", id: "saveJob", summary: "Take a savepoint; with stop, end the job with it", role: token.Submit,
		limit: saveLimit, request: api.SaveRequest{}, response: api.Done{}, handle: (*Server).save},
	{method: "POST", path: "/v1/jobs/{job}/restart", id: "restartJob", summary: "Start a job again from its newest checkpoint", role: token.Submit,
		limit: trialLimit, response: api.Done{}, handle: act(Backend.Restart)},
	{method: "POST", path: "/v1/jobs/{job}/rollback", id: "rollbackJob", summary: "Have an earlier version of a job go on from its newest checkpoint", role: token.Submit,
		limit: trialLimit, request: api.RollbackRequest{}, response: api.Done{}, handle: (*Server).rollback},
	{method: "POST", path: "/v1/jobs/{job}/rescale", id: "rescaleJob", summary: "Give a job another parallelism", role: token.Submit,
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
		request: api.RunRequest{}, response: api.Done{}, handle: (*Server).runSchedule},

	{method: "POST", path: "/v1/sql", id: "runSQL", summary: "Run a text of SQL on this server while the request lasts, and show its result", role: token.Submit,
		local: true, stream: true, request: api.SQLRequest{}, response: api.SQLView{}, handle: (*Server).sql},

	{method: "GET", path: "/v1/artifacts/{hash}", id: "getArtifact", summary: "Whether a program is there", role: token.Read,
		response: api.ArtifactInfo{}, handle: (*Server).artifact},
	{method: "PUT", path: "/v1/artifacts/{hash}", id: "putArtifact", summary: "Upload a program; its hash is that of the body", role: token.Submit,
		upload: true, limit: uploadLimit, response: api.ArtifactInfo{}, handle: (*Server).putArtifact},

	{method: "GET", path: "/v1/nodes", id: "listNodes", summary: "The agents, as the leader sees them", role: token.Read,
		query: with(paging, waiting), response: api.NodeList{}, handle: (*Server).nodes},
	{method: "GET", path: "/v1/nodes/{node}", id: "getNode", summary: "An agent", role: token.Read,
		query: waiting, response: api.NodeInfo{}, handle: (*Server).node},
	{method: "POST", path: "/v1/nodes/{node}/drain", id: "drainNode", summary: "Give an agent nothing new, and empty it", role: token.Admin,
		query:    []param{{"deadline", text, "end executors that have no other place after this long, as 90s or 10m; never if it is not given"}},
		response: api.Done{}, handle: (*Server).drain},
	{method: "POST", path: "/v1/nodes/{node}/undrain", id: "undrainNode", summary: "Give work to an agent again", role: token.Admin,
		response: api.Done{}, handle: actNode(Backend.Undrain)},

	{method: "GET", path: "/metrics", id: "metrics", summary: "What goes on in this agent and its executors, for Prometheus", role: token.Read,
		local: true, every: true, raw: "text/plain", handle: (*Server).metrics},
	{method: "GET", path: "/debug/pprof", id: "profiles", summary: "The profiles that can be taken of this agent", role: token.Admin,
		local: true, every: true, raw: "text/plain", handle: (*Server).profiles},
	{method: "GET", path: "/debug/pprof/{kind}", id: "profile", summary: "A profile of this agent, for go tool pprof: profile is that of the CPU", role: token.Admin,
		query: with(sampling, []param{{"debug", integer, "taken and passed over: there is one form"}}), limit: profileLimit,
		local: true, every: true, raw: "application/octet-stream", handle: (*Server).profile},
	{method: "GET", path: "/v1/audit", id: "readAudit", summary: "The newest requests that changed something or were refused, as all servers have written them down", role: token.Admin,
		local: true, query: []param{{"limit", integer, "how many at most, 1 to 1000; 100 if it is not given"}}, response: api.AuditList{}, handle: (*Server).readAudit},
	{method: "GET", path: "/v1/gossip/keys", id: "listGossipKeys", summary: "The names of the keys that gossip is sealed with, and who has them", role: token.Admin,
		response: api.GossipKeyList{}, handle: (*Server).gossipKeys},
	{method: "POST", path: "/v1/gossip/keys/add", id: "addGossipKey", summary: "Have all agents open what is sealed with a key", role: token.Admin,
		request: api.GossipKeyRequest{}, response: api.GossipKeyList{}, handle: (*Server).addGossipKey},
	{method: "POST", path: "/v1/gossip/keys/use", id: "useGossipKey", summary: "Have all agents seal with a key that all have", role: token.Admin,
		request: api.GossipKeyRequest{}, response: api.GossipKeyList{}, handle: changeKey(Backend.UseGossipKey)},
	{method: "POST", path: "/v1/gossip/keys/remove", id: "removeGossipKey", summary: "Have all agents forget a key that none uses", role: token.Admin,
		request: api.GossipKeyRequest{}, response: api.GossipKeyList{}, handle: changeKey(Backend.RemoveGossipKey)},
}

func init() {
	for i := range routes {
		if r := &routes[i]; r.method == http.MethodGet && !r.local {
			r.query = with(r.query, []param{staleRead})
		}
	}
}

package agent

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/obs/metrics"
	"github.com/weirflow/weir/runtime/executor"
)

// agentMetrics are the metrics that are updated by events. All others are read at each scrape; see Collect.
type agentMetrics struct {
	ended    *prometheus.CounterVec
	reports  *prometheus.CounterVec
	report   prometheus.Histogram
	requests *prometheus.HistogramVec
}

// latencies are the histogram buckets for messages and requests, from 0.1 ms to 10 s.
var latencies = []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}

func newScrapes(a *Agent) *scrapes {
	s := &scrapes{own: prometheus.NewRegistry(), agentMetrics: newAgentMetrics()}
	metrics.Process(s.own)
	s.own.MustRegister(s.ended, s.reports, s.report, s.requests, agentCollector{a})
	return s
}

func newAgentMetrics() agentMetrics {
	return agentMetrics{
		ended: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "weir_agent_executors_ended_total",
			Help: "Executors of this agent that have exited, by state: ended (normally), failed (in any other way) or lost (never ran here)."}, []string{"state"}),
		reports: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "weir_agent_reports_total",
			Help: "Heartbeats sent to the leader, by result (ok or failed)."}, []string{"result"}),
		report: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "weir_agent_report_duration_seconds", Buckets: latencies,
			Help: "Round-trip time of a heartbeat. The leader may delay its response by one heartbeat interval when nothing has changed."}),
		requests: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "weir_http_request_duration_seconds", Buckets: latencies,
			Help: "Duration of HTTP requests by route and status code. Long polls and streams include the time that they wait."}, []string{"route", "code"}),
	}
}

// reported counts a heartbeat.
func (s *agentMetrics) reported(took time.Duration, err error) {
	if err != nil {
		s.reports.WithLabelValues("failed").Inc()
		return
	}
	s.reports.WithLabelValues("ok").Inc()
	s.report.Observe(took.Seconds())
}

// answered counts an HTTP request.
func (s *agentMetrics) answered(route string, code int, took time.Duration) {
	s.requests.WithLabelValues(route, strconv.Itoa(code)).Observe(took.Seconds())
}

// statusChanged counts executors that have ended.
func (s *agentMetrics) statusChanged(x api.AllocStatus) {
	if x.State.Ended() {
		s.ended.WithLabelValues(string(x.State)).Inc()
	}
}

func agentDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("weir_"+name, help, labels, nil)
}

// Metrics that are read at each scrape.
var (
	agentInfo      = agentDesc("agent_info", "Always 1. The labels describe the agent.", "id", "agent", "zone", "version", "server")
	agentSlots     = agentDesc("agent_slots", "Slots of this agent. A slot runs one subtask of each operator chain of a job.")
	agentExecutors = agentDesc("agent_executors", "Executors of this agent by state. An executor that has exited is counted until the leader has been informed.", "state")
	agentLease     = agentDesc("agent_lease", "1 while the agent holds a lease, which it needs to run executors; otherwise 0.")
	agentPrograms  = agentDesc("agent_programs_bytes", "Size of the job programs stored on this agent.")
	agentOutputs   = agentDesc("agent_outputs_bytes", "Size of the blocking-exchange partitions of batch jobs on this agent's disk.")
	gossipMembers  = agentDesc("gossip_members", "Agents known to the gossip protocol, by status.", "status")
	raftLeader     = agentDesc("raft_leader", "1 on the leader, and 0 on the other servers.")
	raftTerm       = agentDesc("raft_term", "Latest Raft term known to this server.")
	raftLast       = agentDesc("raft_last_index", "Index of the last entry in this server's Raft log.")
	raftCommit     = agentDesc("raft_commit_index", "Index of the last Raft entry that this server knows to be committed.")
	raftApplied    = agentDesc("raft_applied_index", "Index of the last Raft entry that this server has applied.")
	raftDisk       = agentDesc("raft_disk_bytes", "Disk space used by this server's Raft log and snapshots.")
	raftContact    = agentDesc("raft_contact_seconds", "Time since this server last heard from the leader; 0 on the leader.")
	clusterNodes   = agentDesc("cluster_nodes", "Agents by status. Only the leader exports it.", "status")
	clusterJobs    = agentDesc("cluster_jobs", "Jobs by status. Only the leader exports it.", "status")
	clusterSlots   = agentDesc("cluster_slots", "Slots of schedulable agents, by state (used or free). Only the leader exports it.", "state")
	clusterVoters  = agentDesc("cluster_voters", "Servers that elect the leader, including those that are down. Only the leader exports it.")
	tolerance      = agentDesc("cluster_failure_tolerance", "Further agents that may fail without an outage or a loss of data, by kind: voters or stream_replicas. Only the leader exports it.", "kind")
	agentWritable  = agentDesc("agent_writable", "1 while the agent can write to its data directory; 0 if the disk is full or failing.")
	jobExecutors   = agentDesc("cluster_job_terms", "Number of coordinators that the job has had. Only the leader exports it.", "job_name")
	jobStatus      = agentDesc("cluster_job_status", "1, with the job's current status as a label. Failed and ended jobs are included for as long as the cluster lists them. Only the leader exports it.", "job_name", "status")
	jobRestarts    = agentDesc("cluster_job_restarts_total", "Restarts of the job's current version after a failure, across all coordinators. Only the leader exports it.", "job_name")
	jobFinding     = agentDesc("cluster_job_finding", "1 for each warning that the web UI shows for a running job. The operator label is the id of the operator that causes it, if known. Only the leader exports it.", "job_name", "kind", "operator")
	nodeStatus     = agentDesc("cluster_node_status", "1, with the agent's current status as a label. Only the leader exports it.", "id", "agent", "status")
)

var agentFamilies = []*prometheus.Desc{agentInfo, agentSlots, agentExecutors, agentLease, agentPrograms, agentOutputs, gossipMembers, raftLeader, raftTerm, raftLast,
	raftCommit, raftApplied, raftDisk, raftContact, clusterNodes, clusterJobs, clusterSlots, jobExecutors, jobStatus, jobRestarts, jobFinding, nodeStatus,
	clusterVoters, tolerance, agentWritable}

// agentCollector reads the agent's metrics. The number of series grows only with the numbers of jobs and agents.
type agentCollector struct{ a *Agent }

// Describe lists the families.
func (agentCollector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range agentFamilies {
		to <- d
	}
}

// Collect reads the metrics.
func (c agentCollector) Collect(to chan<- prometheus.Metric) {
	a := c.a
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	truth := func(d *prometheus.Desc, yes bool) {
		v := 0.0
		if yes {
			v = 1
		}
		gauge(d, v)
	}
	n := &a.node
	gauge(agentInfo, 1, string(n.ID), n.Name, n.Zone, n.Version, strconv.FormatBool(n.Server))
	gauge(agentSlots, float64(n.Slots))
	states := map[api.AllocState]int{api.AllocPending: 0, api.AllocRunning: 0}
	for _, s := range a.executors.Statuses() {
		states[s.State]++
	}
	for s, n := range states {
		gauge(agentExecutors, float64(n), string(s))
	}
	truth(agentLease, a.link.holdsLease())
	truth(agentWritable, !a.unwritable()[n.ID])
	var programs int64
	for _, p := range a.artifacts.List() {
		programs += p.Size
	}
	gauge(agentPrograms, float64(programs))
	gauge(agentOutputs, float64(a.outputs.store.Used()))
	members := map[gossip.Status]int{gossip.Alive: 0, gossip.Failed: 0, gossip.Left: 0}
	for _, m := range a.members() {
		members[m.Status]++
	}
	for s, n := range members {
		gauge(gossipMembers, float64(n), string(s))
	}
	if a.raft == nil {
		return
	}
	s := a.raft.Stats()
	leads := s.State == "Leader"
	truth(raftLeader, leads)
	gauge(raftTerm, float64(s.Term))
	gauge(raftLast, float64(s.Last))
	gauge(raftCommit, float64(s.Commit))
	gauge(raftApplied, float64(s.Applied))
	gauge(raftDisk, float64(executor.DiskUse(a.dir("raft"))))
	contact := 0.0
	if !leads && !s.Contact.IsZero() {
		contact = time.Since(s.Contact).Seconds()
	}
	gauge(raftContact, contact)
	if leads {
		c.cluster(gauge)
		c.redundancy(gauge)
		c.jobs(to)
	}
}

// redundancy reports how many failures the cluster tolerates.
func (c agentCollector) redundancy(gauge func(d *prometheus.Desc, v float64, labels ...string)) {
	h := c.a.clusterHealth(false)
	gauge(clusterVoters, float64(h.Voters))
	gauge(tolerance, float64(h.VoterTolerance), "voters")
	if h.ReplicaTolerance != nil {
		gauge(tolerance, float64(*h.ReplicaTolerance), "stream_replicas")
	}
}

// cluster reports the leader's view of all agents, slots and jobs.
func (c agentCollector) cluster(gauge func(d *prometheus.Desc, v float64, labels ...string)) {
	v := c.a.raft.Registry().View()
	nodes := map[api.NodeStatus]int{api.NodeReady: 0, api.NodeLost: 0}
	used := 0
	free := 0
	unwritable := c.a.unwritable()
	for _, n := range currentNodes(v) {
		n.Status = shownStatus(n, unwritable)
		nodes[n.Status]++
		gauge(nodeStatus, 1, string(n.Info.ID), n.Info.Name, string(n.Status))
		if n.Usable() {
			u := v.Used(n.Info.ID)
			used, free = used+u, free+max(0, n.Info.Slots-u)
		}
	}
	for s, n := range nodes {
		gauge(clusterNodes, float64(n), string(s))
	}
	gauge(clusterSlots, float64(used), "used")
	gauge(clusterSlots, float64(free), "free")
	jobs := map[api.JobStatus]int{api.JobPending: 0, api.JobRunning: 0, api.JobFailed: 0}
	for _, j := range v.Jobs() {
		jobs[j.Status]++
		if !j.Status.Ended() {
			gauge(jobExecutors, float64(j.Term), j.Name)
		}
	}
	for s, n := range jobs {
		gauge(clusterJobs, float64(n), string(s))
	}
}

// jobs reports each job by name. The metrics come from the registry and not from executors, so that they remain when a
// job has failed and has no executors.
func (c agentCollector) jobs(to chan<- prometheus.Metric) {
	v := c.a.raft.Registry().View()
	for _, j := range v.Jobs() {
		to <- prometheus.MustNewConstMetric(jobStatus, prometheus.GaugeValue, 1, j.Name, string(j.Status))
		to <- prometheus.MustNewConstMetric(jobRestarts, prometheus.CounterValue, float64(j.Restarts(c.a.leader.latestReport(v, j))), j.Name)
		_, findings := c.a.history.latest(j)
		seen := map[[2]string]bool{}
		for _, f := range findings {
			if key := [2]string{f.Kind, f.Operator}; !seen[key] {
				seen[key] = true
				to <- prometheus.MustNewConstMetric(jobFinding, prometheus.GaugeValue, 1, j.Name, f.Kind, f.Operator)
			}
		}
	}
}

package metrics

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirflow/weir/obs"
)

// operatorLabels are on all families of operators.
var operatorLabels = []string{"operator", "name"}

func operatorDesc(name, help string, more ...string) *prometheus.Desc {
	return prometheus.NewDesc("weir_"+name, help, append(slices.Clone(operatorLabels), more...), nil)
}

// Metrics of operators. Counters belong to an attempt: they reset when the job restarts, which PromQL's rate handles.
var (
	subtasks   = operatorDesc("operator_subtasks", "Number of the operator's subtasks that run in this executor.")
	recordsIn  = operatorDesc("operator_records_in_total", "Records that the operator received; for a source, records that it read.")
	recordsOut = operatorDesc("operator_records_out_total", "Records that the operator emitted.")
	bytesIn    = operatorDesc("operator_bytes_in_total", "Bytes that a source read from the external system.")
	bytesOut   = operatorDesc("operator_bytes_out_total", "Bytes that a sink wrote to the external system.")
	late       = operatorDesc("operator_late_records_total", "Records that arrived too late in event time, and were dropped or sent to the late output.")
	bad        = operatorDesc("operator_bad_records_total", "Records that could not be read or processed, and were skipped or sent to the dead-letter output.")
	retries    = operatorDesc("operator_retries_total", "Retried calls to external systems.")
	spent      = operatorDesc("operator_time_seconds_total",
		"Time that the operator's tasks spent busy, idle or backpressured. Divide its rate by weir_operator_subtasks to get a fraction.", "state")
	watermark      = operatorDesc("operator_watermark_seconds", "Lowest watermark of the operator's subtasks, in Unix seconds. Absent before the first watermark and after the end of input.")
	watermarkLag   = operatorDesc("operator_watermark_lag_seconds", "Event-time lag: wall-clock time minus the operator's watermark. Absent when the watermark is absent.")
	holderLag      = operatorDesc("source_slowest_lag_seconds", "Event-time lag of the source subtask with the lowest watermark. The subtask label identifies it.", "subtask")
	progress       = operatorDesc("source_progress_ratio", "Fraction of the source's assigned splits that has been read. Absent for unbounded splits.")
	backlogRecords = operatorDesc("source_backlog_records", "Records in the external system that the source has not processed yet. For Kafka, this is the consumer lag.")
	backlogBytes   = operatorDesc("source_backlog_bytes", "Bytes in the external system that the source has not processed yet: the replication slot lag for PostgreSQL, and the unread bytes of followed files.")
	stateMemory    = operatorDesc("operator_state_memory_bytes", "Memory used by the operator's keyed state at the last checkpoint barrier.")
	stateDisk      = operatorDesc("operator_state_disk_bytes", "Local disk space used by the operator's keyed state at the last checkpoint barrier.")
	queued         = operatorDesc("exchange_queued_bytes", "Bytes queued for the operator in an exchange.", "edge")
	received       = operatorDesc("exchange_bytes_total", "Bytes that the operator received through an exchange, as counted by credit-based flow control.", "edge")
	credit         = operatorDesc("exchange_credit_bytes", "Capacity of an exchange's queues, summed over all producers. Producers are backpressured when the queued bytes reach it.", "edge")
)

// userCounter belongs to the job, because any of its functions may increment a counter.
var userCounter = prometheus.NewDesc("weir_user_counter_total", "User-defined counters (sdk.NewCounter), counted since the executor started.", []string{"counter"}, nil)

var operatorFamilies = []*prometheus.Desc{subtasks, recordsIn, recordsOut, bytesIn, bytesOut, late, bad, retries, spent, watermark, watermarkLag,
	holderLag, progress, backlogRecords, backlogBytes, stateMemory, stateDisk, queued, received, credit, userCounter,
	cdcLag, cdcRetained, cdcTables, cdcSnapshotTables, cdcBlockedTables, cdcRows, cdcEstimate}

// figures are those of an operator, over the subtasks in this process.
type figures struct {
	id, name, kind                                  string
	subtasks                                        int
	in, out, bytes, late, bad, retries, memory, dsk int64
	done, total                                     int64
	times                                           obs.Times
	watermark                                       int64 // the least
	slowest                                         int   // whose it is
	edges                                           []obs.Input
	queued, received                                []int64
	backlog                                         map[obs.BacklogUnit]int64
	capture                                         *obs.Capture
}

func (f *figures) add(o *obs.Operator, now time.Time) {
	f.subtasks++
	f.in += o.RecordsIn.Load()
	f.out += o.RecordsOut.Load()
	f.bytes += o.Bytes.Load()
	f.late += o.Late.Load()
	f.bad += o.Bad.Load()
	f.retries += o.Retries.Load()
	f.memory += o.StateMemory.Load()
	f.dsk += o.StateDisk.Load()
	f.done += o.Done.Load()
	f.total += o.Total.Load()
	b := o.Backlog()
	f.backlog[b.Unit] += b.Amount
	f.capture = mergeCaptures(f.capture, b.Capture)
	t := o.Task.Times(now)
	f.times.Busy += t.Busy
	f.times.Idle += t.Idle
	f.times.Backpressured += t.Backpressured
	if w := o.Watermark.Load(); f.subtasks == 1 || w < f.watermark {
		f.watermark = w
		f.slowest = o.Subtask
	}
	for _, in := range o.Task.Inputs() {
		if in.Operator != o.ID {
			continue
		}
		n, came := int64(in.Queued()), in.Received()
		if i := slices.IndexFunc(f.edges, func(e obs.Input) bool { return e.Edge == in.Edge }); i >= 0 {
			f.edges[i].Credit += in.Credit
			f.queued[i] += n
			f.received[i] += came
			continue
		}
		f.edges, f.queued, f.received = append(f.edges, in), append(f.queued, n), append(f.received, came)
	}
}

// operators reads all counters of the newest attempt, by operator in the order in which they
// were made.
func operators(r *obs.Registry, now time.Time) (all []*figures) {
	of := map[string]*figures{}
	newest, _ := r.Newest(0)
	for _, o := range newest {
		f := of[o.ID]
		if f == nil {
			f = &figures{id: label(o.ID), name: label(o.Name), kind: o.Kind, backlog: map[obs.BacklogUnit]int64{}}
			of[o.ID] = f
			all = append(all, f)
		}
		f.add(o, now)
	}
	return all
}

// Kinds of operators with an outside, as graph names them.
const (
	kindSource = "source"
	kindSink   = "sink"
)

func (f *figures) collect(to chan<- prometheus.Metric, now time.Time) {
	send := func(d *prometheus.Desc, kind prometheus.ValueType, v float64, more ...string) {
		to <- prometheus.MustNewConstMetric(d, kind, v, append([]string{f.id, f.name}, more...)...)
	}
	count := func(d *prometheus.Desc, n int64, more ...string) {
		send(d, prometheus.CounterValue, float64(n), more...)
	}
	gauge := func(d *prometheus.Desc, v float64, more ...string) { send(d, prometheus.GaugeValue, v, more...) }
	gauge(subtasks, float64(f.subtasks))
	count(recordsIn, f.in)
	count(recordsOut, f.out)
	switch f.kind {
	case kindSource:
		count(bytesIn, f.bytes)
	case kindSink:
		count(bytesOut, f.bytes)
	}
	count(late, f.late)
	count(bad, f.bad)
	count(retries, f.retries)
	send(spent, prometheus.CounterValue, f.times.Busy.Seconds(), "busy")
	send(spent, prometheus.CounterValue, f.times.Idle.Seconds(), "idle")
	send(spent, prometheus.CounterValue, f.times.Backpressured.Seconds(), "backpressured")
	gauge(stateMemory, float64(f.memory))
	gauge(stateDisk, float64(f.dsk))
	if f.total > 0 {
		gauge(progress, min(1, float64(f.done)/float64(f.total)))
	}
	if n, ok := f.backlog[obs.BacklogRecords]; ok {
		gauge(backlogRecords, float64(n))
	}
	if n, ok := f.backlog[obs.BacklogBytes]; ok {
		gauge(backlogBytes, float64(n))
	}
	if f.capture != nil {
		collectCapture(f.capture, gauge)
	}
	if f.watermark != math.MinInt64 && f.watermark != math.MaxInt64 {
		at := float64(f.watermark) / 1e6
		lag := float64(now.UnixMicro())/1e6 - at
		gauge(watermark, at)
		gauge(watermarkLag, lag)
		if f.kind == kindSource {
			gauge(holderLag, lag, strconv.Itoa(f.slowest))
		}
	}
	for i, e := range f.edges {
		gauge(queued, float64(f.queued[i]), e.Edge)
		count(received, f.received[i], e.Edge)
		gauge(credit, float64(e.Credit), e.Edge)
	}
}

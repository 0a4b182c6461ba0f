package web

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/inspect"
	"github.com/weirflow/weir/web/token"
)

// The role read must not see record contents. Any text that a job's program produces can contain them: the engine
// quotes records, keys and field values, and so do user functions, panics, and the errors of databases. Programs built
// with earlier releases do not mark such text. A server therefore does not search for records. It keeps the beginning
// of a text as far as it has a form that the cluster itself writes, and withholds the rest. An unknown form is
// withheld entirely.

// withheld replaces text that the caller may not see.
const withheld = "[details require the data role]"

// Forms of text that contain only names and numbers.
const (
	statusForm   = `(?:pending|starting|running|stopping|finished|stopped|cancelled|failed)`
	rollbackForm = `version \d+ [a-z ,]+ version \d+ [a-z ]+: `
	executorForm = `executor [\w.-]+ on [\w.-]+ [a-z ]+`
	// exitForm is how a process ended. An agent appends no output of a process that was killed by SIGKILL.
	exitForm    = `(?:exit code -?\d+|killed(?: by SIGKILL|: )[^;\n]*|killed by SIG[A-Z0-9]+)`
	stoppedForm = `(?:[a-z ,']+: )??` + exitForm // with the agent's reason for stopping it
	failureForm = `(?:task [^\s:]+/\d+: )?(?:operator "(?:[^"\\]|\\.)*"(?: \([^\s()]+\))?: )?`
	reasonForm  = `(?:` + rollbackForm + `)?(?:` + executorForm + `: (?:` + stoppedForm + `)?|` + failureForm + `)`
)

func form(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}

var (
	reasonPrefix = form(`^` + reasonForm)
	exitPrefix   = form(`^(?:` + stoppedForm + `)?`)
	statusPrefix = form(`^(` + statusForm + `)(?:: |$)`)
	// schedulerReason is why a job that is pending or stopping waits.
	schedulerReason = form(`^(?:version \d+ )?(?:wants|needs|waits|waiting|is waiting) `)
	// lastOutput is in the error of a request to an executor that ended before it answered.
	lastOutput = form(`(?s)^.*?(?:exit code -?\d+|killed by SIG[A-Z0-9]+): `)
	// publicEvents match, by kind, the part of an event that the cluster wrote.
	publicEvents = map[string]func() *regexp.Regexp{
		"submitted": form(`(?s)^.*`),
		"wish":      form(`(?s)^.*`),
		"schedule":  form(`(?s)^.*`),
		"scale":     form(`(?s)^.*`),
		"placed":    form(`^(?:\d+ executors? placed.*|(?:wants|needs) \d+ .*|` + reasonForm + `)`),
		"executor":  form(`^` + executorForm + `(?:$|: (?:` + stoppedForm + `)?)`),
		"savepoint": form(`^(?:savepoint of [a-z]+ \d+ .*|[a-z ]+: )`),
	}
)

// keep returns the beginning of text that a form matches, and marks the rest as withheld.
func keep(public *regexp.Regexp, text string) string {
	switch kept := public.FindString(text); kept {
	case text:
		return text
	case "":
		return withheld
	default:
		return strings.TrimSuffix(kept, ": ") + ": " + withheld
	}
}

// publicReason returns what the role read may see of the reason for a job's status.
func publicReason(status api.JobStatus, reason string) string {
	if (status == api.JobPending || status == api.JobStopping) && schedulerReason().MatchString(reason) {
		return reason
	}
	return keep(reasonPrefix(), reason)
}

func publicEvent(e api.JobEvent) api.JobEvent {
	status := statusPrefix().FindStringSubmatch(e.Message)
	switch public := publicEvents[e.Kind]; {
	case public != nil:
		e.Message = keep(public(), e.Message)
	case e.Kind == "status" && status != nil:
		e.Message = status[0] + publicReason(api.JobStatus(status[1]), e.Message[len(status[0]):])
	default:
		e.Message = keep(reasonPrefix(), e.Message)
	}
	return e
}

func publicJob(j api.JobInfo) api.JobInfo {
	j.Reason = publicReason(j.Status, j.Reason)
	if j.Result != "" {
		j.Result = withheld
	}
	j.Allocs = mapped(j.Allocs, func(a api.AllocInfo) api.AllocInfo {
		if a.Status.State != api.AllocLost { // only the cluster says why an executor is lost
			a.Status.Exit = keep(exitPrefix(), a.Status.Exit)
		}
		a.Status.Lines = nil
		a.Status.Job = nil
		return a
	})
	return j
}

func publicSchedule(s api.ScheduleInfo) api.ScheduleInfo {
	s.Runs = mapped(s.Runs, func(r api.ScheduledRun) api.ScheduledRun {
		if r.Status != api.RunSkipped && r.Status != api.RunMissed { // no program has run for those
			r.Reason = publicReason(api.JobStatus(r.Status), r.Reason)
		}
		return r
	})
	return s
}

// publicDatabase withholds errors, which may quote rows, and definitions, which may have literals and addresses.
func publicDatabase(d api.Database) api.Database {
	if d.Error != "" {
		d.Error = withheld
	}
	d.Objects = mapped(d.Objects, func(o api.DatabaseObject) api.DatabaseObject {
		o.Definition = ""
		o.LastBadRecord = ""
		if o.Warning != "" {
			o.Warning = withheld
		}
		if o.Error != "" {
			o.Error = withheld
		}
		return o
	})
	return d
}

// mapped applies f to a copy of items, which the backend may still use.
func mapped[T any](items []T, f func(T) T) []T {
	items = slices.Clone(items)
	for i := range items {
		items[i] = f(items[i])
	}
	return items
}

// redact returns a response, or a line of a stream, without the text that the caller may not see. Every type that
// can carry text of a job's program needs a case here.
func (c *call) redact(response any) any {
	if c.who.Role.Allows(token.Data) {
		return response
	}
	switch r := response.(type) {
	case api.JobInfo:
		return publicJob(r)
	case api.JobList:
		r.Items = mapped(r.Items, publicJob)
		return r
	case api.ScheduleInfo:
		return publicSchedule(r)
	case api.ScheduleList:
		r.Items = mapped(r.Items, publicSchedule)
		return r
	case api.CheckpointHistory:
		r.Items = mapped(r.Items, func(c api.CheckpointStats) api.CheckpointStats {
			if c.Reason != "" { // A task that declines a checkpoint quotes the error of its snapshot.
				c.Reason = withheld
			}
			return c
		})
		return r
	case api.Catalog:
		r.Databases = mapped(r.Databases, publicDatabase)
		return r
	case inspect.Object: // Columns and arguments are parts of the definition.
		r.Columns = []inspect.Column{}
		r.Operators = mapped(r.Operators, func(o inspect.Operator) inspect.Operator {
			o.Arguments = ""
			return o
		})
		return r
	case api.JobEvent:
		return publicEvent(r)
	case api.JobEventList:
		r.Items = mapped(r.Items, publicEvent)
		return r
	}
	return response
}

// redactError returns an error without the last output of an executor, unless the caller may see that.
func (c *call) redactError(err error) error {
	e, ok := errors.AsType[*api.Error](err)
	if !ok || c.who.Role.Allows(token.Data) || !lastOutput().MatchString(e.Message) {
		return err
	}
	public := *e
	public.Message = keep(lastOutput(), e.Message)
	return &public
}

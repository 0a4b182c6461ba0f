package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/obs/display"
)

func newJobDeleteCmd() *cobra.Command {
	return newJobActCmd("delete", "Delete an ended job", `Delete removes a finished, stopped, cancelled or failed job from the cluster, with its versions and events. Its
checkpoints and savepoints remain in storage, so a new job with the same name and --state resumes from them. To remove
them too, use weir checkpoint delete. Checkpoints at weir:// are the exception: they are deleted with the job.`, (*client.Client).DeleteJob)
}

// printEnded prints the duration and the record counts of an ended job.
func printEnded(t io.Writer, j *api.JobInfo) {
	if j.Status.Ended() && j.Started != 0 {
		fmt.Fprintf(t, "started %s, duration %s\n", moment(j.Started), lasting(j.Changed-j.Started))
	}
	if j.Summary == nil {
		return
	}
	fmt.Fprintln(t)
	printCounts(t, j.Summary.Operators)
	if j.Summary.Partial {
		fmt.Fprintln(t, "The counts are incomplete: an executor was lost before it reported them.")
	}
}

// printFinalStats prints the statistics of an ended job, which have no rates.
func printFinalStats(t io.Writer, s *api.JobStats) {
	fmt.Fprintf(t, "job %q ended at %s, in attempt %d\n", s.Job, moment(s.Time), s.Attempt)
	var all []api.OperatorCounts
	for i := range s.Operators {
		o := &s.Operators[i]
		all = append(all, api.OperatorCounts{Name: o.Name, Subtasks: o.Parallelism, RecordsIn: o.RecordsIn, RecordsOut: o.RecordsOut})
	}
	printCounts(t, all)
}

func printCounts(t io.Writer, all []api.OperatorCounts) {
	fmt.Fprintln(t, "OPERATOR\tSUBTASKS\tRECORDS IN\tRECORDS OUT")
	for _, o := range all {
		fmt.Fprintf(t, "%s\t%d\t%d\t%d\n", display.Line(o.Name), o.Subtasks, o.RecordsIn, o.RecordsOut)
	}
}

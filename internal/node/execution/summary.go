package execution

import (
	"encoding/json"

	"github.com/weirflow/weir/api"
)

// summary returns this executor's part of the job's [api.JobSummary] as JSON, or "" if it is too large. It is called
// when the tasks have ended.
func (a *askable) summary() string {
	s := api.JobSummary{Operators: []api.OperatorCounts{}}
	if r := a.report.Load(); r != nil {
		s.Attempt = r.Attempt
	}
	subtasks, attempt := a.figures.registry.Newest(s.Attempt)
	s.Attempt = attempt
	counts := map[string]api.OperatorCounts{}
	for _, o := range subtasks {
		c := counts[o.ID]
		c.Subtasks++
		c.RecordsIn += o.RecordsIn.Load()
		c.RecordsOut += o.RecordsOut.Load()
		counts[o.ID] = c
	}
	plan := a.plan.Load()
	for i := range plan.Chains {
		for _, o := range plan.Chains[i].Operators {
			if c, ran := counts[string(o.ID)]; ran || a.coordinator {
				c.ID, c.Name = string(o.ID), o.Name
				s.Operators = append(s.Operators, c)
			}
		}
	}
	if a.coordinator {
		s.Graph = jobGraph(a.job, plan)
	}
	text, err := json.Marshal(&s)
	if err != nil || len(text) > api.MaxSummary {
		return ""
	}
	return string(text)
}

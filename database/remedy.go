package database

import (
	"cmp"
	"strings"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/flow"
)

// sqlStates has the SQLSTATE of a code. That of an error with another code depends on its phase or its domain.
var sqlStates = map[flow.Code]string{
	flow.CodeOutOfMemory: "53200",
	flow.CodeDiskFull:    "53100",
}

// wording is how a client performs the actions that depend on the failing object. The zero value is for a statement.
type wording struct {
	// startFresh is a whole clause, and an option completes setOption.
	startFresh, setOption string
	// ownTarget indicates a sink with options, whose target has no column definitions.
	ownTarget bool
}

// wordingOf returns the wording for the job of a source or a sink.
func (d *database) wordingOf(c *metadata.Catalog, o *metadata.Object) wording {
	name := c.QualifiedName(o)
	w := wording{startFresh: "drop " + name + " and create it again"}
	switch {
	case o.HasConnector() && canRefresh(o):
		w.startFresh = "run REFRESH SOURCE " + name
	case o.Kind == metadata.Sink && d.canRewrite(o):
		w.startFresh = "run REFRESH SINK " + name
	}
	if o.Kind == metadata.Sink {
		w.setOption = "run ALTER SINK " + name + " SET (…) with "
	}
	return w
}

// hint returns remedies as the HINT of an error.
func (w wording) hint(remedies []flow.Remedy) string {
	var all []string
	for _, r := range remedies {
		if text := w.remedy(r); text != "" {
			all = append(all, text)
		}
	}
	return strings.Join(all, "; ")
}

func (w wording) remedy(r flow.Remedy) string {
	var action string
	switch setOption := cmp.Or(w.setOption, "set ") + r.Option; {
	case startsFresh(r):
		action = cmp.Or(w.startFresh, "run the statement again or refresh the view")
		if r.Option != "" {
			action = setOption + ", and " + action
		}
	case r.Action == flow.Restart: // The worker does that.
		return r.Before
	case r.Action == flow.SkipCheckpoint: // The target would differ from its view for ever.
		return ""
	case strings.Contains(r.Option, afterRestoreOption) && w.setOption == "": // Only a sink has that option.
		return ""
	case r.Action == flow.SetOption:
		action = setOption
	case r.Action == flow.RaiseMemory:
		action = "increase the memory of the SQL server"
	case r.Action == flow.AddPrimaryKey && w.ownTarget:
		action = "set the option '" + keyOption + "' = 'column, …'"
	case r.Action == flow.SetPrecision && w.ownTarget:
		action = "give it a precision in the sink's query, as in CREATE SINK name AS SELECT total::numeric(38, 2) AS total, …"
	default:
		return r.String()
	}
	return r.Before + action + r.After
}

func startsFresh(r flow.Remedy) bool {
	return r.Action == flow.StartFresh || r.Action == flow.StartFreshWithoutSavepoint
}

// reword returns a copy of a converted error with the hint in this wording.
func (w wording) reword(e *Error) *Error {
	reworded := *e
	if remedies := e.explanation().Remedies(); remedies != nil {
		reworded.Hint = w.hint(remedies)
	}
	return &reworded
}

// explanation returns the structure of the error from which e was converted, if there was one.
func (e *Error) explanation() flow.Explanation {
	if e.origin == nil {
		return flow.Explanation{}
	}
	return *e.origin
}

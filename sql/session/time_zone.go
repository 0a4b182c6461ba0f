package session

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/table"
)

func setTimeZone(o *Options, name string) error {
	o.timeZone = ""
	if name == "" || strings.EqualFold(name, "UTC") {
		return nil
	}
	if function.IsOffset(name) && o.Database == nil { // PostgreSQL and Flink give the sign opposite meanings.
		return errors.New("it must be the name of a zone, such as 'Europe/Berlin'")
	}
	zone, err := function.FindZone(name)
	if err == nil {
		o.timeZone = zone.String()
	}
	return err
}

// inTimeZone returns an output that receives each timestamptz as a string in a time zone, unless its name is "".
func inTimeZone(to Output, name string) Output {
	if name == "" {
		return to
	}
	zone, _ := function.FindZone(name) // SET has found it.
	return &zonedOutput{Output: to, zone: zone}
}

type zonedOutput struct {
	Output
	zone     *time.Location
	instants []int
}

func (z *zonedOutput) Begin(columns []table.Column) error {
	columns = slices.Clone(columns)
	for i, c := range columns {
		if c.Type.Kind == table.Instant {
			z.instants = append(z.instants, i)
			columns[i].Type = table.Text.Of()
		}
	}
	return z.Output.Begin(columns)
}

func (z *zonedOutput) Rows(c *table.Chunk) error {
	shown := *c
	shown.Columns = slices.Clone(c.Columns)
	for _, i := range z.instants {
		shown.Columns[i] = table.Vector{Nulls: c.Columns[i].Nulls, Texts: make([]string, c.Rows)}
		for row := range selectedRows(c) {
			shown.Columns[i].Texts[row] = function.FormatInZone(z.zone, c.Columns[i].Integers[row])
		}
	}
	return z.Output.Rows(&shown)
}

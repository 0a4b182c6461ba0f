package database

import "context"

type lookupPlan struct{}

func (c *Conn) runLookup(context.Context, *Statement, []Argument) (*Result, error) { return nil, nil }

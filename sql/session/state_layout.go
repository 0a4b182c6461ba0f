package session

import (
	"github.com/weirflow/weir/internal/engine/queryable"
	"github.com/weirflow/weir/sql/stateview"
)

// StateLayout parses the layout of a SQL operator's state, so that its keys and rows can be shown as columns.
func StateLayout(layout string) (queryable.Layout, error) {
	l, err := stateview.Parse(layout)
	if err != nil {
		return nil, err
	}
	return l, nil
}

package exec

import (
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/internal/rowenc"
)

// replay emits the current result as insertions, and changes no state.
func (o *runningGrouper) replay() (err error) {
	o.groups.Each(func(_ flow.Hash, key string, _ struct{}, g *runningGroup) bool {
		shown, rest := rowenc.CutText(strings.Clone(g.Packed))
		result, _ := rowenc.CutText(rest)
		o.shown = shown
		err = o.row(strings.Clone(key), result, false)
		return err == nil
	})
	if err != nil {
		return err
	}
	return o.send(o.build.take())
}

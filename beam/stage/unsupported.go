package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/urn"
)

// reject returns the error for a step that cannot run. u is the unsupported URN, or "" for the step's own transform.
func reject(s *translate.Step, u, format string, args ...any) error {
	if u == "" {
		u = urns[s.Kind]
		if s.Stage != nil && len(s.Stage.Transforms) > 0 {
			u = s.Stage.Transforms[0].URN
		}
	}
	return &translate.Refusal{URN: u, Transform: s.Name, Why: fmt.Sprintf(format, args...)}
}

var urns = map[translate.Kind]string{
	translate.Impulse: urn.Impulse, translate.Group: urn.GroupByKey, translate.Flatten: urn.Flatten,
	translate.Reshuffle: urn.Reshuffle, translate.TestStream: urn.TestStream,
}

// checkStage rejects what stages do not support, so that nothing is silently ignored.
func checkStage(s *translate.Step) error {
	if st := s.Stage; !st.Keyed && !st.SortedInput && s.Exchange == translate.ByKey {
		return reject(s, "", "stages do not support the input exchange %s yet", s.Exchange)
	}
	return nil
}

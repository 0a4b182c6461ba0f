package operator

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
)

// epochSplits is the splits in hand at a barrier, with their positions.
type epochSplits struct {
	epoch  flow.Epoch
	splits []Split
}

// Barrier has nothing to send: what was read has left. A reader that is told of
// commits will be told these positions.
func (s *source) Barrier(b flow.Barrier) ([]byte, error) {
	if _, ok := s.reader.(EpochReader); !ok {
		return nil, nil
	}
	splits, err := s.reader.Snapshot()
	if err != nil {
		return nil, external(err)
	}
	s.ended = append(s.ended, epochSplits{b.Epoch, splits})
	return nil, nil
}

// Committed tells a reader that wants to know.
func (s *source) Committed(e flow.Epoch) error {
	i := slices.IndexFunc(s.ended, func(at epochSplits) bool { return at.epoch > e })
	if i < 0 {
		i = len(s.ended)
	}
	if i == 0 {
		return nil
	}
	newest := s.ended[i-1]
	s.ended = slices.Delete(s.ended, 0, i)
	if newest.epoch != e {
		return nil
	}
	return external(s.reader.(EpochReader).Committed(e, newest.splits))
}

// Splits returns the splits in hand with their positions, in the order of ids.
func (s *source) Splits() ([]Split, error) {
	splits, err := s.reader.Snapshot()
	if err != nil {
		return nil, external(err)
	}
	for i := range splits {
		if sp := s.splits[splits[i].ID]; sp != nil {
			splits[i].Reached = Announced(sp.watermark)
		}
	}
	splits = append(slices.Clip(splits), s.held...)
	slices.SortFunc(splits, func(a, b Split) int { return strings.Compare(a.ID, b.ID) })
	return splits, nil
}

// Announced encodes a watermark of a split or source for a snapshot. 0 means no watermark, and also stands for
// flow.MinTime and flow.MaxTime, so a watermark of exactly 0 is stored as one microsecond less.
func Announced(t flow.Time) flow.Time {
	switch t {
	case flow.MinTime, flow.MaxTime:
		return 0
	case 0:
		return -1
	}
	return t
}

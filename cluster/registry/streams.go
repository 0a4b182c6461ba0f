package registry

import (
	"slices"

	"github.com/google/btree"
)

// StreamCatalog is the header of the catalog of replicated streams. The registry does not interpret the fragments.
type StreamCatalog struct {
	// ID is empty until the first claim.
	ID    string `json:"id"`
	Epoch uint64 `json:"epoch"`
	// Last is the highest id that a fragment has had.
	Last uint64 `json:"last"`
}

// Fragment is a record of the stream catalog.
type Fragment struct {
	ID     uint64 `json:"id"`
	Record []byte `json:"record"`
}

// newFragments returns a tree, because each view clones the state, and a tree's clone takes constant time.
func newFragments() *btree.BTreeG[Fragment] {
	return btree.NewG(16, func(a, b Fragment) bool { return a.ID < b.ID })
}

// ClaimStreams starts a new epoch of the stream catalog, and returns it as the result's Version.
type ClaimStreams struct {
	// ID becomes the catalog's id, unless it has one.
	ID string `json:"id"`
}

// ChangeStreams changes the fragments. It is rejected unless Epoch is the current one.
type ChangeStreams struct {
	Epoch uint64     `json:"epoch"`
	Last  uint64     `json:"last"`
	Add   []Fragment `json:"add,omitempty"`
	// Replace has no effect on a fragment that does not exist.
	Replace []Fragment `json:"replace,omitempty"`
	Delete  []uint64   `json:"delete,omitempty"`
}

func (*ClaimStreams) kind() string  { return "claim_streams" }
func (*ChangeStreams) kind() string { return "change_streams" }

func (cmd *ClaimStreams) apply(c *change) error {
	if err := checkName("the stream catalog", cmd.ID); err != nil {
		return err
	}
	if c.s.streams.ID == "" {
		c.s.streams.ID = cmd.ID
		c.s.fragments = newFragments()
	}
	c.s.streams.Epoch++
	c.result.Version = c.s.streams.Epoch
	return nil
}

func (cmd *ChangeStreams) apply(c *change) error {
	s := c.s
	if cmd.Epoch != s.streams.Epoch || s.fragments == nil {
		return rejectf(ErrConflict, "the stream catalog is at epoch %d, not %d", s.streams.Epoch, cmd.Epoch)
	}
	if err := cmd.checkLimits(s); err != nil {
		return err
	}
	s.streams.Last = max(s.streams.Last, cmd.Last)
	changeFragments(s.fragments, cmd, func(f Fragment) Fragment { return f })
	return nil
}

func (cmd *ChangeStreams) checkLimits(s *state) error {
	tooLarge := func(f Fragment) bool { return len(f.Record) > MaxFragment }
	if s.countFragments()+len(cmd.Add) > MaxFragments || slices.ContainsFunc(slices.Concat(cmd.Add, cmd.Replace), tooLarge) {
		return rejectf(ErrLimit, "the stream catalog holds at most %d fragments of %d bytes", MaxFragments, MaxFragment)
	}
	return nil
}

func changeFragments[T any](tree *btree.BTreeG[T], cmd *ChangeStreams, item func(Fragment) T) {
	for _, f := range cmd.Replace {
		if tree.Has(item(f)) {
			tree.ReplaceOrInsert(item(f))
		}
	}
	for _, id := range cmd.Delete {
		tree.Delete(item(Fragment{ID: id}))
	}
	for _, f := range cmd.Add {
		tree.ReplaceOrInsert(item(f))
	}
}

// StreamCatalog returns the header of the stream catalog.
func (v *View) StreamCatalog() StreamCatalog { return v.s.streams }

// Fragments iterates over the stream catalog in the order of the ids. The records must not be modified.
func (v *View) Fragments(yield func(Fragment) bool) {
	if v.s.fragments != nil {
		v.s.fragments.Ascend(yield)
	}
}

// addStreams restores the header or a fragment from a snapshot.
func (s *state) addStreams(p *frame) error {
	switch {
	case p.Streams != nil && p.Streams.ID != "" && s.fragments == nil:
		s.streams = *p.Streams
		s.fragments = newFragments()
	case p.Streams == nil && s.fragments != nil && s.fragments.Len() < MaxFragments && len(p.Fragment.Record) <= MaxFragment:
		s.fragments.ReplaceOrInsert(*p.Fragment)
	default:
		return rejectf(ErrForm, "the stream catalog is invalid")
	}
	return nil
}

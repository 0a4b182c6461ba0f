package physical

// sink adds a sink, and the operator that turns its input into upserts if it has a key.
func (b *builder) sink(in *Operator, s Sink) {
	x := Forward
	switch {
	case len(s.Key) == 0 && s.Partitioned:
		x = Hash
	case len(s.Key) == 0:
	case in.Retracting() && !b.Checkpoints && !s.UpdateBefore && in.updatesInOrder(s.Key):
		// With checkpoints the materializer stays: after an edit, it deletes the rows that the old query wrote.
		o := &Operator{Kind: DropUpdateBefore, Inputs: []Input{{in, Forward}}, Sink: &s, Properties: in.Properties}
		o.Changelog = Upsert
		in = b.append(o, nil)
	case in.Retracting():
		// The rows of one key may come from several subtasks, so a retraction may arrive after the row that replaces it.
		o := &Operator{Kind: UpsertMaterialize, Inputs: []Input{{in, Hash}}, Sink: &s}
		o.Properties = Properties{Unbounded: in.Unbounded, Changelog: Upsert, Distribution: hashed(s.Key)}
		o.addUniqueKey(s.Key)
		in = b.append(o, nil)
	case s.Partitioned:
		x = Hash
	}
	o := &Operator{Kind: SinkKind, Inputs: []Input{{in, x}}, Sink: &s, Properties: in.Properties}
	if x == Hash {
		o.Distribution = hashed(o.sinkKey())
	}
	b.append(o, nil)
}

// sinkKey returns the columns by which the rows of a sink are partitioned.
func (o *Operator) sinkKey() []int {
	if len(o.Sink.Key) > 0 {
		return o.Sink.Key
	}
	all := make([]int, len(o.Columns()))
	for i := range all {
		all[i] = i
	}
	return all
}

// updatesInOrder reports whether each value of a key has at most one row, all of whose changes come from one subtask,
// with the retraction of an update directly before its insertion.
func (o *Operator) updatesInOrder(key []int) bool {
	if !o.Unique(key) || o.Distribution.Kind == Arbitrary || !subset(o.Distribution.Columns, key) {
		return false
	}
	for o.Kind == Project || o.Kind == Filter {
		o = o.Inputs[0].From
	}
	return o.Kind == GroupAggregate
}

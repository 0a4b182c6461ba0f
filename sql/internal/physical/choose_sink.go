package physical

// sink adds a sink, and the operator that turns its input into upserts if it has a key.
func (b *builder) sink(in *Operator, s Sink) {
	x := Forward
	switch {
	case len(s.Key) == 0:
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
		o.Distribution = hashed(s.Key)
	}
	b.append(o, nil)
}

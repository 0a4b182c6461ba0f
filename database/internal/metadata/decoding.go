package metadata

// Decoding has all that a source needs, besides its definition, to convert records of its stream into the same rows again.
type Decoding struct {
	// Stream is the ID of the stream.
	Stream string `json:"stream"`
	// Options are those of the source that affect its values.
	Options []Option `json:"options"`
	// Schemas has the responses of the schema registry, by their paths.
	Schemas map[string]string `json:"schemas,omitempty"`
	// Closed indicates that a response did not fit into Schemas, or differed from it. No further rows use the decoding.
	Closed bool `json:"closed,omitempty"`
}

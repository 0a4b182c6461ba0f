package batch

// Codecs has the names of the compression codecs, by their numbers.
var Codecs = [...]string{codecNone: "uncompressed", codecGzip: "gzip", codecSnappy: "snappy", codecLZ4: "lz4", codecZstd: "zstd"}

// Codec returns the number of the batch's compression codec.
func (b Batch) Codec() uint8 { return uint8(b.attributes() & codecMask) }

// Recompress is like [Rewriter.Compress] for a batch in any codec.
func (w *Rewriter) Recompress(b Batch, codec uint8) (Batch, error) {
	records, err := w.decompress(b.attributes()&codecMask, b[headerSize:])
	if err != nil {
		return nil, err
	}
	header := [headerSize]byte(b)
	be.PutUint16(header[atAttributes:], b.attributes()&^codecMask)
	return w.assemble(header[:], uint16(codec), records)
}

package coder

// Timing says when a pane fired relative to the watermark.
type Timing uint8

// The timings, as they are encoded.
const (
	Early Timing = iota
	OnTime
	Late
	UnknownTiming
)

var timings = [...]string{"early", "on time", "late", "unknown"}

func (t Timing) String() string { return timings[t&3] }

// Pane is Beam's PaneInfo: it identifies the trigger firing that produced an element.
type Pane struct {
	First, Last bool
	Timing      Timing
	// Index numbers a window's panes. OnTimeIndex numbers the non-speculative ones, and is -1 in an early pane.
	Index, OnTimeIndex int64
	// Metadata is the encoded element metadata that newer SDKs attach.
	Metadata []byte
}

// NoPane is the pane of an element that no GroupByKey produced.
var NoPane = Pane{First: true, Last: true, Timing: UnknownTiming}

// The first byte of a pane holds two flags, the timing, the index encoding, and whether metadata follows.
const (
	paneFirst    = 0x01
	paneLast     = 0x02
	paneOneIndex = 0x10
	paneIndexes  = 0x20
	paneEncoding = 0x70
	paneMetadata = 0x80
)

// ReadPane reads the pane at the start of b.
func ReadPane(b []byte, p *Pane) (n int, err error) {
	if len(b) == 0 {
		return 0, errShort
	}
	c := b[0]
	*p = Pane{First: c&paneFirst != 0, Last: c&paneLast != 0, Timing: Timing(c >> 2 & 3)}
	n = 1
	var l int
	switch c & paneEncoding {
	case 0:
		if p.Timing == Early {
			p.OnTimeIndex = -1
		}
	case paneOneIndex:
		if p.Index, l, err = Varint(b[n:]); err != nil {
			return 0, err
		}
		n += l
		p.OnTimeIndex = p.Index
		if p.Timing == Early {
			p.OnTimeIndex = -1
		}
	case paneIndexes:
		if p.Index, l, err = Varint(b[n:]); err != nil {
			return 0, err
		}
		n += l
		if p.OnTimeIndex, l, err = Varint(b[n:]); err != nil {
			return 0, err
		}
		n += l
	default:
		return 0, errPane
	}
	if c&paneMetadata != 0 {
		if p.Metadata, l, err = Bytes(b[n:]); err != nil {
			return 0, err
		}
		n += l
	}
	return n, nil
}

// AppendPane is the inverse of [ReadPane]. Like the SDKs, it uses the shortest lossless encoding.
func AppendPane(dst []byte, p *Pane) []byte {
	c := byte(p.Timing&3) << 2
	if p.First {
		c |= paneFirst
	}
	if p.Last {
		c |= paneLast
	}
	if p.Metadata != nil {
		c |= paneMetadata
	}
	switch {
	case p.Index == 0 && p.OnTimeIndex == 0 && p.Timing != Early || p.Timing == UnknownTiming:
		dst = append(dst, c)
	case p.Timing == Early || p.Index == p.OnTimeIndex:
		dst = AppendVarint(append(dst, c|paneOneIndex), p.Index)
	default:
		dst = AppendVarint(AppendVarint(append(dst, c|paneIndexes), p.Index), p.OnTimeIndex)
	}
	if p.Metadata != nil {
		dst = AppendBytes(dst, p.Metadata)
	}
	return dst
}

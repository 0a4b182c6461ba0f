package packed

import "unsafe"

// Number locates an integer, a float or a boolean in a record.
type Number struct {
	Offset, Size uintptr
	Signed       bool
}

// Load reads the number from each of the records at p, which are stride bytes apart.
func (c Number) Load(to []uint64, p unsafe.Pointer, stride uintptr) {
	p = unsafe.Add(p, c.Offset)
	if c.Size == 8 {
		for i := range to {
			to[i] = *(*uint64)(unsafe.Add(p, uintptr(i)*stride))
		}
		return
	}
	for i := range to {
		switch at := unsafe.Add(p, uintptr(i)*stride); c.Size {
		case 4:
			to[i] = uint64(*(*uint32)(at))
		case 2:
			to[i] = uint64(*(*uint16)(at))
		default:
			to[i] = uint64(*(*uint8)(at))
		}
	}
	if c.Signed {
		unused := 64 - 8*int(c.Size)
		for i, v := range to {
			to[i] = uint64(int64(v<<unused) >> unused)
		}
	}
}

// Store is the reverse of Load.
func (c Number) Store(from []uint64, p unsafe.Pointer, stride uintptr) {
	p = unsafe.Add(p, c.Offset)
	if c.Size == 8 {
		for i, v := range from {
			*(*uint64)(unsafe.Add(p, uintptr(i)*stride)) = v
		}
		return
	}
	for i, v := range from {
		switch at := unsafe.Add(p, uintptr(i)*stride); c.Size {
		case 4:
			*(*uint32)(at) = uint32(v)
		case 2:
			*(*uint16)(at) = uint16(v)
		default:
			*(*uint8)(at) = uint8(v)
		}
	}
}

//go:build !unix

package kafka

import "math"

func maxDescriptors() int64 { return math.MaxInt32 }

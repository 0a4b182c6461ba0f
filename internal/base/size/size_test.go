package size

import "testing"

func TestParse(t *testing.T) {
	for text, want := range map[string][2]int64{
		"512MB": {512_000_000, 512 << 20}, "2G": {2_000_000_000, 2 << 30}, "64kb": {64_000, 64 << 10}, "1TB": {1_000_000_000_000, 1 << 40},
		"512MiB": {512 << 20, 512 << 20}, "1.5 GiB": {3 << 29, 3 << 29}, "700": {700, 700}, "7B": {7, 7}, " 1ki ": {1024, 1024},
		"": {-1, -1}, "MB": {-1, -1}, "-1MB": {-1, -1}, "1XB": {-1, -1}, "1kk": {-1, -1}, "1i": {-1, -1}, "9999999T": {-1, -1}, "1MB1": {-1, -1},
		"NaNMB": {-1, -1}, "1e30TB": {-1, -1}, "1 ": {1, 1}, "1 B B": {-1, -1},
	} {
		for i, thousand := range []int64{Decimal, Binary} {
			got, err := Parse(text, thousand)
			if err != nil {
				got = -1
			}
			if got != want[i] {
				t.Errorf("%q by %d: %d, want %d (%v)", text, thousand, got, want[i], err)
			}
		}
	}
}

package table

import (
	"math"
	"math/big"
	"math/rand/v2"
	"strconv"
	"testing"
)

// TestNumber compares with what PostgreSQL says.
func TestNumber(t *testing.T) {
	number := func(s string) Number {
		n, err := ParseNumber(s)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	for _, c := range [][4]string{
		{"1.50", "+", "2.5", "4.00"}, {"1", "-", "1.00", "0.00"}, {"0.908", "*", "1000", "908.000"}, {"-1.1", "*", "1.1", "-1.21"},
		{"1", "/", "3", "0.33333333333333333333"}, {"10", "/", "3", "3.3333333333333333"}, {"3", "/", "2", "1.5000000000000000"},
		{"100000", "/", "3", "33333.333333333333"}, {"2", "/", "3", "0.66666666666666666667"}, {"-7", "/", "2", "-3.5000000000000000"},
		{"1", "/", "0.0001", "10000.0000000000000000"}, {"12345.678", "/", "9.87", "1250.8285714285714286"},
		{"7.5", "%", "2", "1.5"}, {"-7.5", "%", "2", "-1.5"}, {"9223372036854775807", "+", "1", "9223372036854775808"},
		{"99999999999999999999", "*", "-3", "-299999999999999999997"}, {"1e3", "+", "0", "1000"}, {"1.5e-3", "+", "0", "0.0015"},
		{"1", "/", "0", "division by zero"}, {"99999999999999999999", "*", "99999999999999999999", ErrDigits.Error()},
	} {
		a, b := number(c[0]), number(c[2])
		f := map[string]func(Number) (Number, error){"+": a.Add, "-": a.Subtract, "*": a.Multiply, "/": a.Divide, "%": a.Remainder}[c[1]]
		r, err := f(b)
		got := r.String()
		if err != nil {
			got = err.Error()
		}
		if got != c[3] {
			t.Errorf("%s %s %s = %s, want %s", c[0], c[1], c[2], got, c[3])
		}
	}
	for _, c := range []struct {
		s                            string
		scale                        int32
		round, cut, floor, ceil, fit string
	}{
		{"2.5", 0, "3", "2", "2", "3", "2.50"}, {"-2.5", 0, "-3", "-2", "-3", "-2", "-2.50"}, {"1.005", 2, "1.01", "1.00", "1", "2", "1.01"},
		{"1250", -2, "1300", "1200", "1250", "1250", "1250 has more than 3 digits before the decimal point, and does not fit into numeric(5,2)"},
	} {
		n := number(c.s)
		round, _ := n.Round(c.scale)
		cut, _ := n.Truncate(c.scale)
		floor, _ := n.Floor()
		ceil, _ := n.Ceiling()
		fit, err := n.Fit(Type{Kind: Decimal, Digits: 5, Scale: 2})
		fits := fit.String()
		if err != nil {
			fits = err.Error()
		}
		if round.String() != c.round || cut.String() != c.cut || floor.String() != c.floor || ceil.String() != c.ceil || fits != c.fit {
			t.Errorf("%s: %s, %s, %s, %s, %s; want %v", c.s, round, cut, floor, ceil, fits, c)
		}
	}
	for _, s := range []string{"", "x", "1.2.3", "1_0", "--1", "1e", "1.-2", "+", "1e99999", "0x10", "NaN"} {
		if n, err := ParseNumber(s); err == nil {
			t.Errorf("%q is %s", s, n)
		}
	}
}

// TestNumberQuick compares the quick ways for small numbers with sums of any size.
func TestNumberQuick(t *testing.T) {
	r := rand.New(rand.NewPCG(21, 1))
	any := func() Number {
		n := Number{High: r.Int64() >> (2 + r.IntN(62)), Low: r.Uint64(), Scale: int32(r.IntN(4))}
		if r.IntN(2) == 0 {
			n = NumberOf(r.Int64() >> r.IntN(63))
			n.Scale = int32(r.IntN(4))
		}
		return n
	}
	exact := func(n Number) *big.Rat { return new(big.Rat).SetFrac(n.units(), power(n.Scale)) }
	// A rounded result is exact, or has all its digits and is the nearest.
	nearest := func(n Number, want *big.Rat) bool {
		return exact(n).Cmp(want) == 0 || n.units().CmpAbs(powers[MaxDigits-1]) >= 0 && n.String() == want.FloatString(int(n.Scale))
	}
	for range 20_000 {
		a, b := any(), any()
		if sum, err := a.AddRounded(b); err == nil && !nearest(sum, new(big.Rat).Add(exact(a), exact(b))) {
			t.Fatalf("%s + %s is rounded to %s", a, b, sum)
		}
		if product, err := a.MultiplyRounded(b); err == nil && !nearest(product, new(big.Rat).Mul(exact(a), exact(b))) {
			t.Fatalf("%s * %s is rounded to %s", a, b, product)
		}
		if sum, err := a.Add(b); err == nil && exact(sum).Cmp(new(big.Rat).Add(exact(a), exact(b))) != 0 {
			t.Fatalf("%s + %s = %s", a, b, sum)
		}
		if difference, err := a.Subtract(b); err == nil && exact(difference).Cmp(new(big.Rat).Sub(exact(a), exact(b))) != 0 {
			t.Fatalf("%s - %s = %s", a, b, difference)
		}
		if product, err := a.Multiply(b); err == nil && exact(product).Cmp(new(big.Rat).Mul(exact(a), exact(b))) != 0 {
			t.Fatalf("%s * %s = %s", a, b, product)
		}
		if a.Compare(b) != exact(a).Cmp(exact(b)) {
			t.Fatalf("%s to %s is %d", a, b, a.Compare(b))
		}
		if a.Plain().Compare(a) != 0 {
			t.Fatalf("%s is plainly %s", a, a.Plain())
		}
		if again, err := ParseNumber(a.String()); err == nil && again != a {
			t.Fatalf("%s is read as %s", a, again)
		}
	}
}

// TestSmallRounding compares the rounding and the conversions of 64-bit numbers with those of any size.
func TestSmallRounding(t *testing.T) {
	r := rand.New(rand.NewPCG(22, 1))
	for range 20_000 {
		units := int64(r.Uint64()) >> r.IntN(64)
		if ten := tens[r.IntN(6)]; r.IntN(3) == 0 {
			units = units/ten/2*ten + ten/2 // a tie
		}
		a, scale := scaledNumber(units, r.Int32N(22)), r.Int32N(22)
		for _, mode := range []roundingMode{halfAwayFromZero, towardZero, down} {
			want, wantErr := numberOf(a.scaled(scale), scale)
			if scale < a.Scale {
				want, wantErr = a.cutBig(scale, mode)
			}
			if got, err := a.cut(scale, mode); got != want || (err == nil) != (wantErr == nil) {
				t.Fatalf("%s at scale %d in mode %d is %s, %v; want %s", a, scale, mode, got, err, want)
			}
		}
		if digits := 1 + r.IntN(20); a.fits(digits) != (a.units().CmpAbs(powers[digits]) < 0) {
			t.Fatalf("%s in %d digits: %t", a, digits, a.fits(digits))
		}
		f, err := strconv.ParseFloat(a.String(), 64)
		if err != nil || a.Float() != f {
			t.Fatalf("%s is the float %v", a, a.Float())
		}
		for _, f := range []float64{f, math.Nextafter(f, 1), f / 3} {
			want, wantErr := ParseNumber(strconv.FormatFloat(f, 'e', 14, 64))
			if got, err := NumberOfFloat(f); got != want || (err == nil) != (wantErr == nil) {
				t.Fatalf("the float %v is %s, %v; want %s", f, got, err, want)
			}
		}
	}
}

// TestSmallQuotients compares divisions in 128 bits with those of package big.
func TestSmallQuotients(t *testing.T) {
	units := []int64{0, 1, -1, 2, 3, -7, 999_999, 10_000, 1<<32 + 1, math.MaxInt64, math.MinInt64}
	for _, x := range units {
		for _, y := range units[1:] {
			for by := range tens {
				a, b := NumberOf(x), NumberOf(y)
				want, err := numberOf(quotient(a.scaled(int32(by)), b.units()), 0)
				if got := smallQuotient(a, b, uint64(tens[by]), 0); err != nil || got != want {
					t.Fatalf("%d·10^%d / %d is %v, and not %v (%v)", x, by, y, got, want, err)
				}
			}
		}
	}
}

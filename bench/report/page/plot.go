package page

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// The colours are in the middle between black and white, so that they can be read on both.
const (
	inkColour  = "#7a828c"
	gridColour = "#7a828c"
	oursColour = "#2f81f7"
	peerColour = "#d4771f"
	alsoColour = "#3f9e5a"
)

// Sizes in pixels.
const (
	plotWidth  = 760
	plotLeft   = 110 // for names, or more
	nameLetter = 8   // about as wide as one is
	plotRight  = 24
	plotTop    = 64
	lineHeight = 22
)

// plot draws a line for each row with a mark for each side, on a scale where a step is ten
// times as much. It is false for a metric without a plot, and where nothing was measured.
func plot(s Section, m Metric, runs []Run) (svg string, ok bool) {
	if m.Plot == "" {
		return "", false
	}
	type point struct {
		name   string
		values []float64
	}
	var points []point
	least := math.Inf(1)
	most := 0.0
	left := plotLeft
	for _, r := range s.Rows {
		p := point{name: r.Name}
		left = max(left, 20+nameLetter*len(r.Name))
		for _, one := range all(runs, s, r) {
			v := one.median(m.Of)
			p.values = append(p.values, v)
			if v > 0 {
				least, most = min(least, v), max(most, v)
			}
		}
		points = append(points, p)
	}
	if most == 0 {
		return "", false
	}
	from, to := math.Floor(math.Log10(least)), math.Ceil(math.Log10(most))
	to = max(to, from+1)
	x := func(v float64) float64 {
		return float64(left) + (math.Log10(v)-from)/(to-from)*float64(plotWidth-left-plotRight)
	}
	bottom := plotTop + lineHeight*len(points)
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%[1]d" height="%[2]d" role="img" font-family="system-ui,sans-serif" font-size="13" fill="%s">`+"\n",
		plotWidth, bottom+28, inkColour)
	title := html.EscapeString(m.Plot)
	fmt.Fprintf(&b, "<title>%s</title>\n", title)
	fmt.Fprintf(&b, `<text x="8" y="20" font-size="15" font-weight="600">%s</text>`+"\n", title)
	for i, one := range s.Rows[0].Sides {
		mark(&b, i, float64(16+80*i), 40)
		fmt.Fprintf(&b, `<text x="%d" y="44">%s</text>`+"\n", 26+80*i, html.EscapeString(one.Name))
	}
	for e := from; e <= to; e++ {
		at := x(math.Pow(10, e))
		fmt.Fprintf(&b, `<path d="M%.1f %dV%d" stroke="%s" stroke-opacity=".35"/>`+"\n", at, plotTop-8, bottom, gridColour)
		fmt.Fprintf(&b, `<text x="%.1f" y="%d" text-anchor="middle">%s</text>`+"\n", at, bottom+18, tick(int(e)))
	}
	for i, p := range points {
		y := float64(plotTop + lineHeight*i + lineHeight/2)
		fmt.Fprintf(&b, `<text x="%d" y="%.0f" text-anchor="end">%s</text>`+"\n", left-12, y+4, html.EscapeString(p.name))
		for _, v := range p.values[1:] {
			if p.values[0] > 0 && v > 0 {
				fmt.Fprintf(&b, `<path d="M%.1f %.0fH%.1f" stroke="%s" stroke-width="2" stroke-opacity=".5"/>`+"\n", x(p.values[0]), y, x(v), inkColour)
			}
		}
		for side, v := range p.values {
			if v > 0 {
				mark(&b, side, x(v), y)
			}
		}
	}
	b.WriteString("</svg>\n")
	return b.String(), true
}

// tick names a power of ten: 1, 10, 100, 1 k and so on.
func tick(exponent int) string {
	if exponent < 0 {
		return fmt.Sprintf("%.*f", -exponent, math.Pow10(exponent))
	}
	return "1" + strings.Repeat("0", exponent%3) + []string{"", " k", " M", " G"}[min(exponent/3, 3)]
}

// mark draws a circle for Weir, a square for a peer and a triangle for a second one.
func mark(b *strings.Builder, side int, x, y float64) {
	switch side {
	case 0:
		fmt.Fprintf(b, `<circle cx="%.1f" cy="%.0f" r="5" fill="%s"/>`+"\n", x, y, oursColour)
	case 1:
		fmt.Fprintf(b, `<rect x="%.1f" y="%.0f" width="9" height="9" fill="%s"/>`+"\n", x-4.5, y-4.5, peerColour)
	default:
		fmt.Fprintf(b, `<path d="M%.1f %.0fl5.5 10h-11z" fill="%s"/>`+"\n", x, y-5, alsoColour)
	}
}

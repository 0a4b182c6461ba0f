package logical

import "slices"

// Shared are the tables of changes that a plan names several times, each with all columns that are read of it. They are read once: a database's log may be
// for one reader only. Left out are those that have an event time, which each reader tells in its own way.
func Shared(n Node) map[string][]string {
	columns, times := map[string][]string{}, map[string]int{}
	var timed []string
	Walk(n, func(n Node) {
		if w, ok := n.(*Watermark); ok {
			if scan, _ := w.Source(); scan != nil {
				timed = append(timed, scan.Name)
			}
		}
		scan, ok := n.(*Scan)
		if !ok {
			return
		}
		if scan.Properties().Retracting {
			times[scan.Name]++
		}
		for _, c := range scan.Columns() {
			if !slices.Contains(columns[scan.Name], c.Name) {
				columns[scan.Name] = append(columns[scan.Name], c.Name)
			}
		}
	})
	for name := range columns {
		if times[name] < 2 || slices.Contains(timed, name) {
			delete(columns, name)
		}
	}
	return columns
}

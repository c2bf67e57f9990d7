package clustertest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// summary has the figures of several runs.
type summary struct {
	runs, leaderChanges, violations int
	outages                         map[string][]time.Duration // by kind of fault
	operations                      map[kind]map[outcome]int
}

func newSummary() *summary {
	return &summary{outages: map[string][]time.Duration{}, operations: map[kind]map[outcome]int{}}
}

func (s *summary) addFault(f fault, outage time.Duration) {
	s.outages[f.name] = append(s.outages[f.name], outage.Round(time.Millisecond))
}

func (s *summary) addRun(l *load) {
	s.runs++
	s.leaderChanges += l.leaderChanges
	s.violations += len(l.violations)
	for _, o := range l.operations {
		if s.operations[o.kind] == nil {
			s.operations[o.kind] = map[outcome]int{}
		}
		s.operations[o.kind][o.outcome]++
	}
}

func (s *summary) String() string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, "\nfault\ttimes\tmedian outage\tlongest outage")
	for _, name := range slices.Sorted(maps.Keys(s.outages)) {
		all := s.outages[name]
		fmt.Fprintf(w, "%s\t%d\t%v\t%v\n", name, len(all), median(all), slices.Max(all))
	}

	const row = "%v\t%v\t%v\t%v\t%v\t%v\n"
	fmt.Fprintf(w, "\n"+row, "operation", done, refused, notFound, unknown, notSent)
	for _, k := range slices.Sorted(maps.Keys(s.operations)) {
		n := s.operations[k]
		fmt.Fprintf(w, row, k, n[done], n[refused], n[notFound], n[unknown], n[notSent])
	}
	fmt.Fprintf(w, "\ncomplete runs: %d, changes of leader: %d, violations: %d", s.runs, s.leaderChanges, s.violations)
	_ = w.Flush()
	return text.String()
}

func median(all []time.Duration) time.Duration { return slices.Sorted(slices.Values(all))[len(all)/2] }

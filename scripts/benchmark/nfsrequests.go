package main

import (
	"cmp"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
)

// nfsRequests counts the requests of both clients to the file server.
type nfsRequests struct{ login, node nfsOperations }

func (r nfsRequests) String() string {
	return fmt.Sprintf("%.0f by the agent, %.0f by the node", r.login.total(), r.node.total())
}

// nfsOperations counts the requests of one client by operation, such as GETATTR.
type nfsOperations map[string]float64

func (o nfsOperations) total() (sum float64) {
	for _, n := range o {
		sum += n
	}
	return sum
}

// String lists the operations, the most frequent one first.
func (o nfsOperations) String() string {
	names := slices.Sorted(maps.Keys(o))
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(o[b], o[a]) })

	var parts []string
	for _, name := range names {
		if o[name] > 0.5 {
			parts = append(parts, fmt.Sprintf("%s %.0f", name, o[name]))
		}
	}
	return strings.Join(parts, ", ")
}

// countRequests returns how many requests the clients send during work, for each of a number of jobs or minutes.
func countRequests(units float64, work func() error) (nfsRequests, error) {
	r := nfsRequests{nfsOperations{}, nfsOperations{}}
	if err := r.addCounters(-1 / units); err != nil {
		return r, err
	}
	if err := work(); err != nil {
		return r, err
	}
	return r, r.addCounters(1 / units)
}

// addCounters adds the counters in /proc/self/mountstats of both clients, multiplied by a factor.
func (r nfsRequests) addCounters(factor float64) error {
	const list = `$1 == "device" { ours = $5 == "/mnt/shared" } ours && $1 ~ /^[A-Z_]+:$/ { print $1, $2 }`
	for side, operations := range map[string]nfsOperations{"login": r.login, "node": r.node} {
		out, err := exec.Command("/run/sharedfs", "on", side, "awk", list, "/proc/self/mountstats").Output()
		if err != nil {
			return fmt.Errorf("read the NFS counters of %s: %w", side, err)
		}
		for line := range strings.Lines(string(out)) {
			var name string
			var n float64
			if _, err := fmt.Sscan(line, &name, &n); err != nil {
				return fmt.Errorf("read the NFS counter %q: %w", line, err)
			}
			operations[strings.TrimSuffix(name, ":")] += factor * n
		}
	}
	return nil
}

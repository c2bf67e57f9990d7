package gridengine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/program"
)

// A queue puts these limits on each job that does not request them. Those for CPU time and memory are per slot.
var (
	timeLimits   = []string{"h_rt", "s_rt", "h_cpu", "s_cpu"}
	memoryLimits = []string{"h_vmem", "s_vmem", "h_data", "s_data"}
)

func (s *System) listQueues(ctx context.Context) (string, error) {
	names := strings.Join(slices.Concat(timeLimits, memoryLimits, []string{nodeMemory.name}), ",")
	return s.runner.Query(ctx, "qstat", "-xml", "-F", names, "-U", s.user, "-u", s.user, "-s", "s")
}

// longestWall returns how long a job may use all its cores. 0: no limit.
func (in instance) longestWall() (longest time.Duration) {
	for _, name := range timeLimits {
		if limit := parseWall(in.resource(name)); limit > 0 && (longest == 0 || limit < longest) {
			longest = limit
		}
	}
	return longest
}

// tooSmall returns a limit that would give a job less than it asks for, or "".
func (in instance) tooSmall(spec batch.Spec) string {
	if longest := in.longestWall(); longest > 0 && longest < spec.WallTime {
		return fmt.Sprintf("the queue instance %s allows a wall time of only %v", in.Name, longest)
	}
	for _, r := range in.Resources {
		limit := int64(parseAmount(r.Value)) * int64(spec.Resources.TotalCores())
		if slices.Contains(memoryLimits, r.Name) && strings.HasSuffix(r.Type, "f") &&
			limit > 0 && limit < spec.Resources.MemoryBytes {
			return fmt.Sprintf("%s has %s=%s", in.Name, r.Name, r.Value)
		}
	}
	return ""
}

// fittingQueues returns the queues of a placement without those that are too small for the job. Requesting the limits
// instead would also put them on jobs in other queues.
func (s *System) fittingQueues(ctx context.Context, spec batch.Spec, cell settings) (string, error) {
	if spec.WallTime == 0 && spec.Resources.MemoryBytes == 0 {
		return spec.Placement.Partition, nil
	}
	out, err := cell.queues()
	if err != nil {
		return "", fmt.Errorf("%w: %w", batch.ErrBusy, err)
	}
	l, err := parseListing(out)
	if err != nil {
		return "", fmt.Errorf("%w: %w", batch.ErrBusy, err)
	}
	if !slices.ContainsFunc(l.Instances, func(in instance) bool { return in.tooSmall(spec) != "" }) {
		return spec.Placement.Partition, nil
	}
	out, err = s.lookUp(ctx, "qselect", "-q", cmp.Or(spec.Placement.Partition, "*"))
	if err != nil {
		return "", fmt.Errorf("%w: %w", batch.ErrBusy, err)
	}

	var fitting []string
	wanted, problem := strings.Fields(out), "the agent's account may not use any queue"
	for _, in := range l.Instances {
		switch limit := in.tooSmall(spec); {
		case !slices.Contains(wanted, in.Name):
		case limit != "":
			problem = limit
		default:
			fitting = append(fitting, in.Name)
		}
	}
	if len(fitting) == 0 {
		return "", program.Reject(errors.New("no queue meets the job's requirements: " + problem))
	}
	return strings.Join(fitting, ","), nil
}

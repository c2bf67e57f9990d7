package program

import (
	"context"
	"fmt"
	"os/exec"

	"consort/agent/batch"
)

// CheckCommands reports whether the commands of a batch system are in the agent's PATH. title is its name for people.
func CheckCommands(title string, names ...string) (list []batch.Finding, allFound bool) {
	allFound = true
	for _, name := range names {
		path, err := exec.LookPath(name)
		f := batch.Finding{Subject: name, Detail: path}
		if err != nil {
			allFound = false
			f.Problem = "the command is not in the agent's PATH"
			f.Fix = "install " + title + "'s client commands, or add their directory to the agent's PATH"
		}
		list = append(list, f)
	}
	return list, allFound
}

// CheckQueue reports whether a batch system lists its jobs. fix is what to do if not.
func CheckQueue(ctx context.Context, system batch.System, subject, fix string) batch.Finding {
	jobs, err := system.Queue(ctx)
	if err != nil {
		return batch.Finding{Subject: subject, Problem: err.Error(), Fix: fix}
	}
	return batch.Finding{Subject: subject, Detail: fmt.Sprintf("responds, and lists %d jobs of this user", len(jobs))}
}

// CheckPartitions reports what each partition has, and which start no jobs. command shows an administrator why.
func CheckPartitions(ctx context.Context, system batch.System, command string) []batch.Finding {
	capacity, err := system.Capacity(ctx)
	if err != nil {
		return []batch.Finding{{Subject: "partitions", Problem: err.Error(), Fix: "run " + command + " as the agent's user"}}
	}
	var list []batch.Finding
	for _, p := range capacity.Partitions {
		f := batch.Finding{Subject: "partition " + p.Name, Problem: p.Unavailable}
		f.Detail = fmt.Sprintf("nodes: %d, cores: %d, GPUs: %d", p.Nodes, p.Cores, p.GPUs)
		if f.Problem != "" {
			f.Fix = "run " + command + " to see why, or name another partition in the policy"
		}
		list = append(list, f)
	}
	return list
}

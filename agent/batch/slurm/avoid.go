package slurm

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
)

// AvoidsNodes implements batch.Avoider.
func (*System) AvoidsNodes() {}

// excluded returns the nodes that the policy excludes, and those that the job avoids. The last option of the policy
// counts. With a slash, its value is a file of names.
func excluded(spec batch.Spec) (string, error) {
	own := ""
	for _, o := range slices.Concat(spec.Placement.Options, spec.Placement.Request) {
		if name, value, _ := strings.Cut(o, "="); name == "--exclude" || name == "--exclud" {
			own = value
		}
	}
	if strings.Contains(own, "/") {
		data, err := os.ReadFile(own)
		if err != nil {
			return "", fmt.Errorf("read the nodes that the policy excludes: %w", err)
		}
		own = comments.ReplaceAllString(string(data), "")
	}
	return strings.Join(append(strings.Fields(own), spec.Avoid...), ","), nil
}

var (
	comments = lazyregexp.New(`#.*`)
	// notWaiting are the messages of scontrol for a job that has started or ended. It continues with the other jobs.
	notWaiting = lazyregexp.New(`no longer pending|already finished|Invalid job id`)
)

// Redirect implements batch.Redirector. It changes whole arrays, which Slurm would otherwise split into their members.
func (s *System) Redirect(ctx context.Context, spec batch.Spec, refs []batch.Ref) error {
	nodes, err := excluded(spec)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(program.ArrayIDs(refs, "_"), maxRefs) {
		a := s.run(ctx, program.Command{
			Name: "scontrol", Args: []string{"update", "JobId=" + strings.Join(some, ","), "ExcNodeList=" + nodes},
		})
		if a.Err != nil && (!a.IsComplete || !notWaiting.MatchString(a.Out+a.Message)) {
			return a.Err
		}
	}
	return nil
}

package gridengine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"consort/agent/batch"
	"consort/agent/batch/program"
)

// AvoidsNodes implements batch.Avoider.
func (*System) AvoidsNodes() {}

// queuesOf returns the value of the option -q, or "": the queues that fit a job, without the nodes that it avoids.
func (s *System) queuesOf(ctx context.Context, spec batch.Spec, cell settings) (string, error) {
	queues, err := s.fittingQueues(ctx, spec, cell)
	if err != nil || len(spec.Avoid) == 0 {
		return queues, err
	}
	var patterns, others []string
	for _, node := range spec.Avoid {
		patterns = append(patterns, node, node+".*")
	}
	for queue := range strings.SplitSeq(cmp.Or(queues, "*"), ",") {
		_, host, isInstance := strings.Cut(queue, "@")
		if !isInstance {
			others = append(others, queue+"@!("+strings.Join(patterns, "|")+")")
		} else if !slices.ContainsFunc(spec.Avoid, func(node string) bool { return strings.HasPrefix(host+".", node+".") }) {
			others = append(others, queue)
		}
	}
	if len(others) == 0 {
		return "", program.Reject(errors.New("the only nodes that can run the job are being avoided, because jobs " +
			"have failed there"))
	}
	return strings.Join(others, ","), nil
}

// maxRedirected is the greatest number of jobs in one call of qalter.
const maxRedirected = 500

// Redirect implements batch.Redirector. Grid Engine changes only whole arrays.
func (s *System) Redirect(ctx context.Context, spec batch.Spec, refs []batch.Ref) error {
	queues, err := s.queuesOf(ctx, spec, s.newSettings(ctx))
	if err != nil {
		return err
	}
	for some := range slices.Chunk(program.ArrayIDs(refs, "."), maxRedirected) {
		a := s.runner.Run(ctx, program.Command{
			Name: "qalter", Args: []string{"-q", cmp.Or(queues, "*"), "-w", "e", strings.Join(some, ",")},
		})
		if a.Err != nil && (!a.IsComplete || !alreadyGone.MatchString(a.Out+a.Message)) {
			return a.Err
		}
	}
	return nil
}

package htcondor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"consort/agent/batch"
	"consort/agent/batch/program"
)

// avoidAttribute is the attribute of a job with the pattern of the machines that it avoids.
const avoidAttribute = "ConsortAvoid"

// AvoidsNodes implements batch.Avoider.
func (*System) AvoidsNodes() {}

// avoidPattern returns the value of avoidAttribute. It matches the names of nodes with any domain.
func avoidPattern(nodes []string) string {
	if len(nodes) == 0 {
		return "undefined"
	}
	return `"^(` + strings.ReplaceAll(strings.Join(nodes, "|"), ".", "[.]") + `)[.]"`
}

// notAvoided returns the expression for a machine that does not match a pattern.
func notAvoided(pattern string) string {
	return fmt.Sprintf(`regexp(%s, strcat(TARGET.Machine, "."), "i") =!= true`, pattern)
}

// checkOthersFit returns an ErrRejected unless the job fits a machine that it does not avoid.
func (s *System) checkOthersFit(ctx context.Context, spec batch.Spec) error {
	if len(spec.Avoid) == 0 {
		return nil
	}
	spec.Placement.Options = append(slices.Clip(spec.Placement.Options),
		"requirements = "+notAvoided(avoidPattern(spec.Avoid)))
	if err := s.checkFit(ctx, spec); err != nil {
		return fmt.Errorf("%w: the job cannot run if %s is avoided: %v", batch.ErrRejected, strings.Join(spec.Avoid, ", "), err)
	}
	return nil
}

// Redirect implements batch.Redirector.
func (s *System) Redirect(ctx context.Context, spec batch.Spec, refs []batch.Ref) error {
	if err := s.checkOthersFit(ctx, spec); err != nil {
		return err
	}
	return s.setAvoided(ctx, spec.Avoid, refs)
}

func (s *System) setAvoided(ctx context.Context, nodes []string, refs []batch.Ref) error {
	for some := range slices.Chunk(program.ArrayIDs(refs, "."), maxRefs) {
		a := s.runner.Run(ctx, program.Command{Name: "condor_qedit", Args: []string{
			"-constraint", fmt.Sprintf("%s && member(ClusterId, {%s})", s.ours, strings.Join(some, ",")),
			avoidAttribute, avoidPattern(nodes),
		}})
		if a.Err != nil {
			return a.Err
		}
	}
	return nil
}

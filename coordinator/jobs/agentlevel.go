package jobs

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/shape"
	"consort/shared/definition"
)

// checkRaised refuses more than the default of an open resource while an older node can become the leader.
func (s *Service) checkRaised(d *definition.Definition, r definition.Resources) []definition.Problem {
	if d.Limits.ResourcesLevel(r.Cores, r.MemoryBytes) < definition.LevelData || s.cfg.State.Level() >= command.LevelData {
		return nil
	}
	name := definition.ResourcePrefix + "memory"
	if d.Limits.ResourcesLevel(r.Cores, 0) == definition.LevelData {
		name = definition.ResourcePrefix + "cores"
	}
	why := fmt.Sprintf("more than the default needs feature level %d; see consort cluster upgrade", command.LevelData)
	return []definition.Problem{{Name: name, Why: why}}
}

// withFeaturesFor returns the resources of a draft that gets new values or resources, which can need another agent.
// resources is nil if the request changes none. The result is resources itself if the features stay.
func withFeaturesFor(j *Job, set []*command.Parameter, resources *command.Resources) *command.Resources {
	given := givenValues(slices.Concat(j.Spec.Parameters, set))
	values := j.Definition.Effective(func(name string) []string { return given[name] })
	features := shape.Features(j.Definition, values, cmp.Or(resources, j.Spec.Resources))
	had := j.Spec.Resources.GetFeatures()
	if slices.Equal(features, had) || len(features) < len(had) && len(j.GivenSecrets()) > 0 { // secrets are not read
		return resources
	}
	if resources == nil {
		resources = proto.CloneOf(j.Spec.Resources)
	}
	resources.Features = features
	return resources
}

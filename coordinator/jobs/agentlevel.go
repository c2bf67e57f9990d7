package jobs

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/shape"
)

// withFeaturesFor returns the resources of a draft that gets new values, which can need another agent.
// resources is nil if the request changes none. The result is resources itself if the features stay.
func withFeaturesFor(j *Job, set []*command.Parameter, resources *command.Resources) *command.Resources {
	given := givenValues(slices.Concat(j.Spec.Parameters, set))
	values := j.Definition.Effective(func(name string) []string { return given[name] })
	features := shape.Features(j.Definition, values)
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

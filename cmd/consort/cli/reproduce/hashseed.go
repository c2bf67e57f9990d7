package reproduce

import (
	"cmp"
	"fmt"
	"maps"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/definition"
	"consort/shared/userapi"
)

// A recorded PYTHONHASHSEED is repeated in one of three ways. A seed that the definition has set needs nothing. The
// default seed follows from the id of the original job. Any other seed came from the site or from the author's login
// environment, and is added to the definition.

// originalOf returns the job that j stands for: j itself, or the job that j has reproduced. seed is the one that j had.
func originalOf(j *userapi.JobRecord, seed string) definition.Original {
	original, _ := definition.ParseOriginal(strings.Join(values(j)[definition.OriginalParameter], ""))
	original.HadDefaultSeed = seed == original.HashSeed()
	return original
}

// seedOfSite returns the seed that must be added to the definition of a job, or "".
func (r *Run) seedOfSite(j *userapi.JobRecord) string {
	source := r.Crate.Source(j.Code)
	seed := j.Payload().Facts.HashSeed
	if source == nil || !definition.ValidHashSeed(seed) {
		return ""
	}

	_, isDefined := source.Definition.Run.Environment[definition.HashSeedVariable]
	if isDefined || originalOf(j, seed).HadDefaultSeed {
		return ""
	}
	return seed
}

// withHashSeed adds a seed to a result of ownBundle.
func withHashSeed(b *definition.Bundle, seed string) (*definition.Bundle, error) {
	files := b.Contents()
	doc := table{}
	err := toml.Unmarshal(files[definition.MainFile], &doc)
	if err != nil {
		return nil, err
	}

	variables := map[string]string{definition.HashSeedVariable: seed}
	maps.Copy(variables, b.Definition.Run.Environment)
	if run, isTable := doc["run"].(table); isTable {
		edit(run)
		run["environment"] = variables
	}

	files[definition.MainFile], err = toml.Marshal(doc)
	if err != nil {
		return nil, err
	}
	return definition.FromUnpublished(definition.NewFiles(files))
}

// seedCircumstances says so if two jobs are not known to have had the same seed.
func seedCircumstances(before, now string) []string {
	if before == now && before != "" && before != definition.RandomHashSeed {
		return nil
	}
	return []string{fmt.Sprintf("%s: %s, now %s; Python's sets may be in a different order",
		definition.HashSeedVariable, cmp.Or(before, "not recorded"), cmp.Or(now, "not recorded"))}
}

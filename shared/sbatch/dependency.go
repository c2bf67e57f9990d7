package sbatch

import (
	"errors"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
)

var slurmJob = lazyregexp.New(`^\d+(_(\d+|\*))?(\+\d+)?$`)

// SplitDependency separates the value of --dependency. Slurm waits for its own job ids and for "singleton". The other
// conditions are for Consort: each has the form KIND:TARGET, or joins such alternatives with "?".
func SplitDependency(text string) (forSlurm string, forConsort []string, _ error) {
	var ofSlurm []string
	for item := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == '?' }) {
		kind, targets, hasKind := strings.Cut(item, ":")
		if strings.EqualFold(item, "singleton") {
			ofSlurm = append(ofSlurm, item)
			continue
		}
		if !hasKind {
			kind = "afterany"
			targets = item
		}

		all := strings.Split(targets, ":")
		if slices.Contains(all, "") {
			return "", nil, errors.New("the id of a job is missing")
		}
		for _, target := range all {
			if slurmJob.MatchString(target) {
				ofSlurm = append(ofSlurm, kind+":"+target)
			} else {
				forConsort = append(forConsort, strings.ToLower(kind)+":"+target)
			}
		}
	}

	switch {
	case forConsort == nil:
		return text, nil, nil
	case !strings.Contains(text, "?"):
		return strings.Join(ofSlurm, ","), forConsort, nil
	case ofSlurm != nil || strings.Contains(text, ","):
		return "", nil, errors.New(`with "?", name only jobs of Consort or only jobs of Slurm, and use no ","`)
	}
	return "", []string{strings.Join(forConsort, "?")}, nil
}

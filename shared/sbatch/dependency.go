package sbatch

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
)

var slurmJob = lazyregexp.New(`^\d+(_(\d+|\*))?(\+\d+)?$`)

// SplitDependency separates the value of --dependency. Slurm waits for its own job ids and for "singleton". The other
// conditions are for Consort: each has the form KIND:TARGET, or joins such alternatives with "?". sweepOf returns the
// sweep for the id of an array, or "".
func SplitDependency(text string, sweepOf func(id string) string) (forSlurm string, forConsort []string, _ error) {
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
			return "", nil, errors.New("the job id is missing")
		}
		for _, target := range all {
			target, err := resolveArray(target, sweepOf)
			if err != nil {
				return "", nil, err
			}
			if slurmJob.MatchString(target) {
				ofSlurm = append(ofSlurm, kind+":"+target)
			} else {
				forConsort = append(forConsort, strings.ToLower(kind)+":"+strings.TrimSuffix(target, "_*"))
			}
		}
	}

	switch {
	case forConsort == nil:
		return text, nil, nil
	case !strings.Contains(text, "?"):
		return strings.Join(ofSlurm, ","), forConsort, nil
	case ofSlurm != nil || strings.Contains(text, ","):
		return "", nil, errors.New(`with "?", name either only Consort jobs or only Slurm jobs, and do not use ","`)
	}
	return "", []string{strings.Join(forConsort, "?")}, nil
}

// foreignNumber matches the digits of Consort's ids. Slurm would not wait for a job that it does not know.
var foreignNumber = lazyregexp.New(`^(0\d+|\d{10,})([_+].*)?$`)

func resolveArray(target string, sweepOf func(id string) string) (string, error) {
	m := foreignNumber.FindStringSubmatch(target)
	if m == nil {
		return target, nil
	}
	if sweep := sweepOf(m[1]); sweep != "" {
		return sweep + m[2], nil
	}
	return "", fmt.Errorf("%s is not a job of this cluster; use the full id that consort sbatch printed", m[1])
}

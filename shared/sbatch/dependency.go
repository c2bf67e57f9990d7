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
	single, err := expandRanges(text)
	if err != nil {
		return "", nil, err
	}

	var ofSlurm []string
	for item := range strings.FieldsFuncSeq(single, isSeparator) {
		if strings.EqualFold(item, "singleton") {
			ofSlurm = append(ofSlurm, item)
			continue
		}

		kind, all := splitCondition(item)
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
	case ofSlurm != nil || strings.Contains(single, ","):
		return "", nil, errors.New(`with "?", name either only Consort jobs or only Slurm jobs, and do not use ","`)
	}
	return "", []string{strings.Join(forConsort, "?")}, nil
}

// maxTasksInRange is far above what a command line of sbatch can usefully name.
const maxTasksInRange = 100_000

var rangeOfTasks = lazyregexp.New(`([^:,?]+)_\[([^\]]*)\]`)

// expandRanges names the tasks of each range one by one, as Slurm does: afterok:7_[1-2] becomes afterok:7_1:7_2.
func expandRanges(text string) (single string, err error) {
	single = rangeOfTasks.ReplaceAllStringFunc(text, func(target string) string {
		m := rangeOfTasks.FindStringSubmatch(target)
		array, wrong := ParseArray(m[2], maxTasksInRange)
		if wrong != nil {
			err = fmt.Errorf("%s: %w", target, wrong)
		}

		var tasks []string
		for _, task := range array.Tasks {
			tasks = append(tasks, fmt.Sprint(m[1], "_", task))
		}
		return strings.Join(tasks, ":")
	})
	return single, err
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

// Condition is one part of a dependency on Slurm's own ids.
type Condition struct {
	Kind  string // such as afterok, or singleton
	ID    string // of a job, a task or a whole array; empty for singleton
	Delay string // such as "+5"
}

func (c Condition) String() string {
	if c.ID == "" {
		return c.Kind
	}
	return c.Kind + ":" + c.ID + c.Delay
}

var conditionTarget = lazyregexp.New(`^(\d+(?:_\d+)?)(?:_\*)?(\+\d+)?`)

// Conditions reads the value of --dependency, also as squeue prints it: "afterok:7_*(unfulfilled)".
func Conditions(text string) (all []Condition) {
	single, _ := expandRanges(text) // sbatch refuses a malformed range
	for item := range strings.FieldsFuncSeq(strings.ToLower(single), isSeparator) {
		if strings.HasPrefix(item, "singleton") {
			all = append(all, Condition{Kind: "singleton"})
			continue
		}
		kind, targets := splitCondition(item)
		for _, target := range targets {
			if m := conditionTarget.FindStringSubmatch(target); m != nil {
				all = append(all, Condition{Kind: kind, ID: m[1], Delay: m[2]})
			}
		}
	}
	return all
}

func isSeparator(r rune) bool { return r == ',' || r == '?' }

func splitCondition(item string) (kind string, targets []string) {
	kind, list, hasKind := strings.Cut(item, ":")
	if !hasKind {
		return "afterany", []string{item}
	}
	return kind, strings.Split(list, ":")
}

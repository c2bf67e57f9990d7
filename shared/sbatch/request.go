package sbatch

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
)

// Request has the sources from which sbatch takes options. Later sources override earlier ones: #SBATCH lines, the lines
// for another batch system, the environment, and the command line.
type Request struct {
	Header    Header
	Getenv    func(name string) string
	Arguments []Option
}

// ParseRequest reads the lines of a header and the arguments of sbatch. It leaves out the options that cannot be read,
// because sbatch itself reports them.
func ParseRequest(lines, arguments []string, getenv func(name string) string) Request {
	header, _ := Parse(strings.Join(lines, "\n"))
	options, _, _ := ParseArguments(arguments, nil)
	return Request{Header: header, Getenv: getenv, Arguments: options}
}

// JobName returns the name of the job's first component, or "".
func (r Request) JobName() string { return lastValue(r.components()[0], "job-name") }

// JobNames returns the names of all components. usual is the name of a job whose options give none. A later component
// without a name of its own inherits one, and so adds no name.
func (r Request) JobNames(usual string) []string {
	names := []string{cmp.Or(r.JobName(), usual)}
	for _, options := range r.components()[1:] {
		if name := lastValue(options, "job-name"); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// ShareName reports whether two jobs have a component with the same name. The arguments are results of JobNames.
func ShareName(names, others []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(others, name) })
}

// IsSingleton reports whether the job waits for the earlier jobs of its name.
func (r Request) IsSingleton() bool {
	return slices.ContainsFunc(r.conditions(), func(c Condition) bool { return c.Kind == "singleton" })
}

// QueueOption returns an option that keeps its meaning only if the job enters Slurm's queue at once, or "". Before that,
// nobody could release a hold, later jobs would overtake a singleton, and an id could lose its meaning.
func (r Request) QueueOption() string {
	isHold := func(o Option) bool { return o.Name == "hold" }
	if slices.ContainsFunc(slices.Concat(r.components()...), isHold) {
		return "--hold"
	}
	if all := r.conditions(); all != nil {
		return "--dependency=" + all[0].String()
	}
	return ""
}

// HasDependency reports whether the options have a dependency for Slurm.
func (r Request) HasDependency() bool { return r.conditions() != nil }

func (r Request) conditions() (all []Condition) {
	for _, options := range r.components() {
		all = append(all, Conditions(lastValue(options, "dependency"))...)
	}
	return all
}

// components returns the options for each component of a heterogeneous job. Any other job has one component.
func (r Request) components() [][]Option {
	all := splitComponents(r.Header.Options)
	if !r.ignoresForeign() {
		all[0] = append(all[0], r.Header.foreignOptions()...)
	}

	arguments := splitComponents(r.Arguments)
	for len(all) < len(arguments) {
		all = append(all, nil)
	}
	for i := range all {
		if name := r.Getenv("SBATCH_JOB_NAME"); name != "" {
			all[i] = append(all[i], Option{Name: "job-name", Value: name})
		}
		last := min(i, len(arguments)-1) // the last part of the command line also applies to all further components
		all[i] = append(all[i], arguments[last]...)
	}
	return all
}

func (r Request) ignoresForeign() bool {
	variable := r.Getenv("SBATCH_IGNORE_PBS")
	number, _ := strconv.Atoi(variable) // sbatch takes other words for "no"
	if number != 0 || strings.EqualFold(variable, "yes") {
		return true
	}
	isIgnorePBS := func(o Option) bool { return o.Name == "ignore-pbs" }
	return slices.ContainsFunc(slices.Concat(r.Header.Options, r.Arguments), isIgnorePBS)
}

func splitComponents(options []Option) [][]Option {
	all := [][]Option{nil}
	for _, o := range options {
		if o.Name == NextComponent {
			all = append(all, nil)
		} else {
			all[len(all)-1] = append(all[len(all)-1], o)
		}
	}
	return all
}

func lastValue(options []Option, name string) (value string) {
	for _, o := range options {
		if o.Name == name {
			value = o.Value
		}
	}
	return value
}

// foreignFlag matches a flag that foreignOptions needs, and its attached value. Flags without a value can precede it.
var foreignFlag = lazyregexp.New(`^(?:--(job_name|attributes)=?|-[hIVxz]*([JNW]))(.*)`)

// pbsHold matches the flag -h of #PBS, also among other flags without a value.
var pbsHold = lazyregexp.New(`^(--hold$|-[IVxz]*h)`)

// foreignOptions translates the job name, the dependency and the hold. sbatch reads #PBS lines only without #BSUB lines.
func (h Header) foreignOptions() (options []Option) {
	words := h.foreignWords("#BSUB")
	nameFlag := "J"
	if words == nil {
		words = h.foreignWords("#PBS")
		nameFlag = "N"
	}

	for i := 0; i < len(words); i++ {
		if nameFlag == "N" && pbsHold.MatchString(words[i]) {
			options = append(options, Option{Name: "hold"})
		}
		m := foreignFlag.FindStringSubmatch(words[i])
		if m == nil {
			continue
		}
		flag := m[1] + m[2]
		value := m[3]
		if value == "" && i+1 < len(words) {
			i++
			value = words[i]
		}

		dependency, isDependency := strings.CutPrefix(value, "depend=")
		switch {
		case flag == nameFlag || flag == "job_name":
			options = append(options, Option{Name: "job-name", Value: value})
		case isDependency && (flag == "W" || flag == "attributes"):
			options = append(options, Option{Name: "dependency", Value: dependency})
		}
	}
	return options
}

func (h Header) foreignWords(prefix string) (words []string) {
	for _, line := range h.Foreign {
		if rest, isOfSystem := strings.CutPrefix(line, prefix); isOfSystem {
			more, _ := split(rest) // sbatch reports an open quote
			words = append(words, more...)
		}
	}
	return words
}

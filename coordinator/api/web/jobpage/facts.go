package jobpage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/coordinator/api/page"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/provenance"
	"consort/coordinator/state"
	"consort/shared/packages"
	"consort/shared/usertext"
	"consort/shared/uws"
)

const (
	maxInputs = 10  // files listed
	maxValue  = 300 // characters shown of a parameter
)

// jobFacts are the parameters and inputs of a job, and what it needed.
type jobFacts struct {
	Parameters []parameterFact
	Inputs     []inputFact
	MoreInputs int
	Project    *projectFacts

	Notify             *notifyFact // nil if the user cannot change it
	Owner              string
	Created, KeptUntil time.Time
	TimeLimit          string
	Priority           string // "" if it is the usual one
	Sites, AvoidSites  string // that its user wants and avoids
	After              string
	CPUTime, Memory    string
	MoreMemory         string // "" if the job gets no more after a kill, and its user has not said so
	BatchJob           string
	Use                *useFact
	FormerID           string // of an imported job
	Logs               []logFact

	Lock         *packages.Lock
	Environments []packages.Environment // of the lock; after the start, only the one that the site has used
}

// parameterFact is the value of a parameter.
type parameterFact struct {
	Name, Value, Unit string
	Default, Secret   bool
}

// inputFact is an input file.
type inputFact struct {
	id              string // of its node in the provenance
	Role, Name, URL string
	Size            string // "" if it is not known yet
	SHA256          string
	IsFolder        bool   // its URL gives a tar file
	IsUnhashed      bool   // a directory at the site
	JobURL          string // the job that made it
	Retracted       string // why it should not be used
}

// logFact is a link to a log.
type logFact struct{ Name, URL, Size string }

func (v *jobView) facts(ctx context.Context, d *jobData) (*jobFacts, error) {
	f := &jobFacts{
		Parameters: parameterFacts(d), Owner: cmp.Or(d.Owner, "anonymous"), Created: time.UnixMicro(d.CreatedUs),
	}
	if d.DestructionUs > 0 && d.phase() != uws.Archived {
		f.KeptUntil = time.UnixMicro(d.DestructionUs)
	}
	if d.KnownRunLimit() > 0 {
		f.TimeLimit = page.Duration(time.Duration(d.RunLimitSeconds) * time.Second)
	} else if d.Definition.IsLeftToSlurm() {
		f.TimeLimit = "chosen by Slurm"
	}
	if used := d.Attempt.GetFacts(); used != nil {
		if used.Usage.GetCpuSeconds() > 0 {
			f.CPUTime = page.Duration(time.Duration(used.Usage.CpuSeconds * float64(time.Second)))
		}
		if used.Usage.GetNodeMemoryBytes() > 0 {
			f.Memory = page.Bytes(used.Usage.NodeMemoryBytes)
		} else if used.Usage.GetMaxRssBytes() > 0 {
			f.Memory = page.Bytes(used.Usage.MaxRssBytes) + " (largest process or task)"
		}
		f.BatchJob = used.BatchSystem
		if f.BatchJob != "local" { // there, the id says nothing
			f.BatchJob = strings.TrimSpace(f.BatchJob + " " + used.BatchId)
		}
		if used.Node != "" {
			f.BatchJob = strings.TrimSpace(f.BatchJob + " on " + used.Node)
		}
	}
	if f.FormerID = d.Former.GetId(); d.RanElsewhere() {
		f.BatchJob = d.Former.BatchId
	}
	for _, l := range d.Logs() {
		if (l.Name == "stdout" || l.Name == "stderr") && d.HasLogs() {
			f.Logs = append(f.Logs, logFact{l.Name, logAddress(d.url, jobs.NewestAttempt, l.Name, 0) + logHead, page.Bytes(l.Size)})
		}
	}
	if d.Definition.RaisesMemory(d.Spec.MoreMemory) {
		f.MoreMemory = "if needed"
	} else if d.Spec.MoreMemory != nil {
		f.MoreMemory = "never"
	}
	f.Priority = priorityText(d.Job.Job)
	f.Sites = strings.Join(d.Spec.SiteChoice.GetWanted(), ", ")
	f.AvoidSites = strings.Join(d.Spec.SiteChoice.GetAvoided(), ", ")
	f.After = strings.Join(jobs.AfterTexts(d.Spec.After), ", ")
	f.Notify = v.notifyFact(d)
	f.Use = v.useFact(d)
	if f.Lock = d.Definition.Lock; f.Lock != nil {
		f.Environments = f.Lock.Environments
		if used := provenance.EnvironmentOf(f.Lock, d.Attempt); used != nil {
			f.Environments = []packages.Environment{*used}
		}
	}

	var err error
	if f.Project, err = v.projectFacts(ctx, d); err != nil {
		return nil, err
	}
	return f, v.addInputs(ctx, d, f)
}

// priorityText describes the place of a job in the queue, if it is not the usual one.
func priorityText(j *state.Job) string {
	switch {
	case j.First:
		return "before all other jobs"
	case j.Priority != 0:
		return fmt.Sprintf("%+d among its owner's jobs", j.Priority)
	}
	return ""
}

func parameterFacts(d *jobData) []parameterFact {
	var facts []parameterFact
	for value := range d.Values.All() {
		text := usertext.Shorten(strings.Join(value.Values, ", "), maxValue)
		facts = append(facts, parameterFact{
			Name: value.Name, Value: text, Unit: d.Definition.ParameterOfValue(value.Name).Unit, Default: value.Default,
			Secret: value.Secret,
		})
	}
	for _, name := range d.GivenSecrets() {
		if !slices.ContainsFunc(facts, func(f parameterFact) bool { return f.Name == name }) {
			facts = append(facts, parameterFact{Name: name, Secret: true})
		}
	}
	return facts
}

// addInputs adds the input files. Those from an address have a size when a site has fetched them.
func (v *jobView) addInputs(ctx context.Context, d *jobData, f *jobFacts) error {
	inputs, err := v.Provenance.Inputs(ctx, v.user, d.Id)
	if err != nil {
		return err
	}
	ofRole := map[string]int{}
	for i, in := range inputs {
		if i == maxInputs {
			f.MoreInputs = len(inputs) - i
			break
		}
		ofRole[in.Role]++
		if in.Hidden {
			f.Inputs = append(f.Inputs, inputFact{id: in.ID, Role: in.Role, Name: "a file from a job that is not " +
				"shared with you"})
			continue
		}
		fact := inputFact{
			id: in.ID, Role: in.Role, Name: cmp.Or(in.Name, in.URL, in.Role), SHA256: in.SHA256, IsFolder: in.Collection,
			IsUnhashed: in.Unhashed,
		}
		if scheme, _, _ := strings.Cut(strings.ToLower(in.URL), ":"); scheme == "http" || scheme == "https" {
			fact.URL = in.URL // browsers cannot open the others
		}
		if in.SHA256 != "" {
			fact.Size = page.Bytes(in.Size)
		}
		if in.URL == "" && in.SHA256 != "" && d.phase() != uws.Archived && mayOpen(d, in.Role, ofRole[in.Role]) { // an awaited file has no SHA-256
			fact.URL = v.path("rest", d.Job.Job.Definition, d.Id, "parameters", numberedRole(in.Role, ofRole[in.Role]))
		}
		fact.JobURL = v.jobURL(ctx, in.Job)
		if in.Retracted != nil {
			fact.Retracted = cmp.Or(in.Retracted.Reason, "no reason given")
		}
		f.Inputs = append(f.Inputs, fact)
	}
	return nil
}

// mayOpen reports whether the reader can download the n-th file of an input, counted from 1.
func mayOpen(d *jobData, role string, n int) bool {
	files := slices.DeleteFunc(slices.Clone(d.Spec.Inputs), func(in *command.Input) bool { return in.Name != role })
	return n <= len(files) && d.MayOpen(files[n-1])
}

// numberedRole returns the name of the n-th file of an input, as UWS has it.
func numberedRole(role string, n int) string {
	if n == 1 {
		return role
	}
	return fmt.Sprintf("%s.%d", role, n)
}

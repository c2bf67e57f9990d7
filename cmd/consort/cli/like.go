package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/userapi"
)

// repetition completes a submission from an earlier job.
type repetition struct {
	*userapi.Submission
	job      *userapi.Job
	old, now *definition.Definition // of the earlier job, and of the new one
	given    map[string]bool        // names in lower case that the user has set or unset
	dropped  []string               // parameters and inputs that the new definition does not have
}

// addEarlierJob adds all of the job of --like that the user has not given. The caller must call closeFiles, also after
// an error.
func (a *App) addEarlierJob(
	cmd *cobra.Command, c *userapi.Client, f *submitFlags, s *userapi.Submission,
) (closeFiles func(), err error) {
	r := &repetition{Submission: s, given: map[string]bool{}}
	if r.job, err = a.findJob(cmd.Context(), c, f.like); err != nil {
		return func() {}, err
	}
	if err := r.readDefinitions(cmd.Context(), c); err != nil {
		return func() {}, err
	}
	if err := r.markGiven(cmd, f.unset); err != nil {
		return func() {}, err
	}
	if err := r.addParameters(); err != nil {
		return func() {}, err
	}
	r.addResources()
	r.addSettings(cmd.Flags().Changed)
	rest := r.addInputs()
	if len(r.dropped) > 0 {
		a.notify("Warning: left out, because %s does not have them: %s", s.Definition, strings.Join(r.dropped, ", "))
	}
	return a.addSameInputs(cmd.Context(), c, &userapi.Job{ID: r.job.ID, Inputs: rest}, s)
}

func (r *repetition) readDefinitions(ctx context.Context, c *userapi.Client) error {
	same := r.job.Definition + "@" + r.job.DefinitionVersion
	d, err := c.Definition(ctx, same)
	if err != nil {
		return err
	}
	if r.old, err = decodeContent(d); err != nil {
		return err
	}
	if r.Definition != "" {
		if d, err = c.Definition(ctx, r.Definition); err != nil {
			return err
		}
		r.now, err = decodeContent(d)
		return err
	}

	if d.Status == "withdrawn" {
		return &advice{fmt.Errorf("job %s: %s", r.job.ID, d.Notice),
			fmt.Sprintf("Use the current version with: consort job submit %s --like %s", d.Name, r.job.ID)}
	}
	r.Definition, r.now = same, r.old
	return nil
}

func (r *repetition) markGiven(cmd *cobra.Command, unset []string) error {
	for _, name := range unset {
		key, isResource := strings.CutPrefix(strings.ToLower(name), definition.ResourcePrefix)
		isResource = isResource && slices.Contains(definition.ResourceKeys, key)
		if !isResource && r.old.Parameter(name) == nil && r.old.Input(name) == nil {
			return usageError(cmd, "--unset %s: %s has no such parameter or input", name, r.old.Name)
		}
		r.given[strings.ToLower(name)] = true
	}
	for _, f := range r.Fields {
		r.given[strings.ToLower(f.Name)] = true
	}
	for _, u := range r.Uploads {
		r.given[strings.ToLower(u.Input)] = true
	}
	return nil
}

func (r *repetition) add(name, value string) {
	r.Fields = append(r.Fields, userapi.Field{Name: name, Value: value})
}

// addParameters adds the values that the user of the job gave. Defaults stay defaults, also if they have changed.
func (r *repetition) addParameters() error {
	for _, p := range r.job.Parameters {
		switch {
		case p.Default || r.given[strings.ToLower(p.Name)]:
		case r.now.Parameter(p.Name) == nil:
			r.dropped = append(r.dropped, p.Name)
		case p.Secret:
			return &advice{fmt.Errorf("parameter %s is secret, so it cannot be repeated", p.Name),
				fmt.Sprintf("Give it with -p %[1]s=VALUE, or leave it out with --unset %[1]s", p.Name)}
		default:
			for _, v := range p.Values {
				r.add(p.Name, v)
			}
		}
	}
	return nil
}

// addResources adds the resources that were not the defaults.
func (r *repetition) addResources() {
	had := r.job.Resources
	usual, _ := r.old.Resources(nil)
	add := func(key string, differs bool, value string) {
		if name := definition.ResourcePrefix + key; differs && !r.given[name] {
			r.add(name, value)
		}
	}
	add("nodes", had.Nodes != usual.Nodes, strconv.Itoa(had.Nodes))
	add("tasks", had.Tasks != max(r.old.Limits.Tasks.Default, had.Nodes), strconv.Itoa(had.Tasks))
	add("cores", had.Cores != usual.Cores, strconv.Itoa(had.Cores))
	add("gpus", had.GPUs != usual.GPUs, strconv.Itoa(had.GPUs))
	add("memory", had.MemoryBytes != usual.MemoryBytes, config.Size(had.MemoryBytes).String())
	add("scratch", had.ScratchBytes != usual.ScratchBytes, config.Size(had.ScratchBytes).String())
}

// addSettings adds what has flags of its own.
func (r *repetition) addSettings(hasFlag func(string) bool) {
	if !hasFlag("label") && !hasFlag("run-id") {
		r.Label = r.job.Label
	}
	limit := time.Duration(r.job.RunLimitSeconds) * time.Second
	if !hasFlag("duration") && limit != r.old.Duration.Default.Std() {
		r.Duration = limit
	}
	if !hasFlag("notify") {
		r.Notify = r.job.Notify
	}
	if !hasFlag("priority") {
		r.Priority = r.job.Priority
	}
	if !hasFlag("site") && !hasFlag("avoid-site") { // an old choice could contradict a new one
		r.Sites, r.AvoidSites = r.job.Sites, r.job.AvoidSites
	}
}

// addInputs adds references to the inputs of the job. It returns the files that no reference can name, because a result
// has the name of their input.
func (r *repetition) addInputs() (rest []userapi.Input) {
	for _, in := range r.job.Inputs {
		switch {
		case r.given[strings.ToLower(in.Name)]:
		case r.now.Input(in.Name) == nil:
			r.dropped = append(r.dropped, in.Name)
		case in.Name == "result" || r.old.Output(in.Name) != nil:
			rest = append(rest, in)
			continue
		default:
			r.add(in.Name, definition.ResultScheme+r.job.ID+"/"+in.Name) // means all its files
		}
		r.given[strings.ToLower(in.Name)] = true
	}
	return rest
}

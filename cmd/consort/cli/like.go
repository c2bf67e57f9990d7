package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/setting"
	"consort/shared/userapi"
)

// addEarlierJob adds the values of a job to a submission, except those that the user has given or unset. It is used by
// --like and by prov rerun, and returns the definition of the submission.
func (a *App) addEarlierJob(
	cmd *cobra.Command, c *userapi.Client, job *userapi.Job, unset []string, s *userapi.Submission,
) error {
	r := userapi.Repeat{Job: job, Given: slices.Concat(unset, givenSettings(cmd))}
	if err := readDefinitions(cmd.Context(), c, &r, s); err != nil {
		return err
	}
	if job.NewerVersion != "" && r.New.Version == r.Old.Version && r.New.Name == r.Old.Name {
		a.notify("Warning: this job runs %s %s, but the newer version %s exists. To use it: consort job submit "+
			"%[1]s@%[3]s --like %s",
			job.Definition, job.DefinitionVersion, job.NewerVersion, job.ID)
	}
	for _, name := range unset {
		isResource := func(k definition.ResourceKind) bool { return strings.EqualFold(k.Field(), name) }
		if !slices.ContainsFunc(definition.ResourceKinds, isResource) &&
			r.Old.Parameter(name) == nil && r.Old.Input(name) == nil {
			return usageError(cmd, "--unset %s: %s has no such parameter or input", name, r.Old.Name)
		}
	}
	for _, f := range s.Fields {
		r.Given = append(r.Given, f.Name)
	}
	for _, u := range s.Uploads {
		r.Given = append(r.Given, u.Input)
	}
	var err error
	if r.Foreign, err = hasForeignSettings(cmd.Context(), c, job); err != nil {
		return err
	}

	again := r.Request()
	if len(again.Secrets) > 0 {
		name := again.Secrets[0]
		if variable := r.Old.SecretVariable(name); variable != "" {
			return fmt.Errorf("job %s had the secret %s; %s", job.ID, variable, script.SecretAdvice)
		}
		hint := "Give it with -p " + name + "=VALUE"
		if cmd.Flags().Lookup("unset") != nil {
			hint += ", or leave it out with --unset " + name
		}
		return &advice{fmt.Errorf("parameter %s is secret, so it cannot be copied from the earlier job", name), hint}
	}
	isValue := func(name string) bool { return r.Old.ParameterOfValue(name) != nil || r.Old.Input(name) != nil }
	if slices.ContainsFunc(again.Dropped, isValue) {
		return &advice{
			fmt.Errorf("%s does not have these values of the earlier job: %s", s.Definition, strings.Join(again.Dropped, ", ")),
			fmt.Sprintf("To run without them: consort job submit %s --like %s --unset %s", s.Definition, job.ID,
				strings.Join(again.Dropped, " --unset ")),
		}
	}
	if len(again.Dropped) > 0 {
		a.notify("Warning: these resources are fixed in %s, so they differ from those of the earlier job: %s",
			s.Definition, strings.Join(again.Dropped, ", "))
	}
	s.Sources = again.Sources
	return s.AddFields(again.Fields)
}

// readDefinitions reads the definitions of the earlier job and of the submission. A submission without a definition
// gets the version of the earlier job.
func readDefinitions(ctx context.Context, c *userapi.Client, r *userapi.Repeat, s *userapi.Submission) error {
	same := r.Job.Definition + "@" + r.Job.DefinitionVersion
	d, err := c.Definition(ctx, same)
	if err != nil {
		return err
	}
	if r.Old, err = decodeContent(d); err != nil {
		return err
	}
	if s.Definition != "" {
		if d, err = c.Definition(ctx, s.Definition); err != nil {
			return err
		}
		r.New, err = decodeContent(d)
		return err
	}

	if d.Status == "withdrawn" {
		return &advice{fmt.Errorf("job %s: %s", r.Job.ID, d.Notice),
			fmt.Sprintf("Use the current version with: consort job submit %s --like %s", d.Name, r.Job.ID)}
	}
	s.Definition, r.New = same, r.Old
	return nil
}

// hasForeignSettings reports whether a job has personal settings of somebody else.
func hasForeignSettings(ctx context.Context, c *userapi.Client, job *userapi.Job) (bool, error) {
	had := job.Settings()
	if !slices.ContainsFunc(setting.All, func(s setting.Setting) bool { return s.Personal && s.Texts(&had) != nil }) {
		return false, nil
	}
	me, err := c.Account(ctx, "")
	var refused *userapi.Problem
	if errors.As(err, &refused) && refused.Status < http.StatusInternalServerError {
		return true, nil // the user has no account
	}
	if err != nil {
		return false, err
	}
	return me.Name != job.Owner, nil
}

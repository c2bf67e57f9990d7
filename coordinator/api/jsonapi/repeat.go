package jsonapi

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/setting"
	"consort/shared/userapi"
)

func (h *Handlers) repeatJob(c *fiber.Ctx) error {
	old, err := h.readJob(c)
	if err != nil {
		return httperror.HideForbidden(err)
	}
	p := request.Principal(c)
	if err := h.Guard.Allow(p, auth.CreateJob, auth.Cluster); err != nil { // before the files are read
		return err
	}
	uploads := h.Jobs.Uploads(p)
	defer uploads.Release()
	var r userapi.RepeatJob
	files, err := request.JSONWithFiles(c, uploads, &r)
	if err != nil {
		return err
	}

	r.Definition = cmp.Or(r.Definition, old.Job.Definition+"@"+old.DefinitionVersion)
	published, err := h.Definitions.Find(p, r.Definition)
	if err != nil {
		return err
	}
	given, err := givenNames(r.ChangeJob, files, old.Definition, published.Definition)
	if err != nil {
		return err
	}
	again := userapi.Repeat{
		Job: new(old.Asked()), Old: old.Definition, New: published.Definition, Given: given, Foreign: old.Owner != p.Owner(),
	}.Request()
	if len(again.Secrets) > 0 {
		advice := "give its value, or null"
		if old.Definition.Script != nil {
			advice = script.SecretAdvice
		}
		return &jobs.InvalidError{Problems: []definition.Problem{{
			Name: again.Secrets[0], Why: "is secret, so it cannot be repeated from the earlier job; " + advice,
		}}}
	}

	var warnings []string
	for _, name := range again.Dropped {
		warnings = append(warnings, fmt.Sprintf("%s is left out, because the code %s does not accept it", name, r.Definition))
	}
	if newer := h.Definitions.Newer(p, published.Record.Name, published.Record.Version); newer != "" {
		warnings = append(warnings, fmt.Sprintf("this job runs %s, but the newer version %s exists; to use that "+
			`version, set the field "definition"`,
			published.Record.Ref(), newer))
	}
	r.ChangeJob = withFields(r.ChangeJob, again.Fields)
	return h.create(c, userapi.CreateJob(r), files, again.Sources, warnings)
}

// givenNames returns the names that a request sets or unsets. It refuses to unset what neither definition has.
func givenNames(r userapi.ChangeJob, files []jobs.Upload, old, next *definition.Definition) ([]string, error) {
	for name, texts := range r.Values {
		if len(texts) == 0 && !hasField(old, name) && !hasField(next, name) {
			return nil, httperror.BadRequest(fmt.Sprintf("%s has no parameter, input or resource %.64q", next.Name, name))
		}
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(r.Values)), maps.Keys(r.Settings))
	for _, f := range files {
		names = append(names, f.Name)
	}
	return names, nil
}

func hasField(d *definition.Definition, name string) bool {
	isResource := func(k definition.ResourceKind) bool { return strings.EqualFold(k.Field(), name) }
	return d.Parameter(name) != nil || d.Input(name) != nil || slices.ContainsFunc(definition.ResourceKinds, isResource)
}

// withFields adds fields of UWS to the values and settings of a request.
func withFields(r userapi.ChangeJob, fields []userapi.Field) userapi.ChangeJob {
	all := userapi.ChangeJob{Values: userapi.Fields{}, Settings: userapi.Fields{}, AllowRetracted: r.AllowRetracted}
	maps.Copy(all.Values, r.Values)
	maps.Copy(all.Settings, r.Settings)
	for _, f := range fields {
		into := all.Values
		if setting.Find(f.Name) != nil {
			into = all.Settings
		}
		into[f.Name] = append(into[f.Name], f.Value)
	}
	return all
}

package cli

import (
	"fmt"
	"slices"
	"strings"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/ownscript"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/runoptions"
	"consort/shared/definition"
	"consort/shared/userapi"
)

// optionNames are the keys of consort.toml, in the order of --dry-run.
var optionNames = strings.Fields("with without no-ignored packages cores memory duration gpus nodes tasks scratch site")

// applyProjectOptions sets the flags that consort.toml has and the command has not.
func (r *scriptRun) applyProjectOptions() error {
	dir := project.Around(realPath("."))
	flags := r.cmd.Flags()
	if r.attach != "" || flags.Changed("sbatch") || flags.Changed("array") || ownscript.HasJobHeader(dir, r.asked.Words) {
		return nil
	}
	file, err := runoptions.Read(dir, r.asked.Without)
	if err != nil || file.Options == nil && file.Absent == nil {
		return err
	}

	r.explainOptions(file)
	for _, o := range file.Options {
		if r.overrides(o.Name) {
			continue
		}
		for _, value := range o.Values {
			if err := flags.Set(o.Name, value); err != nil {
				return fmt.Errorf("%s: run.%s: %w", file.Path, o.Name, err)
			}
		}
		r.fromFile = append(r.fromFile, o.Name)
		if o.Name == "without" {
			r.asked.ProjectWithout = o.Values
		}
	}
	if file.Absent != nil && !r.overrides("with") {
		return fmt.Errorf("%s: run.with: these paths do not exist: %s; create them, or take them out of the list",
			file.Path, project.Some(file.Absent))
	}
	return nil
}

// overrides reports whether the command has something in place of an option of the file.
func (r *scriptRun) overrides(name string) bool {
	flags := r.cmd.Flags()
	isInPlace := flags.Changed("chdir")
	switch name {
	case "with", "without":
		return isInPlace // --with would overwrite files at the site
	case "packages":
		return isInPlace || slices.ContainsFunc([]string{"packages", "image", "software", "conda", "module"}, flags.Changed)
	}
	isParameter := func(text string) bool {
		return strings.HasPrefix(strings.ToLower(text), definition.ResourcePrefix+name+"=")
	}
	return flags.Changed(name) || slices.ContainsFunc(r.flags.parameters, isParameter)
}

// leaveResourcesToRows removes the resources of the file that each row of a sweep has itself.
func (r *scriptRun) leaveResourcesToRows() {
	for _, name := range r.fromFile {
		field := definition.ResourcePrefix + name
		if r.asked.Rows.Varies(field) {
			r.job.Fields = slices.DeleteFunc(r.job.Fields, func(f userapi.Field) bool { return f.Name == field })
			delete(r.asked.Resources, name)
		}
	}
}

// explainOptions says for --dry-run where each setting comes from.
func (r *scriptRun) explainOptions(file runoptions.File) {
	say := func(name string, values []string, source string) {
		r.news.Say(news.Detail(fmt.Sprintf("%s: %s (%s)", name, project.Some(values), source)))
	}
	for _, name := range optionNames {
		var typed []string
		for _, o := range r.options {
			if o.Name == name {
				typed = append(typed, o.Value)
			}
		}
		if typed != nil {
			say(name, typed, "from the command line")
		}

		i := slices.IndexFunc(file.Options, func(o runoptions.Option) bool { return o.Name == name })
		switch {
		case i < 0:
		case r.overrides(name):
			say(name, file.Options[i].Values, "in "+file.Path+", but overridden by the command line")
		default:
			say(name, file.Options[i].Values, "from "+file.Path)
		}
	}
}

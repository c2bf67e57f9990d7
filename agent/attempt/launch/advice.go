package launch

import (
	"fmt"
	"strings"

	"consort/agent/attempt/cause"
	"consort/agent/attempt/job"
	"consort/shared/definition"
	"consort/shared/ids"
)

// noteAdvice says what to do if a code has failed for lack of software.
func noteAdvice(j *job.Job, d *definition.Definition, message string) {
	switch {
	case strings.HasPrefix(message, "ModuleNotFoundError"):
		j.Notes.Add("%s", moduleAdvice(j, d))
	case cause.LacksTeX(message, j.Dir.EndOfErrors()):
		j.Notes.Add("%s", texAdvice(j, d))
	}
}

func moduleAdvice(j *job.Job, d *definition.Definition) string {
	if d.Script != nil && d.Packages != nil && d.Packages.From != "" {
		return "add the missing module to the script's dependencies, use your active environment with --packages " +
			"current, or use the site's software with --packages none"
	}
	if d.Script != nil {
		return "a script does not use your machine's environment unless you add --packages current; you can also " +
			"list its dependencies in environment.yml, requirements.txt or pyproject.toml, or use a site's " +
			"software with " + softwareOptions(j)
	}

	advice := "a job can import only the modules that come with its code or that its site provides; add the " +
		"missing module to the code's packages or files"
	if d.Packages == nil && len(d.Software) > 0 {
		advice += fmt.Sprintf(`, or add to the site's policy.toml: [software.%q] and path = ["/ENVIRONMENT/bin"]`,
			d.Software[0].Name)
	}
	return advice
}

func texAdvice(j *job.Job, d *definition.Definition) string {
	remedy := "give the code a container image or site software with TeX Live"
	if d.Script != nil {
		remedy = "use an image with TeX Live (--image FILE.sif), or a site's TeX with " + softwareOptions(j)
	}
	return "TeX is missing or incomplete at this site, and conda's texlive-core has no LaTeX; " + remedy +
		`. Matplotlib needs no TeX with rcParams["text.usetex"] = False`
}

func softwareOptions(j *job.Job) string {
	if ids.IsPersonal(j.Site) {
		return "--software, --module or --conda"
	}
	return "--software"
}

package study

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/usagetext"
	"consort/shared/userapi"
)

// CreditOf returns what a definition states about itself.
func CreditOf(d *definition.Definition) userapi.Credit {
	c := userapi.Credit{
		Title: WithoutKeys(d.Title), Command: WithoutKeys(ScriptWithoutKeys(d).CommandLine()),
		Doc: WithoutKeys(d.Doc), Cite: d.Cite,
		CodeLicence: d.Licence.Code, ResultsLicence: d.Licence.Results,
	}
	if c.Units = map[string]string{}; c.Command != "" {
		c.Title = "" // it is only the start of the command
	}
	for _, p := range d.Parameters {
		if p.Unit != "" {
			c.Units[p.Name] = p.Unit
		}
	}
	for _, p := range d.People {
		if p.Role == "" || p.Role == "Author" || p.Role == "Creator" {
			c.Authors = append(c.Authors, p.Name)
		}
	}
	return c
}

// InWords joins texts as a sentence does.
func InWords(texts []string) string {
	if last := len(texts) - 1; last > 0 {
		return strings.Join(texts[:last], ", ") + " and " + texts[last]
	}
	return strings.Join(texts, "")
}

// Methods returns a paragraph for the methods of a paper.
func Methods(s *userapi.Study) string {
	jobs, runs, sites := 0, map[string]int{}, []string{}
	for _, step := range s.Steps {
		jobs, sites = jobs+step.Jobs, append(sites, step.Sites...)
		for ref, n := range step.Codes {
			runs[ref] += n
		}
	}
	if jobs == 0 {
		return "No job has completed."
	}

	text := "The results were computed with " + codesText(s.Codes, runs) + softwareText(s.Codes) + commitsText(s.Steps)
	if len(s.Addresses) > 0 {
		text += " Input data came from " + InWords(shortAddresses(s.Addresses)) + "."
	}
	if sites = slices.Compact(slices.Sorted(slices.Values(sites))); len(sites) > 0 {
		text += " The computations were run with Consort" + sitesText(sites) + "."
	}
	return text + useText(&s.Footprint.Total)
}

// sitesText does not name the site of "consort dev", whose name means nothing in a paper.
func sitesText(sites []string) string {
	if slices.Equal(sites, []string{"local"}) {
		return " on a local machine"
	}
	return " at " + InWords(sites)
}

func commitsText(steps []userapi.Step) string {
	commits := commitsOf(steps)
	if commits == nil {
		return ""
	}

	scripts := 0
	for _, step := range steps {
		if !slices.ContainsFunc(slices.Collect(maps.Keys(step.Codes)), ids.IsScript) {
			continue
		}
		if step.Project == nil || step.Project.Commits == nil {
			return " Some of the scripts were run from " + InWords(commits) + "."
		}
		scripts++
	}
	if scripts == 1 {
		return " The script was run from " + InWords(commits) + "."
	}
	return " The scripts were run from " + InWords(commits) + "."
}

func commitsOf(steps []userapi.Step) (commits []string) {
	for _, step := range steps {
		if step.Project == nil {
			continue
		}
		for _, git := range step.Project.Commits {
			git.Commit = fmt.Sprintf("git commit %.12s", git.Commit)
			commits = appendNew(commits, git.Text())
		}
	}
	return commits
}

// shortAddresses names only the servers of many addresses.
func shortAddresses(all []string) (texts []string) {
	if len(all) <= 5 {
		return all
	}
	files := map[string]int{}
	for _, address := range all {
		if u, err := url.Parse(address); err == nil {
			address = u.Scheme + "://" + u.Host
		}
		if files[address]++; files[address] == 1 {
			texts = append(texts, address)
		}
	}
	for i, server := range texts {
		texts[i] += " (" + Count(files[server], "file") + ")"
	}
	return texts
}

func useText(u *userapi.Use) string {
	if u.Attempts == 0 {
		return ""
	}
	inFull := strings.NewReplacer("< ", "less than ", "<", "less than ").Replace
	text := " They used " + usagetext.Hours(u.CoreHours) + " core hours"
	if u.CoreHours < 0.01 {
		text = " They used less than 0.01 core hours"
	}
	if u.GPUHours > 0 {
		text += " and " + usagetext.Hours(u.GPUHours) + " GPU hours"
	}
	if u.EnergyKWh != nil {
		text += fmt.Sprintf(". Based on the factors stated by the sites, their energy use was %s and their carbon "+
			"footprint %s CO2e",
			usagetext.Energy(u), usagetext.CO2e(u))
	}
	return inFull(text) + "."
}

var citationHomes = map[string]string{
	"doi": "https://doi.org/", "bibcode": "https://ui.adsabs.harvard.edu/abs/", "ascl": "https://ascl.net/",
}

// CitationURL returns the address of a work to cite, such as "doi:10.1000/182", or "".
func CitationURL(cite string) string {
	if scheme, name, _ := strings.Cut(cite, ":"); citationHomes[scheme] != "" {
		return citationHomes[scheme] + strings.ReplaceAll(url.PathEscape(name), "%2F", "/")
	}
	return ""
}

// CostText says what the files of a study use of a quota.
func CostText(bytes, limit int64) string {
	text := "The inputs and results of your jobs in these steps use " + config.Size(bytes).Decimal()
	if limit == 0 {
		return text + ". Your storage is not limited."
	}
	return fmt.Sprintf("%s, which is %.1f %% of your quota of %s.", text, 100*float64(bytes)/float64(limit),
		config.Size(limit).Decimal())
}

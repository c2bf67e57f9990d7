package study

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"regexp"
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
	var codes []string
	for _, c := range s.Codes {
		name, about := CodeName(c.Ref), append([]string{Count(runs[c.Ref], "job")}, c.Cite...)
		if ids.IsScript(c.Ref) && c.Command != "" {
			script, version := SplitRef(c.Ref)
			name, about = "the script "+script+" in version "+version, append(about, fmt.Sprintf("digest %.12s", c.Digest))
		}
		codes = append(codes, name+" ("+strings.Join(about, "; ")+")")
	}
	text := "The results were computed with " + InWords(codes) + "." + commitsText(s.Steps)
	if len(s.Addresses) > 0 {
		text += " Input data came from " + InWords(shortAddresses(s.Addresses)) + "."
	}
	if sites = slices.Compact(slices.Sorted(slices.Values(sites))); len(sites) > 0 {
		text += " The computations ran through Consort at " + InWords(sites) + "."
	}
	return text + useText(&s.Footprint.Total)
}

func commitsText(steps []userapi.Step) string {
	var commits []string
	subject := " The scripts"
	for _, step := range steps {
		isScript := slices.ContainsFunc(slices.Collect(maps.Keys(step.Codes)), ids.IsScript)
		if isScript && (step.Project == nil || step.Project.Commits == nil) {
			subject = " Some of the scripts"
		}
		if step.Project == nil {
			continue
		}
		for _, git := range step.Project.Commits {
			git.Commit = fmt.Sprintf("git commit %.12s", git.Commit)
			if !slices.Contains(commits, git.Text()) {
				commits = append(commits, git.Text())
			}
		}
	}
	if commits == nil {
		return ""
	}
	return subject + " were run from " + InWords(commits) + "."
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
	if u.GPUHours > 0 {
		text += " and " + usagetext.Hours(u.GPUHours) + " GPU hours"
	}
	if u.EnergyKWh != nil {
		text += fmt.Sprintf(". By the factors that the sites state, their energy was %s and their footprint %s CO2e",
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

var (
	notInKey = regexp.MustCompile(`[^A-Za-z0-9:./-]`)
	asLaTeX  = strings.NewReplacer(`\`, `\textbackslash{}`, "{", `\textbraceleft{}`, "}", `\textbraceright{}`, "&", `\&`,
		"%", `\%`, "$", `\$`, "#", `\#`, "_", `\_`, "~", `\textasciitilde{}`, "^", `\textasciicircum{}`).Replace
	asVerbatim = strings.NewReplacer(`\`, "%5C", "{", "%7B", "}", "%7D", "^", "%5E", " ", "%20").Replace
)

// BibTeX returns an entry for each code, for each work that it cites, and for each address. An entry has only what the
// definition states, so a paper has only its identifier.
func BibTeX(s *userapi.Study) string {
	var entries []string
	isKnown, keys := map[string]bool{}, map[string]int{}
	add := func(name, key string, fields ...string) {
		if key = notInKey.ReplaceAllString(key, "-"); isKnown[name] {
			return
		}
		isKnown[name] = true
		if keys[strings.ToLower(key)]++; keys[strings.ToLower(key)] > 1 {
			key = fmt.Sprint(key, "-", len(entries))
		}
		text := "@misc{" + key + ",\n"
		for pair := range slices.Chunk(fields, 2) {
			if pair[1] != "" {
				text += fmt.Sprintf("  %s = {%s},\n", pair[0], pair[1])
			}
		}
		entries = append(entries, text+"}\n")
	}
	for _, c := range s.Codes {
		name, version := SplitRef(c.Ref)
		var authors []string
		for _, author := range c.Authors {
			if author = asLaTeX(author); strings.Contains(author, " and ") || strings.Count(author, ",") > 1 {
				author = "{" + author + "}"
			}
			authors = append(authors, author)
		}
		add(c.Ref, name+"-"+version, "title", "{"+asLaTeX(cmp.Or(c.Title, name))+"}", "author", strings.Join(authors, " and "),
			"version", asLaTeX(version), "note", asLaTeX("Software "+name+", version "+version), "url", asVerbatim(c.Doc))
		for _, cite := range c.Cite {
			doi, isDOI := strings.CutPrefix(cite, "doi:")
			if !isDOI {
				doi = ""
			}
			add(cite, cite, "howpublished", asLaTeX(cite), "doi", asVerbatim(doi), "url", CitationURL(cite))
		}
	}
	for i, address := range s.Addresses {
		add(address, fmt.Sprint("data-", i+1), "howpublished", asLaTeX(address), "url", asVerbatim(address))
	}
	return strings.Join(entries, "\n")
}

// CostText says what the files of a study use of a quota.
func CostText(bytes, limit int64) string {
	text := "The inputs and results of your jobs behind it have " + config.Size(bytes).Decimal()
	if limit == 0 {
		return text + ". You have no quota."
	}
	return fmt.Sprintf("%s, which is %.1f %% of your quota of %s.", text, 100*float64(bytes)/float64(limit),
		config.Size(limit).Decimal())
}

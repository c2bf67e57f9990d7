package definition

import (
	"fmt"
	"mime"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/setting"
)

// Limits of the format.
const (
	maxTitle = 200      // characters of a title, a unit and other short texts
	maxText  = 32 << 10 // bytes of a description
	maxList  = 1000     // parameters, inputs, outputs, arguments, options
)

// reservedFields are control fields of UWS and DALI, and the settings of jobs. Parameters and inputs must not have
// these names, in upper or lower case. See also ResourcePrefix.
var reservedFields = append([]string{
	"PHASE", "ACTION", "QUOTE", "WAIT", "AFTER", "LAST", "UPLOAD", "RESPONSEFORMAT", "REQUEST", "REUSE",
}, setting.Fields()...)

// reservedOutputs are results that the coordinators add to a job. Outputs must not have these names, in upper or lower
// case, and no name that begins with "prov".
var reservedOutputs = []string{"result", "stdout", "stderr", "rocrate"}

var (
	aliasPattern   = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$`)
	citePattern    = lazyregexp.New(`^(bibcode|doi|ascl):[^\s\x00-\x1f]{1,200}$`)
	spdxPattern    = lazyregexp.New(`^[A-Za-z0-9.+() -]{1,200}$`)
	orcidPattern   = lazyregexp.New(`^(https://orcid\.org/)?[0-9]{4}-[0-9]{4}-[0-9]{4}-[0-9]{3}[0-9X]$`)
	ucdPattern     = lazyregexp.New(`^[A-Za-z0-9.;_-]{1,200}$`)
	xtypePattern   = lazyregexp.New(`^[A-Za-z][A-Za-z0-9:._-]{0,63}$`)
	softwareName   = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._+-]{0,63}$`)
	softwareWanted = lazyregexp.New(`^((>=|<=|==|=|>|<)?[0-9][A-Za-z0-9._+-]{0,40}(, *|$))*$`)
	envPattern     = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_]{0,127}$`)
)

// checkDefinition validates everything except the content of the files that the definition lists; see newBundle.
func (l *lint) checkDefinition(d *Definition) {
	l.checkIdentity(d)
	l.checkTexts(d)
	l.checkPeople(d)
	l.checkFiles(d)
	l.checkSoftware(d)
	l.checkDurations(d)
	l.checkRetry(d)
	for i := range d.Parameters {
		l.checkParameter(fmt.Sprintf("parameter[%d]", i), &d.Parameters[i], d.Format)
	}
	for i := range d.Inputs {
		l.checkInput(fmt.Sprintf("input[%d]", i), &d.Inputs[i], d.Format)
		l.checkExampleKeys(fmt.Sprintf("input[%d]", i), d, &d.Inputs[i])
	}
	l.checkFieldNames(d)
	l.checkRun(d)
	l.checkOutputs(d)
	l.checkCheckpoint(d)
	l.checkPathConflicts(d)
	l.checkStandard(d)
	l.checkOpus(d)
	l.checkScript(d)
	l.checkReproduction(d)
}

func (l *lint) checkIdentity(d *Definition) {
	switch {
	case d.Format == 0:
		l.add("format", "must be set: format = %d", Format)
	case d.Format < 1 || d.Format > Format:
		l.add("format", "unknown format %d; supported: 1 to %d", d.Format, Format)
	}

	if !ids.ValidName(d.Name) {
		l.add("name", `must be lower-case words joined by hyphens, such as "source-extractor", at most %d characters`,
			ids.MaxName)
	}
	if !ids.ValidVersion(d.Version) {
		l.add("version", `must be one to three numbers joined by dots, such as "1.2.0"`)
	}

	seen := map[string]bool{strings.ToLower(d.Name): true}
	for i, alias := range d.Aliases {
		path := fmt.Sprintf("aliases[%d]", i)
		if !aliasPattern.MatchString(alias) {
			l.add(path, "must be letters, digits, _ . or -, at most 64 characters")
		}
		if seen[strings.ToLower(alias)] {
			l.add(path, "%q is a duplicate (names are not case-sensitive)", clip(alias))
		}
		seen[strings.ToLower(alias)] = true
	}
}

func (l *lint) checkTexts(d *Definition) {
	if strings.TrimSpace(d.Title) == "" {
		l.add("title", "must be set to a short title for the code")
	}
	l.checkLine("title", d.Title)
	l.checkLongText("description", d.Description)
	l.checkLine("subtype", d.Subtype)
	if d.Type != "" {
		l.checkEnum("type", d.Type, ActivityTypes)
	}
	if d.Doc != "" {
		l.checkLink("doc", d.Doc)
	}

	for i, c := range d.Cite {
		if !citePattern.MatchString(c) {
			l.add(fmt.Sprintf("cite[%d]", i), `must begin with bibcode:, doi: or ascl:`)
		}
	}
	l.checkLicence("licence.code", d.Licence.Code)
	l.checkLicence("licence.results", d.Licence.Results)
}

func (l *lint) checkLicence(path, s string) {
	if s != "" && !spdxPattern.MatchString(s) {
		l.add(path, `must be an SPDX expression, such as "CC-BY-4.0"`)
	}
}

func (l *lint) checkPeople(d *Definition) {
	for i, p := range d.People {
		path := fmt.Sprintf("people[%d]", i)
		if strings.TrimSpace(p.Name) == "" {
			l.add(path+".name", "must be set")
		}
		l.checkLine(path+".name", p.Name)
		if p.Role != "" {
			l.checkEnum(path+".role", p.Role, AgentRoles)
		}
		if p.Email != "" && !isEmail(p.Email) {
			l.add(path+".email", "must be an email address")
		}
		if p.ORCID != "" && !orcidPattern.MatchString(p.ORCID) {
			l.add(path+".orcid", "must be an ORCID, such as 0000-0002-1825-0097")
		}
	}
}

func isEmail(s string) bool {
	at := strings.LastIndexByte(s, '@')
	return at > 0 && at < len(s)-1 && !strings.ContainsAny(s, " <>\t\n")
}

func (l *lint) checkSoftware(d *Definition) {
	seen := map[string]bool{}
	for i, s := range d.Software {
		path := fmt.Sprintf("software[%d]", i)
		if !softwareName.MatchString(s.Name) {
			l.add(path+".name", "must be letters, digits, . _ + or -")
		}
		if seen[s.Name] {
			l.add(path+".name", "%q is a duplicate", clip(s.Name))
		}
		seen[s.Name] = true
		if !softwareWanted.MatchString(s.Version) {
			l.add(path+".version", `must be versions such as ">=2.25" or ">=1.0, <2"`)
		}
		for j, arg := range s.Report {
			l.checkNoNUL(fmt.Sprintf("%s.report[%d]", path, j), arg)
		}
		l.checkLine(path+".image", s.Image)
	}
}

func (l *lint) checkDurations(d *Definition) {
	l.checkDurationRange("duration", d.Duration, 366)
	l.checkDurationRange("retention", d.Retention, 100*366)
}

func (l *lint) checkDurationRange(key string, r DurationRange, maxDays int) {
	for _, v := range []struct {
		key   string
		value time.Duration
	}{{".default", r.Default.Std()}, {".max", r.Max.Std()}} {
		if v.value < time.Second || v.value > time.Duration(maxDays)*24*time.Hour || v.value%time.Second != 0 {
			l.add(key+v.key, "must be a whole number of seconds, from 1s to %dd", maxDays)
		}
	}
	if r.Default > r.Max {
		l.add(key, "default %s is above max %s", r.Default, r.Max)
	}
}

func (l *lint) checkRetry(d *Definition) {
	if d.Retry.Max < 0 || d.Retry.Max > 10 {
		l.add("retry.max", "must be from 0 to 10")
	}
	for i, c := range d.Retry.On {
		l.checkEnum(fmt.Sprintf("retry.on[%d]", i), string(c), texts(RetryClasses))
	}
	l.checkEnum("retry.lost", d.Retry.Lost, LostPolicies)
	l.checkMoreMemory(d)
}

func (l *lint) checkOutputs(d *Definition) {
	seen := map[string]bool{}
	mainOutputs := 0
	for i := range d.Outputs {
		o := &d.Outputs[i]
		path := fmt.Sprintf("output[%d]", i)
		l.checkOutputName(path+".name", o.Name)
		if seen[strings.ToLower(o.Name)] {
			l.add(path+".name", "%q is a duplicate (names are not case-sensitive)", clip(o.Name))
		}
		seen[strings.ToLower(o.Name)] = true
		if o.Main {
			mainOutputs++
		}
		l.checkOutput(path, d, o)
	}

	switch {
	case len(d.Outputs) == 0:
		l.add("output", "at least one [[output]] is required")
	case mainOutputs != 1:
		l.add("output", "exactly one output must have main = true, not %d", mainOutputs)
	}
	l.checkLength("output", len(d.Outputs))
	l.checkReturned(d)
}

func (l *lint) checkOutputName(path, name string) {
	if !ids.ValidField(name) {
		l.add(path, "must be a letter followed by letters, digits or _, at most 64 characters")
	}
	if IsReservedOutput(name) {
		l.add(path, "%q is reserved; reserved names (in upper or lower case): %s, prov*",
			clip(name), strings.Join(reservedOutputs, ", "))
	}
}

func (l *lint) checkOutput(path string, d *Definition, o *Output) {
	l.checkEnum(path+".usage", o.Usage, Usages)
	l.checkLine(path+".title", o.Title)
	l.checkLongText(path+".description", o.Description)
	l.checkMediaType(path+".content_type", o.ContentType)

	switch {
	case o.File != "" && o.NameFrom != "":
		l.add(path, "must not set both file and name_from")
	case o.File == "" && o.NameFrom == "":
		l.add(path, "must set file (a path or pattern in the working directory) or name_from")
	case o.NameFrom != "":
		l.checkNameFrom(path+".name_from", d, o)
	default:
		l.checkOutputFile(path+".file", o)
	}

	for i, name := range o.DerivedFrom {
		if in := d.Input(name); in == nil || in.Name != name {
			l.add(fmt.Sprintf("%s.derived_from[%d]", path, i), "%q is not an input; available: %s",
				clip(name), joinNames(inputNames(d)))
		}
	}
}

func (l *lint) checkNameFrom(path string, d *Definition, o *Output) {
	if in := d.Input(o.NameFrom); in != nil && in.Name == o.NameFrom {
		if d.Format < 2 || !in.Writable {
			l.add(path, "input %s must have writable = true, and the definition must have format = 2", in.Name)
		} else if in.Multiplicity.Many() && !o.IsCollection() {
			l.add(path, "input %s can have several files, so multiplicity must allow several too", in.Name)
		}
		return
	}
	p := d.Parameter(o.NameFrom)
	switch {
	case p == nil || p.Name != o.NameFrom:
		l.add(path, "%q is not a parameter; available: %s", clip(o.NameFrom), joinNames(parameterNames(d)))
	case !slices.Contains(Types, p.Type): // checkParameter reports it
	case p.Type != String || p.Pattern == "" || p.Secret || p.Multiplicity.Many():
		l.add(path, "parameter %s must be a single string with a pattern, and not secret, because its value "+
			"becomes the output's file name", p.Name)
	case p.Required || p.Default != nil:
	case o.Multiplicity.Min > 0:
		l.add(path, "parameter %s can be unset, and the output then has no file, so multiplicity must be 0..1", p.Name)
	}
	if o.Multiplicity.Many() && d.Format < 2 {
		l.add(path, "name_from names one file, so multiplicity must be 1 or 0..1")
	}
}

func (l *lint) checkOutputFile(path string, o *Output) {
	if problem := patternProblem(o.File); problem != "" {
		l.add(path, "%s", problem)
		return
	}
	if o.Multiplicity.Many() && !isPattern(o.File) {
		l.add(path, "must be a pattern such as \"*.fits\", because multiplicity is %s", o.Multiplicity)
	}
}

// checkMediaType checks a content type such as "image/fits" or "text/plain; charset=utf-8".
func (l *lint) checkMediaType(path, s string) {
	t, _, err := mime.ParseMediaType(s)
	if major, minor, ok := strings.Cut(t, "/"); err != nil || !ok || major == "" || minor == "" {
		l.add(path, `must be a media type, such as "image/fits"`)
	}
}

func (l *lint) checkEnum(path, value string, allowed []string) {
	if !slices.Contains(allowed, value) {
		l.add(path, "unknown value %q; supported: %s", clip(value), strings.Join(allowed, ", "))
	}
}

func (l *lint) checkLink(path, s string) {
	u, err := url.Parse(s)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" {
		l.add(path, "must be an http or https URL")
	}
}

// checkLine checks a short text of one line.
func (l *lint) checkLine(path, s string) {
	if utf8.RuneCountInString(s) > maxTitle || strings.ContainsFunc(s, unicode.IsControl) {
		l.add(path, "must be one line of at most %d characters%s", maxTitle, l.latexAdvice(path))
	}
}

// checkLongText checks a text that can have several lines.
func (l *lint) checkLongText(path, s string) {
	if err := checkText(String, s); err != nil {
		l.add(path, "%v%s", err, l.latexAdvice(path))
		return
	}
	if len(s) > maxText {
		l.add(path, "must not be longer than %d bytes", maxText)
	}
}

// latexAdvice returns the end of a message about control characters, if a command of LaTeX has made them.
func (l *lint) latexAdvice(path string) string {
	for _, e := range l.where.LaTeX(l.file) {
		if e.Key == path {
			return "; " + e.Problem
		}
	}
	return ""
}

func (l *lint) checkNoNUL(path, s string) {
	if strings.ContainsRune(s, 0) {
		l.add(path, "must not contain a NUL character")
	}
}

func (l *lint) checkLength(path string, n int) {
	if n > maxList {
		l.add(path, "has %d entries; the limit is %d", n, maxList)
	}
}

// texts converts a list of strings of another type.
func texts[S ~string](list []S) []string {
	all := make([]string, len(list))
	for i, s := range list {
		all[i] = string(s)
	}
	return all
}

// joinNames lists names in a message.
func joinNames(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	var listed []string
	for _, name := range names[:min(len(names), maxListedNames)] {
		listed = append(listed, clip(name))
	}
	if len(names) > len(listed) {
		listed = append(listed, "…")
	}
	return strings.Join(listed, ", ")
}

func inputNames(d *Definition) []string {
	var names []string
	for _, in := range d.Inputs {
		names = append(names, in.Name)
	}
	return names
}

func parameterNames(d *Definition) []string {
	var names []string
	for _, p := range d.Parameters {
		names = append(names, p.Name)
	}
	return names
}

// ValidAlias reports whether s can be another name of a definition, such as "SExtractor".
func ValidAlias(s string) bool { return aliasPattern.MatchString(s) }

// IsReservedOutput reports whether a name is kept for the results that the coordinators add.
func IsReservedOutput(name string) bool {
	lower := strings.ToLower(name)
	return slices.Contains(reservedOutputs, lower) || strings.HasPrefix(lower, "prov")
}

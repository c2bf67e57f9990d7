package codeform

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/shared/definition"
	"consort/shared/setting"
	"consort/shared/usertext"
	"consort/shared/value"
)

// formPage is all that the page of a form shows.
type formPage struct {
	Budgets, LowBudgets []string // what is left of those against which the job counts

	Title, Description            string
	CodesURL, Action              string
	EditURL                       string // of a draft, for its authors
	Preview                       string // address that answers with the parts that depend on the values
	Digest                        string // of the version that the form shows
	Key, User                     string
	HasExample                    bool
	HasRetracted, AllowsRetracted bool
	BesidesExample                string // what the user must add to the examples
	IsSent                        bool   // the fields have what the user has sent
	Earlier                       *earlierJob
	Problems                      []formProblem
	Inputs                        []inputField
	Ref, CheckURL                 string // of the code, and where the script sends the sizes of files
	FolderInput                   string // name of an input for the hint about folders; "": no hint
	parameterFields
	AdvancedOpen bool
	Label        field
	Notice       *notice // nil if the user can get none
	Settings     []field
	SettingsOpen bool
	Button       string
	IsClosed     bool   // Closed is more than a warning
	Closed       string // the code takes no new jobs: why
	IsPublic     bool   // everybody can read and change the job, and the user could avoid it by a login
	Expect       expectation
	Sites        *page.SiteAnswers // to the job as the form has it
	Programs     []program
	Sweep        sweepFields

	Root  string // for links to the manual
	Newer *link  // to the form of a newer version

	Signed         *signedJob // nil for a published code
	SignedSettings []field    // which the form sends, but does not show
}

// sweepFields are the fields that only a sweep needs.
type sweepFields struct {
	Name        field
	Replace     bool
	Table       tableAnswer
	TableErrors []string
	Example     string // the first line of a table
	Tally       *tally // nil unless something varies
	CanPair     bool
	sweepOptions

	ParallelError, FailuresError string
}

// earlierJob is the job that is run again.
type earlierJob struct{ ID, URL, Title, Changes, Version, Dropped string }

// formProblem is a problem in the summary above the form.
type formProblem struct{ Anchor, Name, Text string }

// choice is a value that the user can choose.
type choice struct {
	Value, Title string
	Chosen       bool
}

// field is a parameter or setting.
type field struct {
	ID, Name, Title string
	About, Unit     string
	Kind            string // text, area, lines, password, select, boxes, check
	Value, Fallback string
	Mode            string // keyboard of phones
	MaxLength       int
	Required        bool
	Long            bool // its values need a wider field
	Choices         []choice
	Unchecked       string // what an empty box sends
	Was             string // value of the earlier job, if it was another one
	Tracked         bool   // there is an earlier job to compare with
	Error           string
	Kept            string // encrypted value of a secret

	Vary    *varying // nil if it cannot vary
	Values  string   // what it has if it varies
	InTable bool
}

// page returns the page for some answers. results are what each input can use from earlier jobs.
func (f *codeForm) page(a *answers, problems []definition.Problem, results map[string]*resultList) *formPage {
	p := &formPage{
		Title: f.code.Title, Description: f.code.Description, CodesURL: f.root + "/", Root: f.root,
		EditURL: f.editURL(), Digest: f.published.Record.Digest,
		Action: f.path("codes", f.ref), Preview: f.path("codes", f.ref, "preview"),
		Button: "Run " + f.Jobs.ShownName(f.code.Name, f.code.Version),
		Expect: f.expectation(a), Programs: f.programs(a),
		Sites:  page.NewSiteAnswers(f.Scheduler, f.Jobs, f.user, f.Jobs.Plan(f.user, f.published, a.request)),
		Closed: cmp.Or(f.published.Closed, f.published.Record.Notice()), IsClosed: f.published.Closed != "",
	}
	for _, b := range f.Usage.InForce(f.user) {
		if b.NeedsWarning() {
			p.LowBudgets = append(p.LowBudgets, page.Sentence(b.Text))
		} else {
			p.Budgets = append(p.Budgets, page.Sentence(b.Text))
		}
	}
	p.AllowsRetracted = a.request.AllowsRetracted
	errors := map[string]string{}
	for _, problem := range problems {
		p.HasRetracted = p.HasRetracted || problem.Retracted
		errors[strings.ToLower(problem.Name)] += sentence(problem)
	}

	for i := range f.code.Inputs {
		in := &f.code.Inputs[i]
		p.Inputs = append(p.Inputs, a.inputs[in.Name].field(in, results[in.Name], errors[strings.ToLower(in.Name)]))
		p.Inputs[len(p.Inputs)-1].MaxSize = int64(f.Jobs.UploadLimit(in))
	}
	p.Ref, p.CheckURL = f.ref, f.path("api", "v1", "uploads", "check")
	p.FolderInput, p.HasExample = folderInput(f.code), f.code.HasExample() || !f.code.IsPrivate() && besidesExample(f.code) == ""
	if newer := f.Definitions.Newer(f.user, f.code.Name, f.code.Version); newer != "" {
		p.Newer = &link{f.path("codes", f.code.Name+"@"+newer), newer}
		if sweep, _, isAgain := strings.Cut(a.options.Limits, "/"); isAgain {
			p.Newer.URL += "?from=" + url.QueryEscape(sweep)
		}
	}
	p.BesidesExample, p.IsSent = besidesExample(f.code), f.store != nil
	changes := f.changes(a)
	for i := range f.code.Parameters {
		param := &f.code.Parameters[i]
		shown := f.parameterField(a, param, errors[strings.ToLower(param.Name)])
		shown.Tracked, shown.Was = f.earlier != nil && !param.Secret, changes[param.Name]
		if p.add(param, shown) {
			p.AdvancedOpen = p.AdvancedOpen || shown.Error != "" || shown.Was != "" || a.request.Parameters[param.Name] != nil ||
				shown.Vary != nil && shown.Vary.On
		}
	}

	f.addSettings(p, a, errors)
	f.addSweep(p, a, problems, errors)
	p.Problems = f.summary(problems)
	p.Earlier = f.earlierJob(len(changes))
	f.restrictToSigned(p)
	return p
}

// addSweep adds the fields of a sweep to a page.
func (f *codeForm) addSweep(p *formPage, a *answers, problems []definition.Problem, errors map[string]string) {
	p.Sweep = sweepFields{
		Replace: a.replace, Table: a.table, Tally: a.tally, Example: "row",
		CanPair: len(f.code.Inputs) > 1, sweepOptions: a.options,
		Name:          field{ID: fieldID(nameField), Name: nameField, Value: a.name, Error: errors[nameField]},
		ParallelError: errors[parallelField], FailuresError: errors[failuresField],
	}
	for _, in := range f.code.Inputs[:min(len(f.code.Inputs), 1)] {
		p.Sweep.Example += "," + in.Name
	}
	for _, parameter := range f.code.Parameters[:min(len(f.code.Parameters), 2)] {
		p.Sweep.Example += "," + parameter.Name
	}
	for _, problem := range problems {
		if isTablePlace(problem.Name) {
			problem.Why = problem.Name + ": " + problemText(problem)
		} else if problem.Name != tableField && problem.Name != tableUpload {
			continue
		}
		p.Sweep.TableErrors = append(p.Sweep.TableErrors, page.Sentence(page.ForBrowser(problem.Why)))
	}

	if a.tally != nil && a.tally.Counted {
		p.Button = "Run " + a.tally.Headline
	} else if a.tally != nil {
		p.Button = "Count the jobs"
	}
}

func (f *codeForm) path(segments ...string) string { return f.root + request.EscapePath(segments...) }

// sentence returns a problem as a sentence, which is shown next to its field.
func sentence(p definition.Problem) string {
	text := problemText(p)
	return strings.ToUpper(text[:1]) + text[1:] + ". "
}

// problemText returns a problem without the name of its field.
func problemText(p definition.Problem) string {
	switch {
	case p.Missing:
		return "is needed"
	case p.Why == "":
		return "is wrong"
	}
	return page.ForBrowser(p.Why)
}

// summary returns the problems with links to their fields.
func (f *codeForm) summary(problems []definition.Problem) []formProblem {
	var all []formProblem
	for _, p := range problems {
		shown := formProblem{Name: page.FieldLabel(f.code, p.Name), Text: problemText(p) + "."}
		if p.Name == "" {
			shown.Text = strings.TrimSpace(sentence(p))
		}
		if f.hasField(p.Name) {
			shown.Anchor = fieldID(p.Name)
		}
		switch {
		case p.Name == nameField:
			shown.Name, shown.Anchor = "Name", fieldID(nameField)
		case p.Name == parallelField:
			shown.Name, shown.Anchor = "Rows at once", fieldID(p.Name)
		case p.Name == failuresField:
			shown.Name, shown.Anchor = "Stop after", fieldID(p.Name)
		case p.Name == tableField || p.Name == tableUpload:
			shown.Name, shown.Anchor = "Table", fieldID(tableField)
		case isTablePlace(p.Name):
			shown.Name, shown.Anchor = "Table, "+p.Name, fieldID(tableField)
		}
		all = append(all, shown)
	}
	return all
}

func (f *codeForm) hasField(name string) bool {
	isResource := func(k definition.ResourceKind) bool { return k.Field() == name }
	isSetting := setting.Find(name) != nil && name != setting.NotifyField // its box has no id
	return f.code.Parameter(name) != nil || f.code.Input(name) != nil || isSetting ||
		slices.ContainsFunc(f.resourceKinds(), isResource)
}

// fieldID returns the id of the element for a field. Its prefix keeps it apart from the ids of the layout.
func fieldID(name string) string { return "field-" + name }

// parameterField returns the field of a parameter.
func (f *codeForm) parameterField(a *answers, p *definition.Parameter, problem string) field {
	values, given := a.values[p.Name]
	if !given && !p.Secret {
		values = p.Default
	}
	shown := field{
		ID: fieldID(p.Name), Name: p.Name, Title: p.Title, About: about(p), Unit: p.Unit, Required: p.Required,
		Value: strings.Join(values, "\n"), Fallback: strings.Join(p.Default, ", "), Error: problem,
		Kind: fieldKind(p, values), Mode: keyboard(p), Long: p.Form() != "",
	}
	if p.Secret {
		shown.Value, shown.Fallback = "", ""
		if secret := append(nonEmpty(a.values[p.Name]), a.kept[p.Name]...); len(secret) > 0 && problem == "" {
			shown.Kept = f.encrypt(p.Name, secret)
		}
	}
	shown.Choices = choices(p, shown.Kind, values)
	_, shown.Unchecked = p.BooleanWords()
	if shown.Vary, shown.InTable = a.varied[p.Name], a.table.column(p.Name) >= 0; shown.Vary != nil {
		shown.Values = shown.Vary.summary(p)
	}
	return shown
}

// fieldKind returns the kind of control for a parameter with these values.
func fieldKind(p *definition.Parameter, values []string) string {
	switch {
	case p.Secret && !p.Multiplicity.Many():
		return "password"
	case len(p.Options) > 0 && p.Multiplicity.Many():
		return "boxes"
	case len(p.Options) > 0:
		return "select"
	case p.Multiplicity.Many():
		return "lines"
	case p.Type == definition.Boolean && isScalar(p) && p.Default != nil:
		return "check"
	case p.Type == definition.Boolean && isScalar(p):
		return "select"
	case p.Type == definition.String && (p.MaxLength > 200 || strings.Contains(strings.Join(values, ""), "\n")):
		return "area"
	}
	return "text"
}

// choices returns what the user can choose. A value that is no option stays, so that the user can see what is wrong.
func choices(p *definition.Parameter, kind string, values []string) []choice {
	options := p.Options
	yes, no := p.BooleanWords()
	switch {
	case kind == "check":
		return []choice{{Value: yes, Chosen: len(values) > 0 && isTrue(values[len(values)-1])}}
	case kind != "select" && kind != "boxes":
		return nil
	case len(options) == 0:
		options = []definition.Option{{Value: yes, Title: "yes"}, {Value: no, Title: "no"}}
	}

	var all []choice
	if kind == "select" && p.Default == nil {
		title := "not set"
		if p.Required {
			title = "choose …"
		}
		all = append(all, choice{Title: title})
	}
	left := map[string]bool{}
	for _, v := range values {
		left[v] = v != ""
	}
	for _, o := range options {
		chosen := left[o.Value]
		delete(left, o.Value)
		title := o.Title
		if title == "" {
			title = o.Value
		}
		all = append(all, choice{o.Value, title, chosen})
	}
	const maxOthers = 1000 // as many as a parameter can have options; they can be other spellings of these
	most := len(all) + maxOthers
	for _, v := range values {
		if left[v] && len(all) < most {
			all, left[v] = append(all, choice{v, v, true}), false
		}
	}
	return all
}

func isTrue(text string) bool {
	b, _ := value.ParseBoolean(text)
	return b
}

// keyboard returns the inputmode of a parameter. The keyboards for numbers have no minus sign.
func keyboard(p *definition.Parameter) string {
	isPositive := p.Type.Numeric() && p.Min != "" && !strings.HasPrefix(p.Min.String(), "-")
	switch {
	case p.ArraySize != "" && p.ArraySize != "1":
		return ""
	case p.Type == definition.URI:
		return "url"
	case isPositive && (p.Type == definition.Int || p.Type == definition.Long):
		return "numeric"
	case isPositive:
		return "decimal"
	}
	return ""
}

// about describes a parameter and its allowed values.
func about(p *definition.Parameter) string {
	var rules []string
	switch {
	case p.Min != "" && p.Max != "":
		rules = append(rules, limitText(p.Min)+" to "+limitText(p.Max))
	case p.Min != "":
		rules = append(rules, "at least "+limitText(p.Min))
	case p.Max != "":
		rules = append(rules, "at most "+limitText(p.Max))
	}
	if form := p.Form(); form != "" && len(p.Options) == 0 {
		rules = append(rules, form)
	}
	if p.MaxLength > 0 && len(p.Options) == 0 {
		rules = append(rules, fmt.Sprintf("at most %d characters", p.MaxLength))
	}
	if p.Multiplicity.Many() && len(p.Options) == 0 {
		rules = append(rules, "one on each line")
	}
	return joinRules(p.Description, rules)
}

// limitText returns a number as people write it: 1e-9, not 1e-09.
func limitText(n json.Number) string {
	return strings.NewReplacer("e-0", "e-", "e+0", "e", "e+", "e").Replace(n.String())
}

// joinRules adds rules to a description, which may end with a full stop.
func joinRules(description string, rules []string) string {
	description, text := strings.TrimSpace(description), strings.Join(rules, ", ")
	switch {
	case text == "":
		return description
	case description == "":
		return strings.ToUpper(text[:1]) + text[1:]
	case strings.HasSuffix(description, "."):
		return description + " " + strings.ToUpper(text[:1]) + text[1:] + "."
	}
	return description + ", " + text
}

// changes returns the values of the earlier job that the form changes, by parameter.
func (f *codeForm) changes(a *answers) map[string]string {
	changed := map[string]string{}
	if f.earlier == nil {
		return changed
	}
	current, _ := f.code.Check(a.request.Parameters, false)
	for _, p := range f.code.Parameters {
		if p.Secret {
			continue
		}
		before, was := f.earlier.Values.Get(p.Name)
		now, is := current.Get(p.Name)
		if !is && nonEmpty(a.values[p.Name]) != nil { // the value is wrong, so it is another one
			now, is = a.values[p.Name], true
		}
		switch {
		case was == is && p.Same(before, now):
		case !was:
			changed[p.Name] = "was not set"
		default:
			changed[p.Name] = "was " + cmp.Or(usertext.Shorten(strings.Join(before, ", "), 40), "empty")
		}
	}
	return changed
}

func (f *codeForm) earlierJob(changes int) *earlierJob {
	j := f.earlier
	if j == nil {
		return nil
	}
	e := &earlierJob{ID: j.Id, URL: f.path("jobs", j.Id), Title: page.JobTitle(j.Job)}
	switch changes {
	case 0:
		e.Changes = "No value is changed."
	case 1:
		e.Changes = "One value is changed."
	default:
		e.Changes = fmt.Sprintf("%s values are changed.", numberWord(changes))
	}
	if j.DefinitionVersion != f.code.Version {
		e.Version = fmt.Sprintf("That job used version %s; this form runs %s.", j.DefinitionVersion, f.code.Version)
	}
	if dropped := f.repetition(nil).Dropped; dropped != nil {
		e.Dropped = "Left out, because this version does not have them: " + strings.Join(dropped, ", ") + "."
	}
	return e
}

func numberWord(n int) string {
	words := []string{"No", "One", "Two", "Three", "Four", "Five", "Six", "Seven", "Eight", "Nine"}
	if n < len(words) {
		return words[n]
	}
	return fmt.Sprint(n)
}

// expectation is what the user can expect of a job.
type expectation struct {
	Waits, Runs, Version string
	Doc                  string
	Cite                 []link
}

type link struct{ URL, Title string }

func (f *codeForm) expectation(a *answers) expectation {
	limit := f.durations(a).Default.Std()
	if chosen := a.request.RunLimit; chosen != nil {
		limit = time.Duration(*chosen) * time.Second
	}
	stats := f.Jobs.RunStats(f.user, f.code.Name)
	e := expectation{
		Runs:    "at most " + page.Duration(limit),
		Version: f.code.Version, Doc: f.code.Doc,
	}
	if wait := page.UsualTime(stats.MedianWait); wait != "" {
		e.Waits = "usually " + wait
	}
	if run := page.UsualTime(stats.MedianRun); run != "" {
		e.Runs = "usually " + run + ", " + e.Runs
	}
	for _, c := range f.code.Cite {
		e.Cite = append(e.Cite, citation(c))
	}
	return e
}

// citation returns a link to a publication.
func citation(id string) link {
	kind, name, _ := strings.Cut(id, ":")
	base := map[string]string{
		"bibcode": "https://ui.adsabs.harvard.edu/abs/", "doi": "https://doi.org/", "ascl": "https://ascl.net/",
	}[kind]
	return link{base + strings.TrimPrefix(request.EscapePath(name), "/"), name}
}

// parameterFields are the fields of the parameters, in the order of a form.
type parameterFields struct{ Common, Advanced []field }

// add adds the field of a parameter. Among the common ones, those that are required come first.
func (all *parameterFields) add(p *definition.Parameter, shown field) (isAdvanced bool) {
	if p.Group == "advanced" {
		all.Advanced = append(all.Advanced, shown)
		return true
	}
	at := slices.IndexFunc(all.Common, func(other field) bool { return shown.Required && !other.Required })
	if at < 0 {
		at = len(all.Common)
	}
	all.Common = slices.Insert(all.Common, at, shown)
	return false
}

// editURL returns the address of the editor if the code is a draft that the user may change, and otherwise "".
func (f *codeForm) editURL() string {
	d := f.published.Record
	if !d.IsDraft() || f.code.IsPrivate() || f.Definitions.AllowChange(f.user, d.Name) != nil {
		return ""
	}
	return f.root + request.EscapePath("publish", d.Ref())
}

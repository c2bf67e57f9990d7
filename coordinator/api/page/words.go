package page

import (
	"cmp"
	"strings"

	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/setting"
	"consort/shared/userapi"
)

// FieldLabel returns the label that forms give to a parameter, input, resource or setting. Another name stays as it is.
func FieldLabel(d *definition.Definition, name string) string {
	if p := d.Parameter(name); p != nil {
		return cmp.Or(p.Title, p.Name)
	}
	if in := d.Input(name); in != nil {
		return cmp.Or(in.Title, in.Name)
	}
	return settingLabel(name)
}

func settingLabel(name string) string {
	if s := setting.Find(name); s != nil {
		return s.Title
	}
	for _, kind := range definition.ResourceKinds {
		if strings.EqualFold(kind.Field(), name) {
			return kind.Title
		}
	}
	return name
}

// IsSignedSetting reports whether the owner of a script has signed a setting or resource, so that no page can change it.
func IsSignedSetting(d *definition.Definition, name string) bool {
	switch name {
	case setting.SiteField, setting.AvoidSiteField:
		return d.HasSignedSites()
	case setting.RunLimitField, setting.MoreMemoryField:
		return d.IsLeftToSlurm()
	}
	return d.IsLeftToSlurm() && strings.HasPrefix(name, definition.ResourcePrefix)
}

// browserAdvice has the advice of services that names a command or an option, and the control that does the same.
var browserAdvice = []struct {
	pattern *lazyregexp.Regexp
	with    string
}{
	{lazyregexp.New(`add --allow-retracted, or ` + userapi.AllowRetractedField + `=true in UWS`), "tick “Use retracted inputs”"},
	{lazyregexp.New(`--after takes JOB, SWEEP, SWEEP_ROW or none, and .*`), "enter the id of a job or the name of a sweep"},
	{lazyregexp.New(`with --after\b`), "with “Start after”"},
	{lazyregexp.New(`continue it with: consort sweep resume \S+`), "continue it with “Resume” on its page"},
	{
		lazyregexp.New(`consort sweep retry \S+ --version \S+\. For all rows: submit \S+ with --replace`),
		"“Retry” on the sweep's page. For all rows: “Run again with changes”, and tick “Replace”",
	},
	{lazyregexp.New(`retry them with --version (\S+)\)`), "retry them with version $1 on the sweep's page)"},
	{lazyregexp.New(`with consort sweep retry (\S+)`), "with “Retry” on the page of the sweep $1"},
	{lazyregexp.New(`which consort sweep table shows`), "which the sweep's page shows"},
	{lazyregexp.New(`submit with --replace`), "choose “Run again with changes”, and tick “Replace”"},
	{lazyregexp.New(`Use --replace to`), "Tick “Replace” to"},
	{lazyregexp.New(`select them with --column NAME=COLUMN`), "list them as NAME=COLUMN in the field for a catalogue"},
	{lazyregexp.New(`gather with --partial, or use a new sweep`), "use a new sweep"},
	{lazyregexp.New(`obey --max-failures`), "obey “Stop after”"},
}

// leadingField matches a setting or resource at the start of a message. Later ones can be the columns of a user's table.
var leadingField = lazyregexp.New(`^(` + definition.ResourcePrefix + `[a-z_]+|[A-Z_]+)\b`)

// ForBrowser returns a message of a service with the labels of the pages, in place of commands, options and fields of UWS.
func ForBrowser(message string) string {
	for _, advice := range browserAdvice {
		message = advice.pattern.ReplaceAllString(message, advice.with)
	}
	return leadingField.ReplaceAllStringFunc(message, settingLabel)
}
